package container

import (
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table"
)

// These tests use a table that was compiled from a catalog.

// packageOp returns the operation that adds an image package.
func packageOp(id string, image catalog.Image) catalog.Op {
	return catalog.Op{Package: &catalog.Package{ID: id, Owner: "acme", Name: id, Type: catalog.Docker, Image: &image}}
}

func TestServeHTTPWithCompiledTable(t *testing.T) {
	b := newBackend(t, withTokens)
	img := image(t)
	b.pushDirect(t, "acme/rocket-skates:1", img)
	b.pushDirect(t, "acme/tools/saw:1", img)
	c := newTestCatalog(t, "acme")
	c.apply(t,
		packageOp("skates", catalog.Image{Name: "rocket", Registry: b.host(), Repository: "acme/rocket-skates", PlainHTTP: true}),
		catalog.Op{Collection: &catalog.Collection{ID: "tools", Owner: "acme", Pattern: "acme/tools/*", Registry: b.host(), PlainHTTP: true}},
	)
	host := c.host(t, "acme.docker.gw.example")
	pool := origin.New(origin.Options{AllowPrivate: true})
	defer pool.CloseIdle()
	handler := New(Options{Origins: pool})
	var events []event.Event
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler.ServeHTTP(w, r, host, func(_ *table.Rule, fill func(*event.Event)) {
			var e event.Event
			fill(&e)
			events = append(events, e)
		})
	}))
	defer server.Close()
	g := &gateway{Server: server}
	for _, tt := range []struct {
		repository string
		status     int
	}{
		{"rocket", 200}, {"acme/tools/saw", 200}, {"acme/rocket-skates", 404}, {"acme/tools", 404}, {"acme/tools/hammer", 404},
	} {
		resp := g.do(t, http.MethodGet, "/v2/"+tt.repository+"/manifests/1")
		if body := text(t, resp); resp.StatusCode != tt.status {
			t.Errorf("%s: got %s, want %d: %s", tt.repository, resp.Status, tt.status, body)
		}
	}
	require.Len(t, events, 2, "events")
	assert.Equal(t, digest(t, img), events[0].Digest, "digest in the first event")
	assert.Equal(t, "acme/tools/saw", events[1].Package, "package in the second event")
}

func TestSkopeoCopiesThroughTheGateway(t *testing.T) {
	if testing.Short() {
		t.Skip("runs in make e2e-full: needs a container client")
	}
	skopeo, err := exec.LookPath("skopeo")
	if err != nil {
		t.Skip("skopeo is not installed (apt-get install skopeo)")
	}
	auth := newTokenServer(t, "acme/app")
	withToken := startRegistry(t, auth, "")
	open := startRegistry(t, nil, "")
	idx := index(t)
	withToken.push(t, "acme/app:1.0", idx)
	open.push(t, "acme/app:1.0", idx)
	g := newGateway(t, host(
		catalog.Image{Registry: withToken.host, Repository: "acme/app", PlainHTTP: true},
		catalog.Image{Name: "renamed", Registry: withToken.host, Repository: "acme/app", PlainHTTP: true},
		catalog.Image{Name: "open", Registry: open.host, Repository: "acme/app", PlainHTTP: true},
	))
	for _, reference := range []string{"acme/app:1.0", "renamed:1.0", "renamed@" + digest(t, idx), "open:1.0"} {
		for _, command := range [][]string{{"--override-os=linux", "--override-arch=arm64", "copy"}, {"copy", "--all"}} {
			args := append(command, "--src-tls-verify=false", "docker://"+g.host()+"/"+reference, "dir:"+t.TempDir())
			if out, err := exec.CommandContext(t.Context(), skopeo, args...).CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", reference, err, out)
			}
			counted := countable(g.takeEvents())
			require.NotEmpty(t, counted, "%s: countable events", reference)
			assert.True(t, strings.HasSuffix(reference, counted[0].Reference), "%s: the first event has another reference, %q", reference, counted[0].Reference)
			if reference != "open:1.0" {
				assert.Equal(t, "1.0", counted[0].Version, "%s: version in the first event", reference)
			}

			for _, e := range counted[1:] {
				assert.NotEmpty(t, e.Digest, "%s: digest in the child's event %+v", reference, e)
				assert.Equal(t, e.Digest, filepath.Base(e.Reference), "%s: a child's reference must be its digest", reference)
			}
		}
	}
	if n := auth.anonymous.Load(); n != 1 {
		t.Errorf("got %d anonymous tokens, want 1", n)
	}
}
