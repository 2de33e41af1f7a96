package repeat

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

func TestDebsOfOneInstallationAreOneDownload(t *testing.T) {
	for _, tt := range []struct{ name, requests, counted string }{
		{"a dependency", "lib_amd64 rocket_amd64 docs_all", "lib_amd64"},
		{"data for all architectures", "data_all rocket_arm64 lib_arm64", "rocket_arm64"},
		{"two machines in turn", "data_all rocket_amd64 data_all rocket_arm64", "rocket_amd64 rocket_arm64"},
		{"two machines at once", "data_all data_all rocket_amd64 rocket_amd64", "rocket_amd64 rocket_amd64"},
		{"a later command", "rocket_amd64 pause docs_all", "rocket_amd64 docs_all"},
	} {
		r, now := NewTracker(), time.Now()
		var stored []*event.Event
		for file := range strings.FieldsSeq(tt.requests) {
			name, arch, ok := strings.Cut(file, "_")
			if !ok {
				now = now.Add(Window)
				continue
			}

			e := &event.Event{ID: event.NewID(now), Time: now, Path: file, SourceID: [16]byte{1}, Countable: true}
			replaced := r.FoldPooled(e, "apt", name, arch == "all")
			for i := range stored {
				if replaced != nil && stored[i].UniqueID == replaced.UniqueID {
					stored[i] = replaced
				}
			}
			stored = append(stored, e)
		}

		var counted []string
		for _, e := range stored {
			if e.Countable {
				counted = append(counted, e.Path)
			}
		}
		if got := strings.Join(counted, " "); got != tt.counted {
			t.Errorf("%s: %q counts, want %q", tt.name, got, tt.counted)
		}
	}
}

func TestWheelThatIsFetchedTwiceIsOneDownload(t *testing.T) {
	for _, tt := range []struct {
		client, requests string
		want             int
	}{
		{"uv", "a.whl a.whl", 1},
		{"poetry", "a.tar.gz a.tar.gz b.whl", 2},
		{"uv", "a.whl.metadata a.whl a.whl.metadata a.whl", 2},
		{"pip", "a.whl a.whl", 2},
	} {
		r, got := NewTracker(), 0
		for file := range strings.FieldsSeq(tt.requests) {
			e := &event.Event{Type: event.BinaryDownload, Time: time.Now(), Path: "/simple/a/" + file, Client: tt.client, SourceID: [16]byte{1}, Countable: true}
			if strings.HasSuffix(file, ".metadata") {
				e.Type, e.Countable = event.IndexFetch, false
			}

			if r.FoldPythonFile(e, http.Header{}); e.Countable {
				got++
			}
		}
		if got != tt.want {
			t.Errorf("%s fetches %s: got %d downloads, want %d", tt.client, tt.requests, got, tt.want)
		}
	}
}

func TestOnlyRecentScriptsAreRemembered(t *testing.T) {
	runs, now := newScriptRuns(), time.Now()
	from := func(machine byte) *event.Event {
		return &event.Event{Time: now, EndpointID: [16]byte{1, machine}, Countable: true}
	}

	const last = maxScripts / maxScriptsOfMachine
	for machine := range byte(last + 1) {
		for range maxScriptsOfMachine + 1 {
			runs.addScript(from(machine))
		}
	}

	for machine, want := range map[byte]int{0: 0, 1: maxScriptsOfMachine, last: maxScriptsOfMachine, last + 1: 0} {
		if got := len(runs.addBuild(from(machine))); got != want {
			t.Errorf("the build of machine %d replaces %d scripts, want %d", machine, got, want)
		}
	}
}
