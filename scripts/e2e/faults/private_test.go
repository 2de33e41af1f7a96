package faults

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestPrivateOriginsAreRefused uses origins with private addresses, directly, after a change in
// DNS, or through redirects and token servers.
func TestPrivateOriginsAreRefused(t *testing.T) {
	resolver := startDNSServer(t)
	const public = "9.9.9.9" // assigned to this host, in the sandbox
	var mu sync.Mutex
	var requests []string
	privateOrigin := func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		requests = append(requests, r.Host+r.URL.Path)
		mu.Unlock()
		serveManifests(w, r)
	}
	for _, address := range []string{"169.254.169.254", "10.0.0.5"} {
		addAddress(t, address)
		serve(t, address+":8000", privateOrigin)
	}
	serve(t, "127.0.0.1:8000", privateOrigin)
	serve(t, "[::1]:8000", privateOrigin)
	addAddress(t, public)
	serve(t, public+":8000", func(w http.ResponseWriter, r *http.Request) {
		switch host, _, _ := strings.Cut(r.Host, ":"); {
		case host == "sends-on.example" && r.URL.Path != "/v2/":
			http.Redirect(w, r, "http://10.0.0.5:8000"+r.URL.Path, http.StatusTemporaryRedirect)
		case host == "tokens.example":
			w.Header().Set("WWW-Authenticate", `Bearer realm="http://169.254.169.254:8000/token",service="x"`)
			w.WriteHeader(http.StatusUnauthorized)
		default:
			serveManifests(w, r)
		}
	})
	for _, name := range []string{"rebound.example", "sends-on.example", "tokens.example"} {
		resolver.set(name, public)
	}
	resolver.set("inside.example", "10.0.0.5")

	n := harness.StartNode(t, "--allow-private-origins=false")
	n.Apply(catalog + `
  - owner: acme
    name: checked
    type: file
    domains: [get.acme.test]
    routes: [{incoming_path: "/checked/{version}", outgoing_url: "http://127.0.0.1:8000/{version}", failover_origins: ["http://169.254.169.254:8000/{version}", "http://inside.example:8000/{version}"]}]
`)
	pull := func(name, tag string) int {
		return n.Get("GET", "get.acme.test", "/v2/acme/"+name+"/manifests/"+tag).StatusCode
	}
	for i, host := range []string{
		"rebound.example", "sends-on.example", "tokens.example", "inside.example", "localhost", "127.0.0.1", "127.1", "2130706433", "0x7f000001",
		"0177.0.0.1", "[::1]", "[::ffff:127.0.0.1]", "[::ffff:a9fe:a9fe]", "169.254.169.254", "10.0.0.5", "0.0.0.0",
	} {
		image := fmt.Sprintf("packages: [{owner: acme, name: p%d, type: docker, domains: [get.acme.test], backend_registry: %q, repository_name: acme/app, public_name: acme/p%d, plain_http: true}]", i, host+":8000", i)
		index := fmt.Sprintf("packages: [{owner: acme, name: y%d, type: python, domains: [get.acme.test], repository_url: %q, plain_http: true}]", i, "http://"+host+":8000/simple/")
		if _, err := n.TryWithInput(index, "apply", "-f", "-"); err == nil {
			n.Get("GET", "get.acme.test", fmt.Sprintf("/simple/y%d/", i))
		}
		if _, err := n.TryWithInput(image, "apply", "-f", "-"); err != nil {
			t.Logf("%s is rejected in the catalog: %v", host, err)
			continue
		}
		got := pull(fmt.Sprintf("p%d", i), "1")
		if want := host == "rebound.example"; want != (got == http.StatusOK) {
			t.Errorf("%s: got status %d, want 200 for rebound.example and for no other host", host, got)
		}
	}
	// The name now resolves to a private address.
	for _, address := range []string{"127.0.0.1", "169.254.169.254", "10.0.0.5"} {
		resolver.set("rebound.example", address)
		if got := pull("p0", "of-"+address); got == http.StatusOK {
			t.Errorf("name changed to %s: the pull succeeded with status %d", address, got)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	if len(requests) > 0 {
		t.Errorf("the gateway sent requests to private addresses: %q", requests)
	}
}
