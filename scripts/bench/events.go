package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// collector is a server that accepts events over HTTP, one per request.
type collector struct {
	*process
	name               string
	method, path, body string
	rows               func() (int, error) // number of committed events
}

func (b *bench) tallygateCollector() (*collector, error) {
	node, err := startNode(b.binary, 2)
	if err != nil {
		return nil, err
	}
	return &collector{
		process: node, name: "Tallygate", method: "POST", path: "/events", body: launchEvent,
		rows: func() (int, error) { return node.count("select count(*) from events") },
	}, nil
}

// goatcounterCollector starts GoatCounter with one site, without rate limits. Like Tallygate, it
// keeps each view.
func (b *bench) goatcounterCollector() (*collector, error) {
	dir, err := os.MkdirTemp("", "tallygate-bench-")
	if err != nil {
		return nil, err
	}
	address, err := freeAddress()
	if err != nil {
		return nil, err
	}
	db := goatcounterDatabase(dir)
	const keepViews = "update sites set settings = json_set(settings, '$.collect', json_extract(settings, '$.collect') | 256)" // CollectHits in GoatCounter
	for _, args := range [][]string{
		{"create", "site", "-createdb", "-db", db, "-vhost", "get.acme.test", "-user.email", "bench@acme.test", "-user.password", "bench of events"},
		{"query", "-db", db, "-format", "exec", keepViews},
	} {
		if out, err := exec.Command(b.goatcounter, append([]string{"db"}, args...)...).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("goatcounter db %s: %w\n%s", args[0], err, out)
		}
	}
	p := &process{dir: dir, Gateway: address, cmd: exec.Command(b.goatcounter, "serve", "-db", db, "-listen", address, "-ratelimit", "count:100000000/1,api:100000000/1,api-count:100000000/1")}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	if err := awaitServer("http://" + address + "/"); err != nil {
		p.stop()
		return nil, err
	}
	return &collector{
		process: p, name: "GoatCounter", method: "GET", path: "/count?p=/launch&t=launch",
		rows: func() (int, error) {
			out, err := exec.Command(b.goatcounter, "db", "query", "-db", db, "-format", "csv", "select count(*) from hits").Output()
			if err != nil {
				return 0, err
			}
			lines := strings.Fields(string(out))
			return strconv.Atoi(lines[len(lines)-1])
		},
	}, nil
}

func goatcounterDatabase(dir string) string {
	return "sqlite+" + filepath.Join(dir, "goatcounter.sqlite3")
}

// eventResult is the result of a measurement with as many events as possible. PerSecond includes
// rejected events.
type eventResult struct {
	sample
	accepted  float64       // per second
	committed float64       // per second, until all are committed
	cpu       time.Duration // per event, until all are committed
}

// measureEvents sends as many events as possible over 256 connections, and waits until all are
// committed.
func (b *bench) measureEvents(c *collector) (eventResult, error) {
	rows, err := c.rows()
	if err != nil {
		return eventResult{}, err
	}
	start := time.Now()
	before, err := c.cpu()
	if err != nil {
		return eventResult{}, err
	}
	s, err := loadWith(c.process, 256, c.path, wrkScript(c.method, c.body), b.duration)
	if err != nil {
		return eventResult{}, err
	}
	accepted := s.Requests - s.Errors
	if accepted <= 0 {
		return eventResult{}, fmt.Errorf("%s did not accept any event", c.name)
	}
	for {
		now, err := c.rows()
		if err != nil {
			return eventResult{}, err
		}
		if now-rows >= accepted {
			break
		}
		if time.Since(start) > 2*time.Minute {
			return eventResult{}, fmt.Errorf("%s committed %d of %d events", c.name, now-rows, accepted)
		}
		time.Sleep(100 * time.Millisecond) // the query takes CPU time, too
	}
	elapsed := time.Since(start)
	after, err := c.cpu()
	return eventResult{
		sample: s, accepted: s.PerSecond * float64(accepted) / float64(s.Requests),
		committed: float64(accepted) / elapsed.Seconds(), cpu: (after - before) / time.Duration(accepted),
	}, err
}

// launchEvent is a typical event from a program.
const launchEvent = `{"action":"launch","$version":"1.2","platform":"linux"}`

// wrkScript returns a script for wrk that sends a browser's requests. body may be empty.
func wrkScript(method, body string) string {
	script := fmt.Sprintf("wrk.method = %q\nwrk.headers[\"User-Agent\"] = %q\n", method, browser)
	if body != "" {
		script += fmt.Sprintf("wrk.headers[\"Content-Type\"] = \"application/json\"\nwrk.body = %q\n", body)
	}
	return script
}

const browser = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"

// sendAtRate sends events at a fixed rate, whether the server responds or not, from a process on
// another core.
func (b *bench) sendAtRate(c *collector, rate int, duration time.Duration) (o rateResult, err error) {
	self, err := os.Executable()
	if err != nil {
		return o, err
	}
	plan, err := json.Marshal(sendPlan{Address: c.Gateway, Request: c.request(), Rate: rate, Duration: duration})
	if err != nil {
		return o, err
	}
	cmd := pinned(1, self, "-offer")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(plan), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return o, fmt.Errorf("send events: %w", err)
	}
	return o, json.Unmarshal(out, &o)
}

// request returns an HTTP request with one event.
func (c *collector) request() string {
	text := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: get.acme.test\r\nUser-Agent: %s\r\n", c.method, c.path, browser)
	if c.body != "" {
		text += fmt.Sprintf("Content-Type: application/json\r\nContent-Length: %d\r\n", len(c.body))
	}
	return text + "\r\n" + c.body
}

// events measures events over HTTP: one per request, with a response once it is durable. If -goatcounter is given, it compares
// Tallygate with GoatCounter.
func (b *bench) events() error {
	start := []func() (*collector, error){b.tallygateCollector}
	if b.goatcounter != "" {
		start = append(start, b.goatcounterCollector)
	}
	var rates, costs []float64
	for range b.rounds {
		var all []eventResult
		for _, f := range start {
			c, err := f()
			if err != nil {
				return err
			}
			t, err := b.measureEvents(c)
			var o rateResult
			if err == nil {
				o, err = b.sendAtRate(c, 4000, b.duration)
			}
			c.stop()
			if err != nil {
				return err
			}
			fmt.Printf("events over HTTP, one per request, %s: accepted %.0f/s, rejected %d, p50 %v, p99 %v; committed %.0f/s; CPU per event %v; at 4,000/s: %v\n",
				c.name, t.accepted, t.Errors, t.P50, t.P99, t.committed, t.cpu.Round(100*time.Nanosecond), o)
			if refused := t.Errors + o.Refused; refused > 0 && c.name == "Tallygate" { // GoatCounter may reject some
				return fmt.Errorf("%d events rejected", refused)
			}
			all = append(all, t)
		}
		if len(all) == 2 {
			rates, costs = append(rates, all[0].committed/all[1].accepted), append(costs, float64(all[0].cpu)/float64(all[1].cpu))
		}
	}
	if len(rates) > 0 {
		fmt.Printf("  committed events per second %.1f times those that GoatCounter accepts, CPU per event %.2f times\n", median(rates), median(costs))
	}
	return nil
}
