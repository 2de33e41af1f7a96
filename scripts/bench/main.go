// Command bench measures a tallygate binary and compares it with other servers, such as a bare net/http
// handler that returns the same redirect. It measures them in turn, because ratios and CPU time per
// request are stable on a busy machine and absolute numbers aren't.
//
// If there are two cores, server and load generator each have their own.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

func main() {
	tallygate := flag.String("tallygate", "bin/tallygate", "binary to measure")
	baseline := flag.String("baseline", "", "second tallygate binary, to compare with in the parts https, everyday, logs and companies")
	pairs := flag.Int("pairs", 0, "number of additional rounds of the part https, for a confidence interval of the comparison with -baseline")
	events := flag.Int("events", 0, "size of the part companies (default 500000), events of the part small and lines of imports (default 1000000), and redirects of a node's turn in the part https (default 100000)")
	inputs := flag.String("inputs", "", "write an access log, its catalog and its database of networks to this directory, instead of measuring")
	rounds := flag.Int("rounds", 0, "number of measurements of each server (default 3; 5 in the part https)")
	duration := flag.Duration("duration", 0, "duration of each measurement (default 5s; 10s in the part https, where -events sets the turns of nodes)")
	caddy := flag.String("caddy", "", "binary of Caddy to compare with")
	goatcounter := flag.String("goatcounter", "", "binary of GoatCounter to compare with")
	only := flag.String("only", "", "run only these parts, separated by commas; an unknown name lists all")
	job := flag.String("job", "", "of the part features, run only the rows whose key starts with one of these, separated by commas")
	scales := flag.String("scales", "", "of the part features, the multiples of each row's size, separated by commas (default 1,10)")
	profiles := flag.String("profiles", "", "write profiles and flame graphs to this directory, instead of measuring")
	bare := flag.String("bare", "", "serve the bare handler on this address (this flag and those below are used by bench itself)")
	certificates := flag.String("certificates", "", "directory with a certificate and key, to serve HTTPS with -bare")
	registry := flag.String("registry", "", "serve a registry on this address")
	reverse := flag.String("reverse", "", "serve a reverse proxy on this address")
	to := flag.String("to", "", "URL of the origin for -reverse")
	offer := flag.Bool("offer", false, "send requests at a fixed rate, as configured on standard input")
	handshakes := flag.Bool("handshakes", false, "send each request on a new TLS connection, as configured on standard input")
	flag.Parse()

	switch {
	case *bare != "":
		fail(serveBare(*bare, *certificates))
	case *registry != "":
		fail(serveRegistry(*registry))
	case *reverse != "":
		fail(serveReverse(*reverse, *to))
	case *inputs != "":
		fail(writeInputs(*inputs, cmp.Or(*events, logLines)))
		return
	case *offer:
		fail(runSender(os.Stdin, os.Stdout))
		return
	case *handshakes:
		fail(runHandshakes(os.Stdin, os.Stdout))
		return
	}

	binary, err := filepath.Abs(*tallygate)
	fail(err)
	if *baseline != "" {
		*baseline, err = filepath.Abs(*baseline)
		fail(err)
	}
	if *rounds < 0 || *pairs < 0 || *events < 0 {
		fail(errors.New("-rounds, -pairs and -events must not be negative"))
	}

	b := &bench{
		binary:      binary,
		baseline:    *baseline,
		size:        *events,
		prepared:    map[history]*process{},
		caddy:       *caddy,
		goatcounter: *goatcounter,
		job:         *job,
		scales:      cmp.Or(*scales, "1,10"),
		rounds:      cmp.Or(*rounds, 3),
		duration:    cmp.Or(*duration, 5*time.Second),
		// Four servers under four workloads take 20 to 30 minutes.
		httpsOptions: httpsOptions{
			rounds:    cmp.Or(*rounds, 5),
			redirects: cmp.Or(*events, redirectsPerCheckpoint),
			duration:  cmp.Or(*duration, 10*time.Second),
			pairs:     *pairs,
		},
	}
	if *profiles != "" {
		fail(b.profile(*profiles))
		return
	}
	fail(b.run(*only))
}

func fail(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

type bench struct {
	binary             string
	baseline           string // second Tallygate binary; may be empty
	size               int    // events or lines; 0: the default of each part
	caddy, goatcounter string
	job                string // selects rows of the part "features"
	scales             string // of the part "features"
	rounds             int
	duration           time.Duration
	httpsOptions       httpsOptions

	dir      string // temporary, for the whole run
	prepared map[history]*process
}

const networksFile = "geo.mmdb"

// networkFlags give a node the database with the networks of an [audience].
func (b *bench) networkFlags() []string {
	file := filepath.Join(b.dir, networksFile)
	return []string{"--geo-country", file, "--geo-asn", file}
}

type part struct {
	name string
	run  func() error
}

// choose returns the parts that a comma-separated list names, or the usual parts if the list is empty.
func (b *bench) choose(only string) ([]part, error) {
	usual := []part{
		{"https", b.https},
		{"everyday", b.everyday},
		{"proxies", b.proxies},
		{"events", b.events},
		{"idle", b.idle},
		{"start", b.startAndIdle},
	}
	if only == "" {
		return usual, nil
	}

	// These take up to ten minutes each.
	all := slices.Concat(usual, []part{
		{"size", b.catalogSize},
		{"backup", b.backups},
		{"small", b.small},
		{"logs", b.logs},
		{"companies", b.companies},
		{"features", b.features},
	})
	var names []string
	for _, p := range all {
		names = append(names, p.name)
	}

	var chosen []part
	for name := range strings.SplitSeq(only, ",") {
		i := slices.Index(names, name)
		if i < 0 {
			return nil, fmt.Errorf("unknown part %q, choose one of %s", name, strings.Join(names, ", "))
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

func (b *bench) run(only string) error {
	parts, err := b.choose(only)
	if err != nil {
		return err
	}

	b.dir, err = os.MkdirTemp("", "tallygate-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	if err := writeNetworks(filepath.Join(b.dir, networksFile)); err != nil {
		return err
	}

	for _, p := range parts {
		if err := p.run(); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}
