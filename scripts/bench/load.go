package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"time"
)

// sample is the result of a run of wrk.
type sample struct {
	Requests  int
	PerSecond float64
	P50, P99  time.Duration
	CPU       time.Duration // of the server, per request
	Errors    int           // socket errors and responses other than 2xx and 3xx
}

var (
	requestsLine = regexp.MustCompile(`(\d+) requests in`)
	rateLine     = regexp.MustCompile(`Requests/sec:\s+([0-9.]+)`)
	p50Line      = regexp.MustCompile(`\s50%\s+([0-9.]+)(us|ms|s)`)
	p99Line      = regexp.MustCompile(`\s99%\s+([0-9.]+)(us|ms|s)`)
	non2xxLine   = regexp.MustCompile(`Non-2xx or 3xx responses: (\d+)`)
	socketLine   = regexp.MustCompile(`Socket errors: connect (\d+), read (\d+), write (\d+), timeout (\d+)`)
)

// load runs wrk with 64 keep-alive connections.
func load(p *process, path, script string, duration time.Duration) (sample, error) {
	return loadWith(p, 64, path, script, duration)
}

func loadWith(p *process, connections int, path, script string, duration time.Duration) (sample, error) {
	args := []string{"-t1", "-c" + strconv.Itoa(connections), "-d" + strconv.Itoa(int(duration.Seconds())), "--latency", "-H", "Host: get.acme.test"}
	if script != "" {
		f, err := tempFile(script)
		if err != nil {
			return sample{}, err
		}
		defer os.RemoveAll(f)
		args = append(args, "-s", f)
	}
	before, err := p.cpu()
	if err != nil {
		return sample{}, err
	}
	out, err := pinned(1, "wrk", append(args, "http://"+p.Gateway+path)...).CombinedOutput()
	if err != nil {
		return sample{}, fmt.Errorf("wrk: %w\n%s", err, out)
	}
	after, err := p.cpu()
	if err != nil {
		return sample{}, err
	}
	text := string(out)
	s := sample{
		Requests: int(number(requestsLine, text)), PerSecond: number(rateLine, text),
		P50: latency(p50Line, text), P99: latency(p99Line, text),
		Errors: int(number(non2xxLine, text)),
	}
	if m := socketLine.FindStringSubmatch(text); m != nil {
		for _, n := range m[1:] {
			k, _ := strconv.Atoi(n)
			s.Errors += k
		}
	}
	if s.Requests == 0 {
		return s, fmt.Errorf("wrk made no requests:\n%s", text)
	}
	s.CPU = (after - before) / time.Duration(s.Requests)
	return s, nil
}

// tempFile creates a file, which the caller must remove.
func tempFile(text string) (name string, err error) {
	f, err := os.CreateTemp("", "bench-*")
	if err != nil {
		return "", err
	}
	_, err = f.WriteString(text)
	return f.Name(), errors.Join(err, f.Close())
}

func number(re *regexp.Regexp, text string) float64 {
	m := re.FindStringSubmatch(text)
	if m == nil {
		return 0
	}
	f, _ := strconv.ParseFloat(m[1], 64)
	return f
}

func latency(re *regexp.Regexp, text string) time.Duration {
	m := re.FindStringSubmatch(text)
	if m == nil {
		return 0
	}
	d, _ := time.ParseDuration(m[1] + m[2])
	return d
}
