package importexport

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"
	"github.com/stretchr/testify/require"
)

func TestDocument(t *testing.T) {
	api := &huma.OpenAPI{OpenAPI: "3.1.0", Components: &huma.Components{
		Schemas:         huma.NewMapRegistry("#/components/schemas/", huma.DefaultSchemaNamer),
		SecuritySchemes: map[string]*huma.SecurityScheme{"token": {Type: "http", Scheme: "bearer"}},
	}}
	Document(api)
	var documented []string
	for path, item := range api.Paths {
		for method, op := range map[string]*huma.Operation{"GET": item.Get, "POST": item.Post} {
			if op != nil {
				documented = append(documented, method+" "+path)
			}
		}
	}
	served := New(Options{}).patterns
	slices.Sort(documented)
	slices.Sort(served)
	if got, want := strings.Join(documented, "\n"), strings.Join(served, "\n"); got != want {
		t.Errorf("documented:\n%s\nserved:\n%s", got, want)
	}
	text, err := json.Marshal(api)
	require.NoError(t, err)
	for _, want := range []string{"events_successfully_imported", "error_log_sample", "event_imports", "by-total", "application/vnd.apache.parquet"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the document doesn't contain %s", want)
		}
	}
}
