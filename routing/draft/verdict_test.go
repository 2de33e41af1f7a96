package draft

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/container"

	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table"
)

func TestJudgeAsksNoPrivateAddressUnlessAllowed(t *testing.T) {
	var asked atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Store(true) }))
	defer server.Close()
	at := strings.TrimPrefix(server.URL, "http://")
	image := &catalog.Package{ID: "i", Owner: "acme", Name: "app", Type: catalog.Docker, Image: &catalog.Image{Registry: at, Repository: "acme/app", PlainHTTP: true}}
	image.Withdrawn = []catalog.Withdrawal{{Version: "0.9", Reason: "broken"}}
	image.Advisories = []catalog.Advisory{{ID: "GHSA-1", Affected: "< 0.9"}}
	const pull = "https://get.example/v2/acme/app/manifests/1"
	for name, e := range map[string]table.Explanation{
		"file":       {URL: "https://get.example/a", Package: file(), Location: server.URL + "/a%20b+c?v=1"},
		"image":      {URL: pull, Package: image},
		"odd URL":    {URL: "https://get.example/a", Package: file(), Location: server.URL + "/日本/%7Bx%7D/a:b@c,d?v=1&w=%2F#top"},
		"collection": {URL: pull, Collection: &catalog.Collection{Owner: "acme", Registry: at, PlainHTTP: true}},
	} {
		for _, allowed := range []bool{false, true} {
			asked.Store(false)
			pool := origin.New(origin.Options{AllowPrivate: allowed})
			origins := &Origins{Images: container.New(container.Options{Origins: pool}), Transport: pool.Transport()}
			v := Judge(t.Context(), e, origins.Check, func(*catalog.Package, string) *catalog.Withdrawal { return nil })
			pool.CloseIdle()
			if asked.Load() != allowed || (v.Outcome == Works) != allowed {
				t.Errorf("%s, allowed: %t: got %+v, asked: %t", name, allowed, v, asked.Load())
			}
		}
	}
}
