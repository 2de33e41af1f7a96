package routing_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/releases"
)

func TestAConditionalRequestCountsIfTheCopyMustBeStale(t *testing.T) {
	uploaded := time.Date(2026, 1, 28, 9, 50, 0, 0, time.UTC)
	earlier := uploaded.Add(-time.Second)
	stale := earlier.Format(http.TimeFormat)

	files := []releases.File{{Name: "rocket.tgz"}}
	p := catalog.Package{Routes: []catalog.Route{
		{IncomingPath: "/dl/{version}/{file}", OutgoingURL: new(testProject + "/releases/download/v{version}/{file}")},
		{IncomingPath: "/newest", OutgoingURL: new(testProject + "/releases/latest/download/rocket.tgz")},
		{IncomingPath: "/cdn/{version}/{file}", OutgoingURL: new("https://origin.example/{version}/{file}")},
	}}
	g := gatewayWithReleases(t, p, &releases.List{Marked: "v1.3.0", Releases: []releases.Release{
		{Tag: "v1.3.0", Files: files, FirstUpload: uploaded, Published: uploaded.Add(time.Hour)},
		{Tag: "v1.2.0", Files: files, Published: uploaded},
	}})

	for _, tt := range []struct{ name, method, path, date, want string }{
		{name: "an older copy", path: "/dl/1.3.0/rocket.tgz", date: stale},
		{name: "a numeric zone", path: "/dl/1.3.0/rocket.tgz", date: earlier.Format(time.RFC1123Z)},
		{name: "the host's latest link", path: "/newest", date: stale},
		{name: "the date of the upload", path: "/dl/1.3.0/rocket.tgz", date: uploaded.Format(http.TimeFormat), want: event.Conditional},
		{name: "no date", path: "/dl/1.3.0/rocket.tgz", date: "yesterday", want: event.Conditional},
		{name: "an unknown upload", path: "/dl/1.2.0/rocket.tgz", date: stale, want: event.Conditional},
		{name: "an unknown release", path: "/dl/1.4.0/rocket.tgz", date: stale, want: event.Conditional},
		{name: "another origin", path: "/cdn/1.3.0/rocket.tgz", date: stale, want: event.Conditional},
		{name: "a checksum", path: "/dl/1.3.0/rocket.tgz.sha256", date: stale, want: event.Companion},
		{name: "HEAD", method: http.MethodHead, path: "/dl/1.3.0/rocket.tgz", date: stale, want: event.Head},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g.ask(t, tt.method, tt.path, "User-Agent: ansible-httpget", "If-Modified-Since: "+tt.date)
			assert.Equal(t, tt.want, g.recorder.take()[0].Uncounted)
		})
	}
}
