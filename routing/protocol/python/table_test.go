package python

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

func TestServeHTTPWithCompiledTable(t *testing.T) {
	store := catalog.NewStore()
	result, _ := store.Apply(&catalog.Command{
		Format: catalog.Format, ID: "c1", Time: time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC),
		Actor: catalog.Actor{Kind: "local", Operator: true},
		Ops: []catalog.Op{
			{Organization: &catalog.Organization{ID: "o1", Name: "acme"}},
			{Package: &catalog.Package{ID: "p1", Owner: "acme", Name: "rocket-skates", Type: catalog.Python, Index: skatesProject()}},
		},
	})
	require.Empty(t, result.Errors, "errors of the catalog")
	rules, err := table.Build(store.View(), table.Options{BaseDomain: "gateway.example"})
	require.NoError(t, err)
	host := rules.Host("acme.gateway.gateway.example")
	if host == nil {
		t.Fatal("host acme.gateway.gateway.example not found")
	}
	h := skatesHandler(t)
	for path, want := range map[string]int{
		"/simple/":                           http.StatusOK,
		"/simple/rocket-skates/":             http.StatusOK,
		"/simple/Rocket_Skates/":             http.StatusMovedPermanently,
		"/simple/rocket-skates/" + wheelName: http.StatusFound,
		"/simple/other/":                     http.StatusNotFound,
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil), host, new(recorder).recordOf(nil))
		if w.Code != want {
			t.Errorf("%s: got status %d, want %d", path, w.Code, want)
		}
	}
}
