package analytics_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

var dashboardDir = flag.String("dashboard", "", "data directory of a stopped node, for BenchmarkDashboard, which moves its events to files")

// BenchmarkDashboard times the queries of each panel on the pages of a package and of an
// organization, with data from scripts/synthetic:
//
//	go test ./analytics -run '^$' -bench Dashboard -benchtime 1x -timeout 2h -args -dashboard DIR
//
// Cold is the first query after a start with an empty page cache, warm the best of three more.
func BenchmarkDashboard(b *testing.B) {
	if *dashboardDir == "" {
		b.Skip("needs a directory with events: -args -dashboard DIR")
	}
	dir, ctx := filepath.Join(*dashboardDir, "analytics"), context.Background()
	open := func() *store.Store {
		s, err := store.Open(store.Options{Dir: dir})
		if err != nil {
			b.Fatal(err)
		}
		if err := s.Err(); err != nil {
			b.Fatal(err)
		}
		return s
	}
	prepare(b, open())
	now := time.Now().UTC().Truncate(24 * time.Hour)
	for _, page := range []struct {
		name  string
		query report.Query
	}{
		{"organization", report.Query{Owner: "acme"}},
		{"the most popular package", report.Query{Owner: "acme", PackageID: "package-1"}},
		{"a rare package", report.Query{Owner: "acme", PackageID: "package-400"}},
	} {
		for _, days := range []int{30, 400} {
			q := page.query
			q.From, q.To = now.AddDate(0, 0, 1-days), now.AddDate(0, 0, 1)
			s := open()
			evict(b, dir)
			r := report.New(s)
			cold, names := timePanels(b, r, q)
			warm := cold
			for i := range 3 {
				again, _ := timePanels(b, r, q)
				for name, t := range again {
					if i == 0 || t < warm[name] {
						if i == 0 {
							warm = again
							break
						}
						warm[name] = t
					}
				}
			}
			var line strings.Builder
			var allCold, allWarm time.Duration
			for _, name := range names {
				fmt.Fprintf(&line, " %s %.0f/%.0f", name, ms(cold[name]), ms(warm[name]))
				allCold, allWarm = allCold+cold[name], allWarm+warm[name]
			}
			fmt.Printf("%s, %d days, cold/warm ms:%s ALL %.0f/%.0f\n", page.name, days, line.String(), ms(allCold), ms(allWarm))
			if err := s.Close(ctx); err != nil {
				b.Fatal(err)
			}
		}
	}
	fmt.Printf("peak memory %d MiB\n", peak()>>20)
	for b.Loop() {
	}
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// timePanels returns the time that each panel's query takes.
func timePanels(b *testing.B, r *report.Client, q report.Query) (times map[string]time.Duration, names []string) {
	ctx := context.Background()
	times = map[string]time.Duration{}
	timed := func(name string, f func() error) {
		start := time.Now()
		if err := f(); err != nil {
			b.Fatal(err)
		}
		times[name] = time.Since(start)
		names = append(names, name)
	}
	timed("totals", func() error { _, err := r.Totals(ctx, q); return err })
	timed("series", func() error { _, err := r.Series(ctx, q, report.Day); return err })
	timed("latest", func() error { _, err := r.Latest(ctx, q, 20); return err })
	timed("versions over time", func() error { _, err := r.Stack(ctx, q, report.Day, report.ByVersion, 6); return err })
	timed("coverage", func() error { _, err := r.Coverage(ctx, q); return err })
	tops := []report.Dimension{report.ByVersion, report.ByPlatform, report.ByClient, report.ByCountry, report.ByCompany, report.ByDomain, report.ByPage}
	if q.PackageID == "" {
		tops = append(tops, report.ByPackage)
	}
	timed("lists", func() error {
		_, err := r.Changes(ctx, q, q.From.Add(-q.To.Sub(q.From)), q.From, tops, 10)
		return err
	})
	return times, names
}

// prepare rolls up days and moves months to files, as a running node does. It prints how long
// writes wait meanwhile.
func prepare(b *testing.B, s *store.Store) {
	ctx := context.Background()
	now := time.Now()
	status := func(what string) {
		st, err := s.Status(ctx)
		if err != nil {
			b.Fatal(err)
		}
		fmt.Printf("%s: %d events, database %d MiB, %d files of %d events, %d MiB; %.1f MB per million events in files; %v\n", what, st.Events, st.Bytes>>20,
			st.MonthFiles.Files, st.MonthFiles.Rows, st.MonthFiles.Bytes>>20, float64(st.MonthFiles.Bytes)/float64(max(st.MonthFiles.Rows, 1)), time.Since(now).Round(time.Millisecond))
	}
	status("before")
	rollups := 0
	for {
		rolled, err := s.Roll(ctx, now)
		if err != nil {
			b.Fatal(err)
		}
		if !rolled {
			break
		}
		rollups++
	}
	for {
		rolled, err := s.RollMonth(ctx, now)
		if err != nil {
			b.Fatal(err)
		}
		if !rolled {
			break
		}
	}
	status(fmt.Sprintf("after %d rollups", rollups))
	serving, end := context.WithCancel(ctx)
	defer end()
	served := make(chan struct{})
	go func() { // makes checkpoints
		defer close(served)
		_ = s.Serve(serving)
	}()
	stop, done := make(chan struct{}), make(chan time.Duration)
	go func() { // measures writes
		var worst time.Duration
		id := event.NewID(now)
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for i := uint64(1); ; i++ {
			select {
			case <-stop:
				done <- worst
				return
			case <-tick.C:
			}
			start := time.Now()
			_, err := s.Write(ctx, []store.Message{{Node: "bench", Incarnation: id, Sequence: i, Events: []*event.Event{
				{ID: event.NewID(start), Time: start, Type: event.BinaryDownload, Owner: "bench", PackageID: "bench", Countable: true},
			}}})
			if err != nil {
				fmt.Println("write:", err)
			}
			worst = max(worst, time.Since(start))
		}
	}()
	for {
		moved, err := s.MoveMonth(ctx, now)
		if err != nil {
			b.Fatal(err)
		}
		if !moved {
			break
		}
	}
	close(stop)
	end()
	<-served
	fmt.Printf("longest write during the moves: %v\n", (<-done).Round(time.Millisecond))
	status("moved to files")
	if err := s.Close(ctx); err != nil {
		b.Fatal(err)
	}
	runtime.GC()
	s2, err := os.Stat(s.Path())
	if err == nil {
		fmt.Printf("database after closing: %d MiB\n", s2.Size()>>20)
	}
}

// evict drops the files in dir from the page cache.
func evict(b *testing.B, dir string) {
	err := filepath.WalkDir(dir, func(name string, d os.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		return forget(f)
	})
	if err != nil {
		b.Log("page cache not emptied:", err)
	}
}

// peak returns the highest resident memory of the process in bytes, or 0 if it is unknown.
func peak() int64 {
	text, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(text)) {
		var n int64
		if _, err := fmt.Sscanf(line, "VmHWM: %d kB", &n); err == nil {
			return n << 10
		}
	}
	return 0
}
