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
	baseline := flag.String("baseline", "", "second tallygate binary, which the part https compares with the first")
	pairs := flag.Int("pairs", 40, "number of additional rounds for the comparison with -baseline")
	rounds := flag.Int("rounds", 0, "number of measurements of each server (default 3; 5 in the part https)")
	duration := flag.Duration("duration", 0, "duration of each measurement (default 5s; 2s in the part https)")
	caddy := flag.String("caddy", "", "binary of Caddy to compare with")
	goatcounter := flag.String("goatcounter", "", "binary of GoatCounter to compare with")
	only := flag.String("only", "", "run only this part; an unknown name lists all")
	job := flag.String("job", "", "of the part growth, run only the jobs whose unit starts with this, such as packages or routes")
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
	if *rounds < 0 || *pairs < 1 {
		fail(errors.New("-rounds and -pairs must be at least 1"))
	}

	b := &bench{
		binary:      binary,
		caddy:       *caddy,
		goatcounter: *goatcounter,
		job:         *job,
		rounds:      cmp.Or(*rounds, 3),
		duration:    cmp.Or(*duration, 5*time.Second),
		// Four servers under four workloads take about three minutes.
		httpsOptions: httpsOptions{
			rounds:   cmp.Or(*rounds, 5),
			duration: cmp.Or(*duration, 2*time.Second),
			baseline: *baseline,
			pairs:    *pairs,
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
	caddy, goatcounter string
	job                string // start of the units of the jobs for growth
	rounds             int
	duration           time.Duration
	httpsOptions       httpsOptions
}

func (b *bench) run(only string) error {
	parts := []struct {
		name string
		run  func() error
	}{
		{"https", b.https},
		{"redirects", b.redirects},
		{"peers", b.peers},
		{"proxies", b.proxies},
		{"events", b.events},
		{"freshness", b.freshness},
		{"question", b.heavySQL},
		{"names", b.dns},
		{"domains", b.domains},
		{"idle", b.idle},
		{"overload", b.overload},
		{"size", b.catalogSize},
		{"growth", b.growth},
		{"backup", b.backups},
		{"logs", b.logs},
		{"telemetry", b.telemetry},
		{"start", b.startAndIdle},
	}
	var names []string
	done := false
	for _, part := range parts {
		names = append(names, part.name)
		onRequest := slices.Contains([]string{"size", "growth", "backup", "logs", "telemetry"}, part.name) // these take up to ten minutes each
		if only != part.name && (only != "" || onRequest) {
			continue
		}
		if err := part.run(); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
		done = true
	}
	if !done {
		return fmt.Errorf("unknown part %q, choose one of %s", only, strings.Join(names, ", "))
	}
	return nil
}
