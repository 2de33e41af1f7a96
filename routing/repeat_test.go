package routing_test

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
)

// oneAddress gives pseudonyms as if all clients had the same address.
type oneAddress struct{}

func (oneAddress) Enrich(e *event.Event, _ routing.Source) {
	sum := sha256.Sum256([]byte(e.UserAgent))
	e.EndpointID, e.SourceID = [16]byte{1}, [16]byte(sum[:])
}

// oneMachine returns an option for real clients at one address, whose clock a test moves.
func oneMachine(now *time.Time) func(*routing.Options) {
	return func(o *routing.Options) {
		o.Enricher, o.Clients, o.Now = oneAddress{}, useragent.New(), func() time.Time { return *now }
	}
}

func TestOneInstallationIsOneDownload(t *testing.T) {
	rules := withRoutes(t, catalog.Route{IncomingPath: "/{file}", OutgoingURL: new("https://origin.example/{file}")})
	now := time.Now()
	g := newTestGateway(t, rules, oneMachine(&now))
	for _, tt := range []struct {
		name    string
		after   time.Duration
		method  string // empty for GET
		headers []string
		counts  bool
	}{
		{name: "npm reads the archive", counts: true, headers: []string{"User-Agent: npm/11.0 node/v20"}},
		{name: "npm unpacks it", after: 59 * time.Second, headers: []string{"User-Agent: npm/11.0 node/v20"}},
		{name: "another installation", after: time.Minute, counts: true, headers: []string{"User-Agent: npm/11.0 node/v20"}},
		{
			name:    "Homebrew asks where the file is",
			method:  "HEAD",
			after:   time.Hour,
			counts:  true,
			headers: []string{"User-Agent: Homebrew/4.4 (Macintosh; arm64 Mac OS X 15) curl/8.7"},
		},
		{
			name:    "Homebrew downloads it here",
			after:   time.Second,
			headers: []string{"User-Agent: Homebrew/4.4 (Macintosh; arm64 Mac OS X 15) curl/8.7"},
		},
		{name: "curl", counts: true, headers: []string{"User-Agent: curl/8.5"}},
		{name: "curl again", counts: true, headers: []string{"User-Agent: curl/8.5"}},
		{
			name:    "changed parts",
			after:   3 * time.Hour,
			counts:  true,
			headers: []string{"User-Agent: rocket/1.1", "Range: bytes=100-200, 500-600"},
		},
		{
			name:    "more changed parts",
			after:   59 * time.Minute,
			headers: []string{"User-Agent: rocket/1.1", "Range: bytes=900-1000, 1200-1300"},
		},
		{
			name:    "the next update",
			after:   time.Hour,
			counts:  true,
			headers: []string{"User-Agent: rocket/1.1", "Range: bytes=100-200, 500-600"},
		},
		{name: "the rest of a download", after: 3 * time.Hour, headers: []string{"User-Agent: rocket/1.1", "Range: bytes=100-"}},
	} {
		now = now.Add(tt.after)
		g.ask(t, tt.method, "/rocket-1.2.0.tgz", tt.headers...)
		if e := g.recorder.take()[0]; e.Countable != tt.counts {
			t.Errorf("%s: got countable %v, uncounted %q; want %v", tt.name, e.Countable, e.Uncounted, tt.counts)
		}
	}
}

func TestOneUpdateIsOneDownload(t *testing.T) {
	rules := withRoutes(t, catalog.Route{IncomingPath: "/{file}", OutgoingURL: new("https://origin.example/{file}")})
	for files, want := range map[string]string{
		"Rocket-1.1.0-delta.nupkg Rocket-1.2.0-delta.nupkg Rocket-1.10.0-delta.nupkg":     "1.10.0",
		"Rocket-1.1.0-delta.nupkg Rocket-1.2.0-delta.nupkg Rocket-1.2.0-full.nupkg":       "1.2.0",
		"Rocket1.2-1.1.delta Rocket-1.2.dmg":                                              "1.2",
		"Rocket1.2-1.1.delta Rocket1.2-1.1.delta":                                         "1.2 1.2", // two machines
		"Rocket1.2-1.1.delta Rocket-1.2.dmg Rocket-1.2.dmg":                               "1.2 1.2",
		"Rocket1.2-1.1.delta  Rocket-1.2.dmg":                                             "1.2 1.2", // the second space is a pause
		"Rocket1.2-1.1.delta Skates-1.2.dmg":                                              "1.2 1.2",
		"Rocket1.2-1.1.delta Rocket-1.1.dmg":                                              "1.1 1.2",
		"Rocket1.2-1.1.delta Rocket-1.2.dmg.sig Skates-1.2.dmg":                           "1.2 1.2",
		"delta-0.16.5-x86_64-apple-darwin.tar.gz delta-0.18.0-x86_64-apple-darwin.tar.gz": "0.16.5 0.18.0", // a program of this name
	} {
		now := time.Now()
		g := newTestGateway(t, rules, oneMachine(&now))
		for file := range strings.SplitSeq(files, " ") {
			now = now.Add(9 * time.Minute)
			if file != "" {
				g.get(t, "/"+file, "User-Agent: Rocket/1.0 Sparkle/2.6.4")
			}
		}

		kept := map[string]*event.Event{} // as the store does
		for _, e := range g.recorder.take() {
			kept[cmp.Or(e.UniqueID, event.FormatID(e.ID))] = e
		}

		var got []string
		for _, e := range kept {
			if e.Countable {
				got = append(got, e.Version)
			}
		}
		slices.Sort(got)
		assert.Equal(t, want, strings.Join(got, " "), "%s: counted versions", files)
		assert.Len(t, kept, len(strings.Fields(files)), "%s: kept events", files)
	}
}

func TestUpdatesOfOthersAreNotFolded(t *testing.T) {
	const delta, full, agent = "/Rocket1.2-1.1.delta", "/Rocket-1.2.dmg", "User-Agent: Rocket/1.0 Sparkle/2.6.4"
	now := time.Now()
	for name, tt := range map[string]struct {
		second []string // the headers of the second request
		events int
		option func(*routing.Options)
	}{
		"the same client": {second: []string{"Host: go.acme.com", agent}, events: 3, option: oneMachine(&now)},
		"another client":  {second: []string{"Host: go.acme.com", agent + "1"}, events: 2, option: oneMachine(&now)},
		"another package": {second: []string{"Host: dl.acme.com", agent}, events: 2, option: oneMachine(&now)},
		"no pseudonyms":   {second: []string{"Host: go.acme.com", agent}, events: 2, option: func(*routing.Options) {}},
	} {
		g := newTestGateway(t, tt.option)
		g.get(t, delta+"?from=app", agent)
		send(t, g, "GET", full+"?from=site", "", tt.second...)

		events := g.recorder.take()
		if len(events) != tt.events {
			t.Fatalf("%s: got %s, want %d events", name, describeAll(events), tt.events)
		}
		if tt.events < 3 {
			continue
		}

		first, again := events[0], events[1]
		assert.NotEqual(t, first.ID, again.ID, "%s: ID of the replacement", name)
		assert.Equal(t, event.Range, again.Uncounted, "%s: reason for not counting the replacement", name)
		assert.Equal(t, first.Variables, again.Variables, "%s: variables of the replacement", name)
	}
}
