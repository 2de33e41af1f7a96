package draft

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
)

func TestJudgeAsksNoPrivateAddressUnlessAllowed(t *testing.T) {
	var asked atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Store(true)
		w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
	}))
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
			pool := origin.New(origin.Options{AllowPrivate: allowed, HeaderTimeout: time.Minute})
			origins := &Origins{Images: container.New(container.Options{Origins: pool}), Gateway: routingtest.Previewer(t), Client: origin.NewClient(pool.Transport(), origin.Policy{})}
			patiently := func(_ context.Context, p *catalog.Package, sample string) ([]Finding, error) {
				return origins.Check(t.Context(), p, sample)
			}
			v := Judge(t.Context(), e, patiently)
			pool.CloseIdle()

			assert.Equal(t, allowed, asked.Load(), "%s (allowed: %t): whether the private address was asked", name, allowed)
			assert.Equal(t, allowed, v.Outcome == Works, "%s (allowed: %t): whether the request works: %+v", name, allowed, v)
		}
	}
}

// network has a status for the path or repository that is named like it, and other behavior for some words.
type network struct{}

func (network) RoundTrip(r *http.Request) (*http.Response, error) {
	name := r.URL.Path[1:]
	if err := map[string]error{"unresolved": origin.ErrUnresolved, "private": origin.ErrPrivateAddress, "slow": origin.ErrTimeout}[name]; err != nil {
		return nil, err
	}
	if name == "forged" {
		return nil, x509.UnknownAuthorityError{}
	}
	if name == "hangs" {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	status, _ := strconv.Atoi(name)
	if (name == "405" || name == "501") && r.Method == http.MethodGet && r.Header.Get("Range") == "bytes=0-0" {
		status = http.StatusPartialContent
	}
	return &http.Response{StatusCode: status, Header: http.Header{"Location": {name}}, Body: http.NoBody, Request: r}, nil
}

func (network) ServeHTTP(w http.ResponseWriter, r *http.Request, _ *table.Host, _ func(*table.Rule, func(*event.Event))) {
	status, _ := strconv.Atoi(strings.Split(r.URL.Path, "/")[2])
	w.Header().Set("Location", "https://storage.test/410")
	if w.WriteHeader(status); r.Method == http.MethodGet {
		fmt.Fprint(w, `{"tags": ["1", "2"], "errors": [{"message": "the registry is down"}]}`)
	}
}

func TestVerdicts(t *testing.T) {
	download := func(name string) table.Explanation {
		return table.Explanation{URL: "https://get.test/x", Package: file(), Location: "https://o.test/" + name}
	}
	pull := func(name, rest string, change ...func(*catalog.Image)) table.Explanation {
		p := &catalog.Package{Owner: "acme", Name: "app", Type: catalog.Docker, Image: &catalog.Image{Registry: "cr.test", Repository: name}}
		for _, change := range change {
			change(p.Image)
		}
		return table.Explanation{URL: "https://get.test/v2/" + name + rest, Package: p}
	}
	for want, e := range map[string]table.Explanation{
		"works o.test/200: o.test has just answered. File found.": download("200"),
		"works o.test/405": download("405"),
		"works o.test/501": download("501"),
		"unsure o.test/slow: The server didn’t respond":                              download("slow"),
		"fails cr.test/403:1: cr.test: The registry requires":                        pull("403", "/manifests/1"),
		"fails cr.test/404:1: cr.test: The registry has no image with this name and": pull("404", "/manifests/1"),
		"fails cr.test/404: cr.test: The registry has no image with this name.":      pull("404", "/tags/list"),
		"unsure cr.test/401: The registry requires": {URL: "https://get.test/v2/401/blobs/x", Collection: &catalog.Collection{
			Owner: "acme", Registry: "cr.test", AllowPrivatePulls: true,
		}},
		"fails o.test/404: o.test: The server has no file":                                      download("404"),
		"fails o.test/403: o.test: The server denies access":                                    download("403"),
		"unsure o.test/401: The server denies access":                                           download("401"),
		"fails o.test/500: o.test: The server responded with":                                   download("500"),
		"fails o.test/302: o.test: The server redirects too often":                              download("302"),
		"fails o.test/forged: o.test: The request failed: connect to o.test: x509: certificate": download("forged"),
		"unsure o.test/hangs: The server didn’t respond":                                        download("hangs"),
		"fails o.test/unresolved: o.test: The gateway can’t look":                               download("unresolved"),
		"unsure o.test/private: The server has a private":                                       download("private"),
		"unsure o.test/{: ": download("{"),
		"works : The gateway answers it without an origin.":                          {URL: "https://get.test/x", Package: file()},
		"unsure : The origin didn’t answer in time.":                                 {URL: "https://get.test/x", Package: file(), Unanswered: true},
		"fails : The route has no outgoing URL":                                      {URL: "https://get.test/1.2/linux.tgz", Package: file(), OnlyCounts: true},
		"unsure : The link has a query or a code":                                    {URL: "https://get.test/x", Package: file(), Location: "https://o.test/200?key=1", MayWorkOnce: true},
		"unsure o.test/404: o.test: The server has no file":                          {URL: "https://get.test/x", Package: file(), Location: "https://o.test/404", MayBePrivate: true},
		"fails : No route.":                                                          {Fails: true, Failure: "No route."},
		"unsure o.test/500: o.test: The server responded":                            {URL: "https://get.test/x", Package: file(), Location: "https://o.test/500", Status: 200}, // from the cache
		"works cr.test/200:1: cr.test has just answered. Image":                      pull("200", "/manifests/1"),
		"works cr.test/200@sha256:0":                                                 pull("200", "/manifests/sha256:0"),
		"works cr.test/200: cr.test has just answered. Image found, with the tag 2.": pull("200", "/tags/list"),
		"fails cr.test/307:1: cr.test: The server has no file":                       pull("307", "/manifests/1"),
		"fails cr.test/401:1: cr.test: The registry requires":                        pull("401", "/manifests/1"),
		"unsure cr.test/401:1: The registry requires":                                pull("401", "/manifests/1", func(i *catalog.Image) { i.AllowPrivatePulls = true }),
		"fails cr.test/429:1: cr.test: The registry’s rate limit":                    pull("429", "/manifests/1"),
		"fails cr.test/502:1: cr.test: The registry is down.":                        pull("502", "/manifests/1"),
	} {
		synctest.Test(t, func(t *testing.T) {
			origins, began := &Origins{Images: network{}, Gateway: routingtest.Previewer(t), Client: origin.NewClient(network{}, origin.Policy{})}, time.Now()
			v := Judge(t.Context(), e, origins.Check)

			got := fmt.Sprintf("%s %s: %s", v.Outcome, v.LeadsTo, v.Detail)
			assert.Regexp(t, "^"+regexp.QuoteMeta(want), got, "verdict")
			assert.LessOrEqual(t, time.Since(began), 5*time.Second, "time until the verdict %q", want)
		})
	}
	atMirror := func(context.Context, *catalog.Package, string) ([]Finding, error) {
		return []Finding{{Found: true}, {Origin: "copy.test"}}, nil
	}
	v := Judge(t.Context(), pull("200", "/manifests/1"), atMirror)
	assert.Equal(t, Unsure, v.Outcome, "Outcome")
	assert.Equal(t, "This pull fails at a mirror.", v.Title, "Title")
}

// index is a Python index that has the same files for every project.
type index []python.File

func (index) ServeHTTP(w http.ResponseWriter, _ *http.Request, _ *table.Host, _ table.RecordFunc) {
	w.WriteHeader(http.StatusOK)
}

func (i index) Files(context.Context, *catalog.Package) ([]python.File, error) { return i, nil }

func TestAPythonProjectWorksOnlyWithTheFilesThatAreAskedFor(t *testing.T) {
	p := &catalog.Package{Owner: "acme", Name: "rocket", Type: catalog.Python, Index: &catalog.PythonProject{Project: "rocket", RepositoryURL: "https://o.test/simple/"}}
	for _, tt := range []struct {
		files  index
		pinned string
		want   Outcome
	}{{index{{Version: "1.1.0"}}, "", Works}, {index{{Version: "1.1.0"}}, "1.1", Works}, {index{{Version: "1.1.0"}}, "1.4", Fails}, {nil, "", Fails}} {
		e := table.Explanation{URL: "https://get.test/simple/rocket/", Package: p, Status: http.StatusOK, Pinned: tt.pinned}
		v := Judge(t.Context(), e, (&Origins{Python: tt.files}).Check)
		assert.Equal(t, tt.want, v.Outcome, "%+v: %s", tt, v.Detail)
	}
}
