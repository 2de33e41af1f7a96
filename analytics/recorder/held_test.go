package recorder

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

// indexEvent returns the event of a client whose User-Agent names Windows.
func indexEvent() *event.Event {
	return &event.Event{
		Time: time.Now(), Path: "index", Manifest: event.ImageIndex,
		SourceID: [16]byte{1}, PackageID: "kite", Version: "latest", Platform: "windows", Arch: "386",
	}
}

func manifestEvent(arch string, changes ...func(*event.Event)) *event.Event {
	e := indexEvent()
	e.Path, e.Manifest, e.Platform, e.Arch = "manifest", event.PlatformManifest, "linux", arch
	for _, change := range changes {
		change(e)
	}
	return e
}

func (s *fakeSpool) platformsOfIndexes() (list []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range slices.Concat(s.batches...) {
		if e.Path == "index" {
			list = append(list, e.Platform+"/"+e.Arch)
		}
	}
	return list
}

func TestIndexTakesThePlatformThatFollows(t *testing.T) {
	type events = []*event.Event
	unchanged := []string{"windows/386"}

	for _, tt := range []struct {
		name      string
		after     time.Duration
		following events
		want      []string
	}{
		{name: "one platform", after: 4 * time.Second, following: events{manifestEvent("arm64")}, want: []string{"linux/arm64"}},
		{name: "one platform twice", following: events{manifestEvent("arm64"), manifestEvent("arm64")}, want: []string{"linux/arm64"}},
		{name: "no platform", want: unchanged},
		{name: "two platforms", following: events{manifestEvent("arm64"), manifestEvent("amd64")}, want: unchanged},
		{name: "too late", after: 6 * time.Second, following: events{manifestEvent("arm64")}, want: unchanged},
		{name: "another source", following: events{manifestEvent("arm64", func(e *event.Event) { e.SourceID[0] = 2 })}, want: unchanged},
		{name: "another version", following: events{manifestEvent("arm64", func(e *event.Event) { e.Version = "1" })}, want: unchanged},
		{name: "another image", following: events{manifestEvent("arm64", func(e *event.Event) { e.PackageID = "sail" })}, want: unchanged},
		{name: "a second index", following: events{manifestEvent("arm64"), indexEvent()}, want: []string{"linux/arm64", "windows/386"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				spool := new(fakeSpool)
				r := started(t, Options{Spool: spool})
				synctest.Wait()

				r.Record(indexEvent())
				time.Sleep(tt.after)
				for _, e := range tt.following {
					r.Record(e)
				}
				time.Sleep(holdTime + time.Second)

				if got := spool.platformsOfIndexes(); !slices.Equal(got, tt.want) {
					t.Errorf("platforms of the recorded indexes: got %q, want %q", got, tt.want)
				}
			})
		})
	}
}

func TestFlushRecordsHeldIndexes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := new(fakeSpool)
		r := started(t, Options{Spool: spool})
		r.Record(indexEvent())
		r.Record(manifestEvent("arm64"))
		time.Sleep(time.Second)

		if got := r.Stats().Waiting; got != 1 {
			t.Errorf("%d events are waiting, want only the index", got)
		}
		require.NoError(t, r.Flush(t.Context()))
		if got := spool.platformsOfIndexes(); !slices.Equal(got, []string{"linux/arm64"}) {
			t.Errorf("got %q, want linux/arm64", got)
		}
	})
}

func TestIndexesAreRecordedAtOnceIfTheyCannotWait(t *testing.T) {
	for name, prepare := range map[string]func(*Recorder){
		"the node is leaving": func(r *Recorder) { r.Refuse() },
		"too many are held": func(r *Recorder) {
			for range maxHeld {
				r.Record(indexEvent())
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				spool := new(fakeSpool)
				r := started(t, Options{Spool: spool})
				prepare(r)

				r.Record(indexEvent())
				time.Sleep(time.Second)
				if got := spool.paths()["index"]; got != 1 {
					t.Errorf("%d indexes were recorded, want 1", got)
				}
			})
		})
	}
}
