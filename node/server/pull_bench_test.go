package server

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/client"
	"github.com/tallygate/tallygate/routing/container"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table"
)

// pullCounter is a recorder that counts pulls.
type pullCounter struct {
	routing.Recorder
	pulls atomic.Int64
}

func (c *pullCounter) Record(e *event.Event) {
	if e.Countable {
		c.pulls.Add(1)
	}
}

// BenchmarkImagePull measures the request that counts as a pull, from a new connection to the event:
// a public manifest at a registry that requires anonymous tokens. With -covermode=count, the blocks
// that ran once for each pull show its way through the code.
func BenchmarkImagePull(b *testing.B) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/token":
			_, _ = io.WriteString(w, `{"token":"anonymous"}`)
		case r.Header.Get("Authorization") == "":
			w.Header().Set("Www-Authenticate", `Bearer realm="http://`+r.Host+`/token"`)
			w.WriteHeader(http.StatusUnauthorized)
		default:
			w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
			_, _ = io.WriteString(w, `{"schemaVersion":2}`)
		}
	}))
	defer registry.Close()

	store := catalog.NewStore()
	result, _ := store.Apply(&catalog.Command{
		Format: catalog.Format, ID: "c-1", Time: time.Now(), Actor: catalog.Actor{Kind: "local", Operator: true},
		Ops: []catalog.Op{
			{Organization: &catalog.Organization{ID: "org-1", Name: "acme"}},
			{Package: &catalog.Package{ID: "img-1", Owner: "acme", Name: "app", Type: catalog.Docker, Image: &catalog.Image{
				Registry: strings.TrimPrefix(registry.URL, "http://"), Repository: "acme/app", PlainHTTP: true,
			}}},
		},
	})
	rules, err := table.Build(store.View(), table.Options{BaseDomain: "gateway.test"})
	if err != nil || len(result.Errors) > 0 {
		b.Fatal(err, result.Errors)
	}
	origins := origin.New(origin.Options{AllowPrivate: true})
	defer origins.CloseIdle()
	var counter pullCounter
	gateway, err := routing.New(routing.Options{
		Table: func() *table.Table { return rules }, Recorder: &counter,
		Clients: client.New(), Origins: origins, Containers: container.New(container.Options{Origins: origins}),
	})
	if err != nil {
		b.Fatal(err)
	}

	s := start(b, Options{Handler: gateway, Quick: gateway.ServeQuick, ConnLimit: NewConnLimit(1000)})
	req, err := http.NewRequestWithContext(b.Context(), http.MethodGet, "http://"+s.Address()+"/v2/acme/app/manifests/1.0", nil)
	if err != nil {
		b.Fatal(err)
	}
	req.Host = "acme.docker.gateway.test"
	req.Header.Set("User-Agent", "containerd/2.4.0")
	transport := &http.Transport{DisableKeepAlives: true}
	for b.Loop() {
		resp, err := transport.RoundTrip(req)
		if err != nil {
			b.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		_ = resp.Body.Close()
	}
	if got := counter.pulls.Load(); got != int64(b.N) {
		b.Errorf("got %d pulls, want %d", got, b.N)
	}
}
