package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// httpsOptions configures the benchmark "https".
type httpsOptions struct {
	rounds   int
	duration time.Duration // of one turn: one server under one workload
	pairs    int           // additional rounds for only the two Tallygate binaries
}

// workload is a way in which clients ask for the redirect.
type workload struct {
	name string
	send func(address string, duration time.Duration, seed int) (traffic, error)
}

var workloads = []workload{
	{"new connection", sendOnNewConnections},
	{"resumed session", sendOnResumedSessions},
	{"open, HTTP/1.1", sendOnOpenHTTP1},
	{"open, HTTP/2", sendOnOpenHTTP2},
}

// traffic is what a load generator got from a server.
type traffic struct {
	Redirects int
	Elapsed   time.Duration
}

// turn is the measurement of one server under one workload.
type turn struct {
	traffic
	cpu time.Duration // of the server, until it has recorded all requests

	// untilNext is the server's CPU time from the start of this turn to the start of its next turn. Unlike cpu, it includes
	// timers, and the checkpoint that a node makes after two quiet seconds.
	untilNext time.Duration
	before    time.Duration // the server's CPU time at the start of the turn
}

// turns holds the turns of each server under one workload, in the order of the rounds.
type turns map[*httpsServer][]turn

// https measures recorded redirects over HTTPS. It compares a node with analytics against a bare Go server, and against Caddy and
// nginx with access logs. With a baseline and -pairs, it then compares the two Tallygate binaries.
func (b *bench) https() error {
	options := b.httpsOptions

	certificates, err := writeCertificate()
	if err != nil {
		return err
	}
	defer os.RemoveAll(certificates)

	var servers httpsServers
	defer servers.stop()
	if err := servers.start(b, certificates); err != nil {
		return err
	}

	// The warm-up also finds a server that records nothing, before minutes are spent on it.
	if _, err := takeTurns(servers.all, 1, min(options.duration, time.Second/4)); err != nil {
		return err
	}
	if _, err := servers.checkRecords(); err != nil {
		return err
	}

	results, err := takeTurns(servers.all, options.rounds, options.duration)
	if err != nil {
		return err
	}
	fmt.Printf("Recorded redirects over HTTPS (TLS 1.3, X25519, ECDSA P-256), %d rounds of %v\n\n", options.rounds, options.duration)
	if err := printHTTPSTable(&servers, results); err != nil {
		return err
	}

	printMedianRatios(&servers, results)

	if servers.baseline != nil && options.pairs > 0 {
		results, err := takeTurns([]*httpsServer{servers.node, servers.baseline}, options.pairs, options.duration)
		if err != nil {
			return err
		}
		fmt.Printf("\nCPU time per redirect of %s, divided by that of %s, %d pairs of %v\n", b.binary, b.baseline, options.pairs, options.duration)
		printPairs(&servers, results)
	}

	summary, err := servers.checkRecords()
	fmt.Printf("\n%s", summary)
	return err
}

// takeTurns measures each server under each workload, once per round. It returns the turns in the
// order of workloads.
func takeTurns(servers []*httpsServer, rounds int, duration time.Duration) ([]turns, error) {
	results := make([]turns, len(workloads))
	for i := range results {
		results[i] = turns{}
		for _, server := range servers {
			results[i][server] = make([]turn, rounds)
		}
	}

	order := slices.Clone(servers)
	previous := map[*httpsServer]*turn{}
	for round := range rounds {
		for i, work := range workloads {
			for _, server := range order {
				measured, err := takeTurn(server, work, duration, round)
				if err != nil {
					return nil, fmt.Errorf("%s, %s: %w", server.name, work.name, err)
				}
				results[i][server][round] = measured

				if last, ok := previous[server]; ok {
					last.untilNext = measured.before - last.before
				}
				previous[server] = &results[i][server][round]
			}
		}

		// A machine that is getting slower or faster must not always favor the same server.
		slices.Reverse(order)
	}

	time.Sleep(3 * time.Second) // for the checkpoint after the last turn
	for server, last := range previous {
		used, err := server.cpu()
		if err != nil {
			return nil, err
		}
		last.untilNext = used - last.before
	}
	return results, nil
}

func takeTurn(server *httpsServer, work workload, duration time.Duration, seed int) (turn, error) {
	before, err := server.cpu()
	if err != nil {
		return turn{}, err
	}

	sent, err := work.send(server.Gateway, duration, seed)
	if err != nil {
		return turn{}, err
	}
	if sent.Redirects == 0 {
		return turn{}, errors.New("no request was answered; try a longer -duration")
	}
	server.answered += sent.Redirects

	after, err := server.finalCPU()
	return turn{traffic: sent, cpu: after - before, before: before}, err
}
