package main

import (
	"fmt"
	"math"
	"os"
	"text/tabwriter"
	"time"
)

// saturated is the CPU usage, as a share of one core, above which the server rather than the load generator limits the rate.
const saturated = 0.9

// sum adds up turns.
func sum(list []turn) turn {
	var total turn
	for _, t := range list {
		total.Redirects += t.Redirects
		total.Elapsed += t.Elapsed
		total.cpu += t.cpu
	}
	return total
}

// microseconds returns the CPU time per redirect, including the server's deferred work.
func (t turn) microseconds() float64 {
	return float64(t.cpu) / float64(time.Microsecond) / float64(t.Redirects)
}

// perSecond returns the rate that the server can keep up on one core. A node can exceed that rate for a while by storing events
// later. Its CPU time is then longer than the load lasted, so the rate is computed from the CPU time.
func (t turn) perSecond() float64 {
	return float64(t.Redirects) / max(t.Elapsed, t.cpu).Seconds()
}

// printHTTPSTable prints a row for each server, and three figures for each workload.
func printHTTPSTable(servers *httpsServers, results []turns) error {
	const cell = "\t%7s %7s %5s"
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 3, ' ', 0)

	for _, work := range workloads {
		fmt.Fprintf(table, "\t%21s", work.name)
	}
	fmt.Fprintln(table)
	for range workloads {
		fmt.Fprintf(table, cell, "per s ", "CPU µs", "ratio")
	}
	fmt.Fprintln(table)

	for _, server := range servers.all {
		fmt.Fprint(table, server.name)
		for _, result := range results {
			total, bare := sum(result[server]), sum(result[servers.bare])

			mark := " "
			if total.cpu.Seconds() < saturated*total.Elapsed.Seconds() {
				mark = "*"
			}
			fmt.Fprintf(table, cell,
				fmt.Sprintf("%.0f%s", total.perSecond(), mark),
				fmt.Sprintf("%.1f", total.microseconds()),
				fmt.Sprintf("%.2f", total.microseconds()/bare.microseconds()))
		}
		fmt.Fprintln(table)
	}
	if err := table.Flush(); err != nil {
		return err
	}

	fmt.Println("\nCPU: per redirect, including its event or log line, and checkpoints. ratio: of that CPU time to the bare server's.")
	fmt.Printf("*: the server used less than %.0f%% of its core; the load generator or another program limited the rate.\n", 100*saturated)
	return nil
}

// printMedianRatios compares the node with each server that records its requests, round by round.
func printMedianRatios(servers *httpsServers, results []turns) {
	for _, other := range servers.all {
		if other == servers.node || other == servers.bare {
			continue
		}

		fmt.Printf("\nCPU time per redirect, divided by that of %s: median and range of the rounds\n", other.name)
		for i, work := range workloads {
			ours, theirs := results[i][servers.node], results[i][other]
			fmt.Printf("  %-16s %s\n", work.name, pairedRatio(ours, theirs, turn.microseconds))
		}
	}
}

// printNodeWork shows whether the node's turns were fair: each should have one checkpoint, and little should be left between them.
func printNodeWork(node *httpsServer, results []turns, before, after nodeWork) {
	var all []turn
	for _, result := range results {
		all = append(all, result[node]...)
	}

	inTurns := sum(all).cpu
	fmt.Printf("\n%s made %d checkpoints in %d turns. It used %v of CPU time in them, and %v while it waited for other servers.\n",
		node.name, after.checkpoints-before.checkpoints, len(all), tenths(inTurns), tenths(after.cpu-before.cpu-inTurns))
}

// printPairs prints how the node's CPU time per redirect compares with the baseline's. It compares
// turns of the same round, which ran one after the other and so on an equally busy machine.
func printPairs(servers *httpsServers, results []turns) {
	// With fewer pairs, two standard errors are much less than a 95% confidence interval.
	const enoughPairs = 10

	for i, work := range workloads {
		node, baseline := results[i][servers.node], results[i][servers.baseline]

		var ratios []float64
		for round := range node {
			ratios = append(ratios, node[round].microseconds()/baseline[round].microseconds())
		}
		mean, low, high := geometricMean(ratios)

		interval := "too few pairs for a confidence interval"
		if len(ratios) >= enoughPairs {
			interval = fmt.Sprintf("%.3f to %.3f with about 95%% confidence", low, high)
		}
		fmt.Printf("  %-16s %.3f (%s); %.1f and %.1f µs\n", work.name, mean, interval, sum(node).microseconds(), sum(baseline).microseconds())
	}
}

// geometricMean returns the mean of ratios, and the values two standard errors below and above it.
func geometricMean(ratios []float64) (mean, low, high float64) {
	n := float64(len(ratios))

	var logMean float64
	for _, ratio := range ratios {
		logMean += math.Log(ratio) / n
	}

	var squares float64
	for _, ratio := range ratios {
		deviation := math.Log(ratio) - logMean
		squares += deviation * deviation
	}
	margin := 2 * math.Sqrt(squares/(n-1)/n)

	return math.Exp(logMean), math.Exp(logMean - margin), math.Exp(logMean + margin)
}
