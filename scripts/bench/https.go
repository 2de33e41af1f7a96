package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// redirectsPerCheckpoint is the number of events after which a node under steady load makes a checkpoint of its database. A node's
// turn has this many redirects. A shorter turn would end with a checkpoint too, as soon as the node is quiet, and so be charged
// with more than its share.
const redirectsPerCheckpoint = 100_000

// httpsOptions configures the benchmark "https".
type httpsOptions struct {
	rounds    int
	duration  time.Duration // of a turn, which is one server under one workload
	redirects int           // of a node's turn, instead of the duration
	pairs     int           // additional rounds for only the two Tallygate binaries
}

// turnLength says when a turn ends: after a number of redirects, or if that is 0, after a time.
type turnLength struct {
	Redirects int
	Duration  time.Duration
}

// lengthFor returns the length of a server's turns.
func (o httpsOptions) lengthFor(server *httpsServer) turnLength {
	if server.makesCheckpoints {
		return turnLength{Redirects: o.redirects}
	}
	return turnLength{Duration: o.duration}
}

// workload is a way in which clients ask for the redirect.
type workload struct {
	name string
	send func(address string, length turnLength, seed int) (traffic, error)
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
	cpu time.Duration // of the server, until it has recorded all requests and finished its background work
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
	warmUp := httpsOptions{rounds: 1, duration: min(options.duration, time.Second/4), redirects: min(options.redirects, 256)}
	if _, err := takeTurns(servers.all, warmUp); err != nil {
		return err
	}
	if _, err := servers.checkRecords(); err != nil {
		return err
	}

	before, err := servers.node.work()
	if err != nil {
		return err
	}
	results, err := takeTurns(servers.all, options)
	if err != nil {
		return err
	}
	after, err := servers.node.work()
	if err != nil {
		return err
	}

	fmt.Printf("Recorded redirects over HTTPS (TLS 1.3, X25519, ECDSA P-256), %d rounds\n", options.rounds)
	fmt.Printf("A turn is %d redirects for Tallygate, and %v for the others.\n\n", options.redirects, options.duration)
	if err := printHTTPSTable(&servers, results); err != nil {
		return err
	}

	printMedianRatios(&servers, results)
	printNodeWork(servers.node, results, before, after)

	if servers.baseline != nil && options.pairs > 0 {
		options.rounds = options.pairs
		results, err := takeTurns([]*httpsServer{servers.node, servers.baseline}, options)
		if err != nil {
			return err
		}
		fmt.Printf("\nCPU time per redirect of %s, divided by that of %s, %d pairs\n", b.binary, b.baseline, options.pairs)
		printPairs(&servers, results)
	}

	summary, err := servers.checkRecords()
	fmt.Printf("\n%s", summary)
	return err
}

// takeTurns measures each server under each workload, once per round. It returns the turns in the
// order of workloads.
func takeTurns(servers []*httpsServer, options httpsOptions) ([]turns, error) {
	results := make([]turns, len(workloads))
	for i := range results {
		results[i] = turns{}
	}

	order := slices.Clone(servers)
	for round := range options.rounds {
		for i, work := range workloads {
			for _, server := range order {
				measured, err := takeTurn(server, work, options.lengthFor(server), round)
				if err != nil {
					return nil, fmt.Errorf("%s, %s: %w", server.name, work.name, err)
				}
				results[i][server] = append(results[i][server], measured)
			}
		}

		// A machine that is getting slower or faster must not always favor the same server.
		slices.Reverse(order)
	}
	return results, nil
}

func takeTurn(server *httpsServer, work workload, length turnLength, seed int) (turn, error) {
	before, err := server.cpu()
	if err != nil {
		return turn{}, err
	}

	sent, err := work.send(server.Gateway, length, seed)
	if err != nil {
		return turn{}, err
	}
	if sent.Redirects == 0 {
		return turn{}, errors.New("no request was answered; try a longer turn")
	}
	server.answered += sent.Redirects

	after, err := server.finalCPU()
	return turn{traffic: sent, cpu: after - before}, err
}
