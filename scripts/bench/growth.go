package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"
)

const (
	maxGrowth = 12                    // the factor by which a cost may grow when the job is ten times as large
	leastCPU  = 10 * time.Millisecond // shorter times count as this
)

// jobs are what people do, each with its usual size.
var jobs = []struct {
	unit  string
	usual int
	do    func(m *meter, size int)
}{
	{"packages", 1000, manyPackages},
	{"routes of a domain", 500, manyRoutes},
	{"events in random order", 200_000, longHistory},
	{"watched packages", 30, watchedPackages},
	{"images of a collection", 100, firstPulls},
}

// growth measures each job at its usual size and at ten times that size, and lists the steps whose cost grows by a factor of more
// than maxGrowth.
func (b *bench) growth() error {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	var steep []string
	measured := false
	for _, job := range jobs {
		if !strings.HasPrefix(job.unit, b.job) {
			continue
		}
		measured = true
		usual, err := measureJob(b.binary, job.usual, job.do)
		if err != nil {
			return fmt.Errorf("%d %s: %w", job.usual, job.unit, err)
		}
		large, err := measureJob(b.binary, 10*job.usual, job.do)
		if err != nil {
			return fmt.Errorf("%d %s: %w", 10*job.usual, job.unit, err)
		}
		fmt.Fprintf(table, "%d / %d %s\tCPU time\tratio\tpeak memory\tdisk\n", job.usual, 10*job.usual, job.unit)
		for i, u := range usual {
			l := large[i]
			ratio := float64(max(l.cpu, leastCPU)) / float64(max(u.cpu, leastCPU))
			fmt.Fprintf(table, "  %s\t%.2f / %.2f s\t%.1f\t%d / %d MB\t%d / %d MB\n",
				l.what, u.cpu.Seconds(), l.cpu.Seconds(), ratio, u.memory/1e6, l.memory/1e6, u.disk/1e6, l.disk/1e6)
			if ratio > maxGrowth || l.memory > maxGrowth*u.memory || l.disk > maxGrowth*u.disk {
				steep = append(steep, l.what+" ("+job.unit+")")
			}
		}
		if err := table.Flush(); err != nil {
			return err
		}
	}
	if !measured {
		return fmt.Errorf("no job starts with %q; use packages, routes, events, watched or images", b.job)
	}
	if steep == nil {
		steep = []string{"nothing"}
	}
	fmt.Printf("grows by more than %d times: %s\n", maxGrowth, strings.Join(steep, ", "))
	return nil
}

func manyPackages(m *meter, packages int) {
	file := catalogOf(0, 1, packages)
	m.measure("apply", func() error { return m.apply(file) })
	m.repeat("apply without changes", func() error { return m.apply(file) })
	m.command("export", "export")
	m.command("list", "get", "package", "owner-0")
	m.page("overview", "/?owner=owner-0")
	m.page("packages by change", "/?owner=owner-0&sort=change")
	m.page("search", "/search?q=tool-7")
	m.page("audit log", "/audit")
	m.restart()
}

// manyRoutes gives three packages routes that begin with a variable, so that no prefix tells them apart.
func manyRoutes(m *meter, routes int) {
	var file strings.Builder
	file.WriteString("packages:\n")
	for p := range 3 {
		fmt.Fprintf(&file, "  - owner: acme\n    name: tool-%d\n    type: file\n    domains: [tools.acme.test]\n    routes:\n", p)
		for r := p; r < routes; r += 3 {
			fmt.Fprintf(&file, "      - {incoming_path: '/{version}/file-%d.tgz', outgoing_url: 'https://origin.example/{version}/%d.tgz'}\n", r, r)
		}
	}
	m.measure("apply", func() error { return m.apply(file.String()) })
	m.measure("apply with one changed route", func() error { return m.apply(strings.Replace(file.String(), "/0.tgz", "/first.tgz", 1)) })
	m.command("export", "export")
	m.command("export for nginx", "export", "--format", "nginx")
	m.measure("change a description", func() error { return m.run("update", "package", "acme", "tool-0", "short_description=Tools") })
	m.page("page after saving", "/packages/acme/file/tool-0?saved=true")
	m.page("audit log", "/audit")
}

func longHistory(m *meter, events int) {
	const days = 300
	log := filepath.Join(os.TempDir(), filepath.Base(m.dir)+".ndjson")
	defer os.Remove(log) //nolint:errcheck // a temporary file
	today := time.Now().UTC().Truncate(24 * time.Hour)
	m.err = errors.Join(m.err, writeEvents(log, events, today, days))
	m.measure("import, with the totals of all days", func() error {
		return errors.Join(m.run("import", log, "--owner", "acme", "--package", "rocket"), m.awaitIdle())
	})
	period := "start_date=" + today.AddDate(0, 0, -days).Format(time.DateOnly) + "&end_date=" + today.Format(time.DateOnly)
	m.measure("CSV export", func() error {
		lines, err := m.lines("/v2/packages/acme/events?" + period)
		if err == nil && lines != events+1 {
			err = fmt.Errorf("got %d lines for %d events", lines, events)
		}
		return err
	})
	m.page("overview of 90 days", "/?owner=acme&period=90d")
	m.command("SQL", "sql", "select version, count(*) from events group by all")
	m.restart()
	m.measure("moving old months to files", m.awaitIdle)
}

// writeEvents writes a log with downloads at random times of the days before end.
func writeEvents(path string, events int, end time.Time, days int64) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w, random := bufio.NewWriter(f), rand.New(rand.NewPCG(1, 1))
	for range events {
		at := end.Add(-time.Duration(1+random.Int64N(days*24*3600)) * time.Second)
		fmt.Fprintf(w, `{"$time":%q,"$version":"1.%d","$remote_address":"198.18.%d.%d","$user_agent":"curl/8.5.0"}`+"\n",
			at.Format(time.RFC3339), random.IntN(20), random.IntN(256), random.IntN(256))
	}
	return errors.Join(w.Flush(), f.Close())
}

func watchedPackages(m *meter, packages int) {
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer webhook.Close()
	subscribe := m.cli("notifications", "create", "--owner", "owner-0", "--channel", "webhook", "--webhook-stdin")
	subscribe.Stdin = strings.NewReader(webhook.URL)
	m.err = errors.Join(m.err, m.apply(catalogOf(0, 1, packages)), subscribe.Run(), m.awaitIdle())
	m.measure("an idle minute", func() error {
		time.Sleep(time.Minute)
		return nil
	})
}

// firstPulls pulls each image of a collection once. It checks that packages are created at the rate that docs/reference/catalog.md
// states, over one minute: 30 at once, then one every two seconds.
func firstPulls(m *meter, images int) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
		io.WriteString(w, `{"schemaVersion":2,"manifests":[]}`) //nolint:errcheck // the pull fails then
	}))
	defer registry.Close()
	m.err = errors.Join(m.err, m.apply("collections: [{owner: acme, pattern: acme/*, public_domain: cr.acme.test, always_proxy: true, plain_http: true, backend_domain: '"+
		registry.Listener.Addr().String()+"'}]"))
	m.measure("a pull of each, and the minute after", func() error {
		for i := range images {
			if _, err := countLines(http.DefaultClient, "http://"+m.Gateway+fmt.Sprintf("/v2/acme/app-%d/manifests/1.0", i), "cr.acme.test"); err != nil {
				return err
			}
		}
		time.Sleep(time.Minute)
		list, err := m.cli("get", "package", "acme").Output()
		if made := strings.Count(string(list), " acme/app-"); err == nil && made < 55 {
			err = fmt.Errorf("%d packages were created within a minute, want 60", made)
		}
		return err
	})
}
