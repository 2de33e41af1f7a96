package life

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const (
	repository   = "team/app"
	buildServers = "2001:db8:b::/48"
	emailDomain  = "post.test"
	emailAddress = "kim.at." + emailDomain // nodes store no real address
)

var versions = []string{"1.0", "2.0", "6.6"}

// startOrigin returns the address of a server with an image for each version, and with every file. Nodes
// record an event if a file is missing.
func startOrigin(t *testing.T) string {
	origin := http.NewServeMux()
	origin.Handle("/v2/", registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	origin.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "a file") })
	server := httptest.NewServer(origin)
	t.Cleanup(server.Close)

	address := server.Listener.Addr().String()
	for _, version := range versions {
		ref, err := name.ParseReference(address+"/"+repository+":"+version, name.Insecure)
		require.NoError(t, err)
		require.NoError(t, remote.Write(ref, harness.NewImage(t, harness.OCIFormat, "amd64")))
	}
	return address
}

func (w *world) download() bool {
	return w.visit(filePackage, func(e event, address string) {
		method := http.MethodGet
		if w.oneIn(5) {
			method, e.noCount = http.MethodHead, true
		}
		w.request(method, e, address)
	})
}

// pull requests manifests. Some clients ask twice, perhaps at two nodes, which is one pull.
func (w *world) pull() bool {
	return w.visit(imagePackage, func(e event, address string) {
		e.email = false
		w.request(http.MethodGet, e, address)

		if w.oneIn(2) {
			e.number, e.noCount = w.number(), true
			w.request(http.MethodGet, e, address)
		}
	})
}

func (w *world) telemetry() bool {
	return w.visit(eventPackage, func(e event, address string) { w.request(http.MethodPost, e, address) })
}

// visit has several clients use a package of a kind.
func (w *world) visit(kind string, client func(e event, address string)) bool {
	p, ok := pick(w, w.model.present(kind))
	if !ok {
		return false
	}

	clients := w.between(3, 9)
	w.note("%d clients use %s", clients, p)
	for range clients {
		e := event{number: w.number(), pkg: p.number, version: oneOf(w, versions...), email: w.oneIn(2)}
		address := e.address()
		if w.oneIn(3) {
			address, e.blocked = fmt.Sprintf("2001:db8:b:%x::1", e.number), w.model.blocksBuildServers(p)
		}
		client(e, address)
	}
	return true
}

// request sends the request of an event to any node.
func (w *world) request(method string, e event, address string) {
	p, n := w.model.packages[e.pkg], w.anyNode()
	path := p.path(e.version)
	if e.email {
		path += "?email=" + emailAddress
	}

	resp := n.Get(method, p.domain(), path, "User-Agent", p.userAgent(), "X-Forwarded-For", address)
	if resp.StatusCode >= http.StatusBadRequest {
		w.t.Fatalf("%s %s%s at %s: %s", method, p.domain(), path, n.name, resp.Status)
	}
	w.model.store(e)
}

// address returns an address that no other client has.
func (e event) address() string { return fmt.Sprintf("2001:db8:a:%x::1", e.number) }

func (p pkg) domain() string { return fmt.Sprintf("get%d.life.test", p.number) }

func (p pkg) path(version string) string {
	switch p.kind {
	case imagePackage:
		return "/v2/" + repository + "/manifests/" + version
	case eventPackage:
		return "/started/" + version
	}
	return "/files/" + version + "/app.tgz"
}

func (p pkg) userAgent() string {
	if p.kind == imagePackage {
		return "containerd/v2.1.0"
	}
	return "curl/8.9.1"
}
