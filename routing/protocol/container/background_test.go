package container

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
)

func TestFailedLookupsDoNotMarkARegistryAsDown(t *testing.T) {
	failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer failing.Close()
	pkg := rule(catalog.Image{Registry: hostPort(failing), Repository: "acme/app", PlainHTTP: true}).Package
	g, registry := newGateway(t, host()), origin.At("http", hostPort(failing))

	const attempts = 10
	for range attempts {
		if _, err := g.NewLookups().Tags(t.Context(), pkg, func() {}); err == nil { // each has a new budget
			t.Fatal("the lookup succeeded")
		}
	}
	if !g.origins.Up(registry) {
		t.Error("the registry is down after failed lookups")
	}

	for range attempts {
		g.Tags(t.Context(), pkg)
	}
	if g.origins.Up(registry) {
		t.Error("the registry is up after as many other failed requests")
	}
}
