package node

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExportsAndSQLHaveTheDocumentedFormats(t *testing.T) {
	t.Parallel()
	n := startTestNode(t)
	n.apply(othersCatalog)
	token := n.token("operator", `"read","export","sql"`)

	var document struct {
		Paths map[string]map[string]apiOperation
	}
	require.NoError(t, json.Unmarshal([]byte(n.must("GET", "/openapi.json", "")), &document))

	const period = "?start_date=2026-01-01&end_date=2026-01-02"
	for path, query := range map[string]string{
		"/v2/packages/{owner}/events":              period,
		"/v2/packages/{owner}/{id}/events":         period,
		"/v2/tracking-pixels/{owner}/events":       period,
		"/v2/companies/{owner}/{domain}/events":    period,
		"/v2/packages/{owner}/company-rollup":      period,
		"/v2/packages/{owner}/aggregates":          period,
		"/v3/insights/{owner}/aggregations/export": period,
		"/v1/audit/export":                         "?owner=acme",
		"/v1/sql":                                  "?query=select+1",
	} {
		op := document.Paths[path]["get"]
		format := op.Parameters[slices.IndexFunc(op.Parameters, func(p apiParameter) bool { return p.Name == "format" })]
		target := strings.NewReplacer("{owner}", "acme", "{id}", "rocket", "{domain}", "example.org").Replace(path) + query

		var got []string
		for _, name := range format.Schema.Enum {
			answer := n.request(token, "GET", target+"&format="+name.(string), "", "Prefer", "handling=strict").expect(t, http.StatusOK, "")
			mediaType, _, _ := strings.Cut(answer.Header.Get("Content-Type"), ";")
			got = append(got, mediaType)
		}

		slices.Sort(got)
		if want := slices.Sorted(maps.Keys(op.Responses["200"].Content)); !slices.Equal(got, want) {
			t.Errorf("%s answers with %q, but the document has %q", path, got, want)
		}
	}

	refused := n.request(token, "POST", "/v1/sql", `{"query":"drop table events"}`).Header.Get("Content-Type")
	if _, ok := document.Paths["/v1/sql"]["post"].Responses["default"].Content[refused]; !ok {
		t.Errorf("the document doesn't have %s for errors of SQL", refused)
	}
}

func TestEverySpellingOfADryRunStoresNothing(t *testing.T) {
	t.Parallel()
	n := startTestNode(t)
	n.apply(othersCatalog)
	token := n.token("operator", `"read","write"`)

	for query, isValid := range map[string]bool{"dry-run=true": true, "dryRun=True": true, "dry-run=yes": false, "dry-run": false, "dry_run=false&dryRun=true": false} {
		for path, body := range map[string]string{"/v1/apply": "organizations: [{name: tried}]", "/v2/packages/acme/rocket/import": `{"$version":"1.0"}`} {
			got := n.request(token, "POST", path+"?"+query, body, "Content-Type", "application/x-ndjson", "Prefer", "handling=strict")
			if (got.StatusCode == http.StatusOK) != isValid {
				t.Errorf("%s?%s: got %s, want success: %t", path, query, got, isValid)
			}
		}
	}

	n.request(token, "GET", "/v2/organizations/tried", "").expect(t, http.StatusNotFound, "")
	n.request(token, "GET", "/v2/imports/acme", "").expect(t, http.StatusOK, `"event_imports":[]`)
}
