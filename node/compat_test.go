package node

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/internal/compat"
)

func TestNodeInterfacesAreCompatible(t *testing.T) {
	t.Parallel()
	n := startTestNode(t)
	var lines []string
	for _, view := range n.analytics.SQL().Schema() {
		for _, column := range view.Columns {
			lines = append(lines, fmt.Sprintf("column %s.%s %s", view.Name, column.Name, column.Type))
		}
	}
	lines = append(lines, metrics(t, n.registry)...)
	lines = append(lines, literals(t)...)
	lines = append(lines, apiOperations(t, n)...)
	compat.Keep(t, lines)
}

// metrics returns the names of all metrics and their labels. /metrics can't be used, because it doesn't
// contain metrics without a value.
func metrics(t *testing.T, registry *prometheus.Registry) (lines []string) {
	t.Helper()
	parts := regexp.MustCompile(`fqName: "([^"]+)".*variableLabels: \{([^}]*)\}`)
	for _, d := range descriptionsOf(registry) {
		m := parts.FindStringSubmatch(d)
		if m == nil {
			t.Fatalf("cannot parse the description %s", d)
		}
		if !strings.HasPrefix(m[1], "tallygate_") {
			continue // of Go and the process
		}
		lines = append(lines, "metric "+m[1])
		for label := range strings.SplitSeq(m[2], ",") {
			if label != "" {
				lines = append(lines, "label "+m[1]+" "+label)
			}
		}
	}
	return lines
}

// descriptionsOf returns the descriptions of all registered metrics as text.
func descriptionsOf(registry *prometheus.Registry) (texts []string) {
	descriptions := make(chan *prometheus.Desc)
	go func() {
		defer close(descriptions)
		registry.Describe(descriptions)
	}()
	for d := range descriptions {
		texts = append(texts, d.String())
	}
	return texts
}

// literals returns routes and environment variables without a flag. It reads them from the source, because
// they can't be listed at run time. For pages, it only returns addresses that can be bookmarked, not forms
// and panels.
func literals(t *testing.T) (lines []string) {
	t.Helper()
	pattern := regexp.MustCompile(`(?i:handle\w*)\((?:a, )?"([A-Z]+ /[^"]*)"|Getenv\("(TALLYGATE_[A-Z_]+)"\)`)
	for _, folder := range []string{".", "../ui", "../routing"} {
		err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for _, m := range pattern.FindAllStringSubmatch(string(source), -1) {
				switch {
				case m[2] != "":
					lines = append(lines, "environment "+m[2])
				case folder != "../ui", strings.HasPrefix(m[1], "GET ") && !strings.Contains(m[1], "/panel/"):
					lines = append(lines, "route "+m[1])
				}
			}
			return err
		})
		require.NoError(t, err)
	}
	return lines
}

// apiOperations lists the operations of the API with their parameters and fields.
func apiOperations(t *testing.T, n *testNode) (lines []string) {
	t.Helper()
	text := n.must("GET", "/openapi.json", "")
	type bodies map[string]struct{ Schema schema }
	var api struct {
		Paths map[string]map[string]struct {
			Parameters  []struct{ Name, In string }
			RequestBody struct{ Content bodies }
			Responses   map[string]struct{ Content bodies }
		}
		Components struct{ Schemas map[string]schema }
	}
	require.NoError(t, json.Unmarshal([]byte(text), &api))
	for path, methods := range api.Paths {
		for method, o := range methods {
			operation := strings.ToUpper(method) + " " + path
			lines = append(lines, "operation "+operation)
			for _, p := range o.Parameters {
				lines = append(lines, "parameter "+operation+" "+p.In+" "+p.Name)
			}
			for _, c := range o.RequestBody.Content {
				lines = c.Schema.fields(lines, "request "+operation+" ", api.Components.Schemas)
			}
			for status, r := range o.Responses {
				for _, c := range r.Content {
					if status < "300" {
						lines = c.Schema.fields(lines, "response "+operation+" ", api.Components.Schemas)
					}
				}
			}
		}
	}
	return lines
}

type schema struct {
	Ref                 string `json:"$ref"`
	Properties          map[string]schema
	Items               *schema
	AllOf, AnyOf, OneOf []schema
}

// fields adds a line for each field of the schema. References are followed, because the
// names of schemas are not part of the API; a reference to itself ends there.
func (s schema) fields(lines []string, at string, named map[string]schema) []string {
	if name := strings.TrimPrefix(s.Ref, "#/components/schemas/"); name != "" {
		rest := maps.Clone(named)
		delete(rest, name)
		return named[name].fields(lines, at, rest)
	}
	for name, p := range s.Properties {
		field := at + "." + name
		lines = p.fields(append(lines, field), field, named)
	}
	if s.Items != nil {
		lines = s.Items.fields(lines, at+"[]", named)
	}
	for _, part := range slices.Concat(s.AllOf, s.AnyOf, s.OneOf) {
		lines = part.fields(lines, at, named)
	}
	return lines
}
