package store

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/routing/event"
)

// simulation is a store whose process may be killed, and its model.
type simulation struct {
	*Store
	model    model
	sequence uint64

	t       *testing.T
	fatal   func(...any) // of the test, or of a property
	crashAt string       // step
	copied  string       // the directory as it was at the crash
}

// stepsOf lists the steps of each operation at which the process may crash.
var stepsOf = map[string][]string{
	"write":  {"begun", "written", "committed"},
	"move":   {"writing month file", "month file written", "move recorded", "move committed"},
	"roll":   {"rolling", "rolled"},
	"expire": {"expiring", "expired"},
}

func simulate(t *testing.T, fatal func(...any)) *simulation {
	s := &simulation{t: t, fatal: fatal, model: model{expired: map[int64]bool{}}}
	s.Store = open(t, Options{Horizon: 3 * time.Minute, Retention: 200 * 24 * time.Hour, FileRows: 3, MonthsInDatabase: 1, Fault: func(step string) error {
		if step != s.crashAt {
			return nil
		}
		s.crashAt, s.copied = "", t.TempDir()
		assert.NoError(t, os.CopyFS(s.copied, os.DirFS(s.opts.Dir)))
		return fail()
	}})
	return s
}

// do repeats an operation until nothing is left to do, after a crash with the directory as it was then. It
// compares the result with the model.
func (s *simulation) do(what string, now time.Time, events ...*event.Event) {
	ctx := s.t.Context()
	s.sequence++
	for more := true; more; {
		var days int
		var err error
		switch more = false; what {
		case "write":
			_, err = s.Write(ctx, []Message{message(s.sequence, events...)})
		case "move":
			more, err = s.MoveMonth(ctx, now)
		case "roll":
			more, err = s.Roll(ctx, now)
		case "expire":
			days, err = s.Expire(ctx, now)
			more = days > 0
		case "restart":
			s.Store = restart(s.t, s.Store)
		}
		if s.copied != "" {
			mustClose(s.t, s.Store)
			o := s.opts
			o.Dir, s.copied, more = s.copied, "", true
			s.Store = open(s.t, o)
		} else if err != nil {
			s.fatal(what, ": ", err)
		}
	}
	s.model.write(message(s.sequence, events...))
	for _, r := range s.folder.monthFiles.Load().expired {
		for day := r.first; day < r.end; day++ {
			s.model.expire(day)
		}
	}
	if err := s.model.check(s.t, s.Store); err != nil {
		s.fatal("after ", what, ": ", err)
	}
	if aside, err := filepath.Glob(s.MonthFilesDir() + ".*"); err != nil || len(aside) > 0 {
		s.fatal("files of this database were moved aside: ", aside, err)
	}
}

func TestACrashAtAnyStepLosesAndRepeatsNothing(t *testing.T) {
	s, later := simulate(t, t.Fatal), time.Now().Add(49*time.Hour)
	midnight := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -300)
	for i := range stepsOf["move"] {
		// Each pull is before the earlier ones, so that it changes whether those count, in files too.
		at := midnight.Add(time.Duration(70-40*i) * time.Second)
		for _, what := range []string{"write", "move", "roll", "expire"} {
			var events []*event.Event
			if what == "write" {
				events = []*event.Event{pullOf("a", 1, at), pullOf("a", 1, at.AddDate(0, 0, 200)), pullOf("b", 1, at.AddDate(0, 0, 10*(i+1)))}
			}
			if i < len(stepsOf[what]) {
				s.crashAt = stepsOf[what][i]
			}
			if s.do(what, later, events...); s.crashAt != "" {
				t.Fatalf("the step %q wasn't reached", s.crashAt)
			}
		}
	}
}

// Rows move to files, are replaced there and expire, others arrive late, and the process may crash
// at each step. Reports must match the model.
func TestMovesAndCrashesKeepReportsCorrect(t *testing.T) {
	setRapidChecks(t, 18)
	rapid.Check(t, checkMoves(t))
}

func FuzzMovesAndCrashes(f *testing.F) {
	f.Fuzz(func(t *testing.T, data []byte) { rapid.MakeFuzz(checkMoves(t))(t, data) })
}

func checkMoves(t *testing.T) func(*rapid.T) {
	later, midnight := time.Now().Add(49*time.Hour), time.Now().UTC().Truncate(24*time.Hour)
	days := []int{0, 1, 70, 71, 130, 199, 200, 240} // 199 and later expire, the last of them a day earlier
	draw := rapid.Custom(func(rt *rapid.T) *event.Event {
		day := midnight.AddDate(0, 0, -rapid.SampledFrom(days).Draw(rt, "day"))
		// Around midnight, where pulls of one day affect the next.
		at := day.Add(time.Duration(rapid.IntRange(-90, 90).Draw(rt, "second")) * time.Second)
		e := pullOf(rapid.SampledFrom([]string{"a", "a", "b", "c", ""}).Draw(rt, "image"), byte(rapid.IntRange(0, 2).Draw(rt, "source")), at)
		e.Version = rapid.SampledFrom([]string{"1", "2", ""}).Draw(rt, "version")
		e.ID = [16]byte{rapid.Byte().Draw(rt, "id")}
		e.UniqueID = rapid.SampledFrom([]string{"", "", "", "", "", "", "u", "v"}).Draw(rt, "unique id")
		e.Variables = []event.Variable{{Name: "k", Value: "v"}}
		if e.Owner = "acme"; e.PackageID == "" { // each image has one owner
			e.Owner = rapid.SampledFrom([]string{"", "acme", "acme", "a/b c%='"}).Draw(rt, "owner")
		}
		return e
	})
	return func(rt *rapid.T) {
		s := simulate(t, rt.Fatal)
		defer func() { s.Close(t.Context()) }()
		for range rapid.IntRange(4, 14).Draw(rt, "steps") {
			what := rapid.SampledFrom([]string{"write", "write", "write", "move", "move", "roll", "expire", "restart"}).Draw(rt, "what")
			if s.crashAt = ""; stepsOf[what] != nil && rapid.IntRange(0, 3).Draw(rt, "crash") == 0 {
				s.crashAt = rapid.SampledFrom(stepsOf[what]).Draw(rt, "crash at")
			}
			switch what {
			case "write":
				s.do(what, later, rapid.SliceOfN(draw, 1, 8).Draw(rt, "events")...)
			case "expire":
				s.do(what, later.AddDate(0, 0, -rapid.IntRange(0, 1).Draw(rt, "days earlier")))
			default:
				s.do(what, later)
			}
		}
	}
}
