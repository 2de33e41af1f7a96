package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"text/tabwriter"
	"time"
)

// build is a binary of Tallygate.
type build struct{ name, binary string }

// builds returns the measured binary, and the baseline if there is one.
func (b *bench) builds() []build {
	list := []build{{"Tallygate", b.binary}}
	if b.baseline != "" {
		list = append(list, build{"baseline", b.baseline})
	}
	return list
}

// lap is the cost of a job from its start up to some point.
type lap struct {
	what         string
	cpu, elapsed time.Duration
	memory       int64 // the peak of the largest process, in bytes
}

// contender does a job once, and checks the result. All contenders of a job return the same kinds of laps.
type contender struct {
	name string
	run  func() ([]lap, error)
}

// compare runs the contenders in turn, and prints how the first compares with the others.
func (b *bench) compare(title string, contenders []contender) error {
	fmt.Printf("\n%s\n", title)

	var kinds []string
	laps := map[string]map[string][]lap{} // by kind and contender, in the order of the rounds
	order := slices.Clone(contenders)
	for range b.rounds {
		for _, c := range order {
			measured, err := c.run()
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}

			for _, l := range measured {
				if laps[l.what] == nil {
					kinds = append(kinds, l.what)
					laps[l.what] = map[string][]lap{}
				}
				laps[l.what][c.name] = append(laps[l.what][c.name], l)
			}
		}

		// A machine that is getting slower or faster must not always favor the same contender.
		slices.Reverse(order)
	}

	first := contenders[0].name
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 3, ' ', 0)
	fmt.Fprintf(table, "  medians of %d rounds\t\tCPU\ttime\tpeak memory\tCPU of %s, divided by this\n", b.rounds, first)
	for _, kind := range kinds {
		for _, c := range contenders {
			own := laps[kind][c.name]
			ratio := ""
			if c.name != first {
				ratio = pairedRatio(laps[kind][first], own, lap.cpuSeconds)
			}
			fmt.Fprintf(table, "  %s\t%s\t%.3f s\t%.1f s\t%.0f MB\t%s\n", kind, c.name,
				medianOf(own, lap.cpuSeconds), medianOf(own, lap.seconds), medianOf(own, lap.megabytes), ratio)
		}
	}
	return table.Flush()
}

func (l lap) cpuSeconds() float64 { return l.cpu.Seconds() }
func (l lap) seconds() float64    { return l.elapsed.Seconds() }
func (l lap) megabytes() float64  { return float64(l.memory) / 1e6 }

// pairedRatio divides the figures of each round, and returns the median and the range of these ratios.
func pairedRatio[T any](ours, theirs []T, figure func(T) float64) string {
	var ratios []float64
	for round := range ours {
		ratios = append(ratios, figure(ours[round])/figure(theirs[round]))
	}
	return fmt.Sprintf("%.2f (%.2f to %.2f)", median(ratios), slices.Min(ratios), slices.Max(ratios))
}

func medianOf(laps []lap, figure func(lap) float64) float64 {
	var values []float64
	for _, l := range laps {
		values = append(values, figure(l))
	}
	return median(values)
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// pair is one round of a comparison under load.
type pair struct{ ours, theirs sample }

func (p pair) rateRatio() float64 { return p.ours.PerSecond / p.theirs.PerSecond }
func (p pair) cpuRatio() float64  { return float64(p.ours.CPU) / float64(p.theirs.CPU) }

// medianPair returns the round with the median ratio of rates, so that the printed ratio and the printed rates come from the same
// round.
func medianPair(rounds []pair) pair {
	slices.SortFunc(rounds, func(a, b pair) int { return cmp.Compare(a.rateRatio(), b.rateRatio()) })
	return rounds[len(rounds)/2]
}
