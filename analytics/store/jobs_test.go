package store

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// jobsAreDue is a time at which [storeWithDueJobs] has work for all jobs. A bubble's clock begins on 1 January 2000.
var jobsAreDue = time.Date(2000, 1, 3, 0, 0, 0, 0, time.UTC)

// testJob is work of the store, with the step at which it is half done.
type testJob struct {
	name, step string
	run        func(context.Context, *Store) error
}

func errOf[T any](_ T, err error) error { return err }

var testJobs = []testJob{
	{"totals", "rolling", func(ctx context.Context, s *Store) error { return errOf(s.Roll(ctx, jobsAreDue)) }},
	{"month", "rolling month", func(ctx context.Context, s *Store) error { return errOf(s.RollMonth(ctx, jobsAreDue)) }},
	{"move", "month file written", func(ctx context.Context, s *Store) error { return errOf(s.MoveMonth(ctx, jobsAreDue)) }},
	{"correction", "month file written", func(ctx context.Context, s *Store) error { return errOf(s.Rejudge(ctx)) }},
	{"recount", "recounting", func(ctx context.Context, s *Store) error { return errOf(s.RecountPulls(ctx)) }},
	{"scrub", "copying", func(ctx context.Context, s *Store) error { return errOf(s.Scrub(ctx, jobsAreDue)) }},
	{"backup", "copying", func(ctx context.Context, s *Store) error {
		path, _, err := s.Snapshot(ctx)
		if err != nil {
			return err
		}
		return os.RemoveAll(path)
	}},
}

var closing = testJob{name: "closing", run: func(ctx context.Context, s *Store) error { return s.Close(ctx) }}

// storeWithDueJobs makes a store in dir. Of its four downloads, one is to be excluded, and one to be counted again.
func storeWithDueJobs(t *testing.T, dir string) {
	s := open(t, Options{Dir: dir})
	march := time.Date(1999, 3, 5, 0, 0, 0, 0, time.UTC)
	mustWrite(t, s, message(1, downloadOf("1.0", march), downloadOf("spam", march)))
	repeat(t, s.Roll, jobsAreDue)
	repeat(t, s.MoveMonth, jobsAreDue)

	pull := pullOf("img", 1, march.AddDate(0, 1, 0))
	pull.Version = "2.0"
	mustWrite(t, s, message(2, pull, downloadOf("1.1", pull.Time)))
	mustExec(t, s, `UPDATE events_raw SET counted = false WHERE version = '2.0'; INSERT INTO erased VALUES ('1999-12-01')`)
	mustClose(t, s)
}

// The second job begins while the first is half done, with memory for one. A deadlock makes the bubble panic.
func TestEachPairOfJobsEndsWithTheRightFigures(t *testing.T) {
	template := t.TempDir()
	synctest.Test(t, func(t *testing.T) { storeWithDueJobs(t, template) })

	for i, first := range testJobs {
		for j, second := range append(testJobs[:len(testJobs):len(testJobs)], closing) {
			isEdge := j == (i+1)%len(testJobs) || second.name == closing.name
			if i == j || testing.Short() && !isEdge {
				continue
			}

			t.Run(first.name+" and "+second.name, func(t *testing.T) {
				dir := filepath.Join(t.TempDir(), "store")
				require.NoError(t, os.CopyFS(dir, os.DirFS(template)))
				if second.name == closing.name { // synctest doesn't see Close as blocked
					runPair(t, dir, first, second)
					return
				}
				synctest.Test(t, func(t *testing.T) { runPair(t, dir, first, second) })
			})
		}
	}
}

func runPair(t *testing.T, dir string, first, second testJob) {
	halfDone, proceed := make(chan struct{}), make(chan struct{})
	s := open(t, Options{Dir: dir, MemoryLimit: 128_000_000, Fault: once(first.step, func() error {
		close(halfDone)
		<-proceed
		return nil
	})})
	c := newCatalog(t)
	c.must(excluding("version=spam"))
	c.tell(s)

	var both sync.WaitGroup
	var firstErr, secondErr error
	both.Go(func() { firstErr = first.run(t.Context(), s) })
	<-halfDone
	stopsWriter := len(s.engine.mu) > 0
	both.Go(func() { secondErr = second.run(t.Context(), s) })
	switch {
	case second.name != closing.name:
		synctest.Wait()
	case !stopsWriter:
		<-(*s.engine.instanceCtx.Load()).Done()
	}
	close(proceed)
	both.Wait()

	// Closing interrupts other work, and a scrub closes the database too.
	closes := second.name == closing.name || first.name == "scrub"
	if !closes {
		assert.NoError(t, firstErr, "first job")
		assert.NoError(t, secondErr, "second job")
	}
	assert.Equal(t, s.opts.slots(), s.engine.runner.free, "free slots after both jobs")
	assert.Empty(t, s.running, "jobs still listed as running")

	s = restart(t, s)
	c.tell(s)
	rejudge(t, s)
	require.NoError(t, errOf(s.RecountPulls(t.Context())))
	expectRows(t, s, `SELECT (SELECT count(*) FROM events), (SELECT count(*) FROM downloads), sum(downloads) FROM daily`, "4,3,3")
}
