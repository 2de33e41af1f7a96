package analytics_test

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/routing/event"
)

// BenchmarkExclusions times exclusions while events are written and reports are read, with data from scripts/synthetic.
// It leaves the events excluded.
//
//	go test ./analytics -run '^$' -bench Exclusions -benchtime 1x -timeout 1h -args -dashboard DIR
func BenchmarkExclusions(b *testing.B) {
	if *dashboardDir == "" {
		b.Skip("needs a directory with events: -args -dashboard DIR")
	}
	open := func() *store.Store {
		s, err := store.Open(store.Options{Dir: filepath.Join(*dashboardDir, "analytics")})
		if err != nil {
			b.Fatal(err)
		}
		return s
	}
	prepare(b, open())

	s, objects := open(), catalog.NewStore()
	ctx, stop := context.WithCancel(b.Context())
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(ctx) })
	defer s.Close(b.Context())
	defer serving.Wait()
	defer stop()

	change := func(name string, op catalog.Op) {
		result, _ := objects.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local"}, op))
		if err := result.Err(); err != nil {
			b.Fatal(err)
		}
		s.SetRules(corrections.New(objects.View()))
		timeCorrection(b, s, name)
	}
	exclude := func(name string, x catalog.Exclusion) {
		x.ID, x.Owner = name, "acme"
		change(name, catalog.Op{Exclusion: &x})
	}
	daysAgo := func(n int) string { return time.Now().UTC().AddDate(0, 0, -n).Format(time.DateOnly) }

	change("the first start", catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}})
	exclude("no event", catalog.Exclusion{Query: "version=cheap-watches"})
	exclude("a recent day", catalog.Exclusion{From: daysAgo(3), To: daysAgo(3)})
	exclude("a day in files", catalog.Exclusion{From: daysAgo(200), To: daysAgo(200)})
	exclude("one client in six, all days", catalog.Exclusion{Query: "client=curl"})
	exclude("all events", catalog.Exclusion{From: "2000-01-01"})
}

// timeCorrection prints when reports show a change of the rules, and when the totals of its days are computed again.
func timeCorrection(b *testing.B, s *store.Store, name string) {
	ctx, start, reports := b.Context(), time.Now(), report.New(s)
	month := report.Query{Owner: "acme", From: start.AddDate(0, 0, -28), To: start}
	slowest := map[string]time.Duration{}
	timed := func(what string, f func() error) {
		began := time.Now()
		if err := f(); err != nil {
			b.Fatal(err)
		}
		slowest[what] = max(slowest[what], time.Since(began).Round(time.Millisecond))
	}

	var shown time.Duration
	incarnation, sequence := event.NewID(start), uint64(0)
	for range loop.Every(ctx, 250*time.Millisecond) {
		sequence++
		e := &event.Event{Time: time.Now(), Type: event.BinaryDownload, Owner: "bench", Countable: true}
		timed("write", func() error {
			_, err := s.Write(ctx, []store.Message{{Node: "bench", Incarnation: incarnation, Sequence: sequence, Events: []*event.Event{e}}})
			return err
		})
		if sequence%8 == 1 {
			timed("report", func() error { _, err := reports.Series(ctx, month, report.Day); return err })
		}

		if shown == 0 && s.Judged() {
			shown = time.Since(start)
		}
		backlog, err := reports.Backlog(ctx, report.Query{})
		if err != nil {
			b.Fatal(err)
		}
		if shown > 0 && backlog.Days == 0 {
			break
		}
	}
	fmt.Printf("%s: shown after %.1f s, totals after %.1f s; slowest %v\n", name, shown.Seconds(), time.Since(start).Seconds(), slowest)
}
