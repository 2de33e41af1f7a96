package history

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

func TestLines(t *testing.T) {
	long := "https://example.org/" + strings.Repeat("a", 200)
	for name, tt := range map[string]struct {
		create, change edit
		want           []string
	}{
		"one URL of many": {routes(100), mistype(7), []string{"- routes[/r7]: https://example.org/r7", "+ routes[/r7]: https://example.org/r7x"}},
		"a removed route": {routes(3), remove(1), []string{"- routes[/r1]: https://example.org/r1"}},
		"another order":   {routes(4), swap(1, 2), []string{"- order of routes: /r1, /r2", "+ order of routes: /r2, /r1"}},
		"a long value":    {routes(1), website(long), []string{"+ website: " + long}},
		"a withdrawal":    {routes(1), withdraw, []string{"+ withdrawn[1.2]: broken"}},
		"a registry": {
			image, func(p *catalog.Package) { p.Image.Registry = "quay.io" },
			[]string{"- backend_registry: ghcr.io", "+ backend_registry: quay.io"},
		},
		"an index": {
			python, func(p *catalog.Package) { p.Index.RepositoryURL = "https://example.org/simple/" },
			[]string{"- repository_url: https://pypi.org/simple/", "+ repository_url: https://example.org/simple/"},
		},
		"a first token":              {func(p *catalog.Package) { p.Type = catalog.Event }, events("a"), []string{}},
		"a change that is too large": {routes(1), func(p *catalog.Package) { p.Routes = nil; routes(1000)(p) }, []string{}},
	} {
		t.Run(name, func(t *testing.T) {
			lines, _ := Lines(newWorld(t, tt.create).change(tt.change))
			assert.Equal(t, tt.want, slicesx.Map(lines, func(l document.Line) string {
				return map[bool]string{true: "- ", false: "+ "}[l.Removed] + l.Field + ": " + l.Value
			}))
		})
	}
}

func TestLinesSayWhichFieldsTheyDescribe(t *testing.T) {
	_, described := Lines(&catalog.AuditEntry{
		Kind: catalog.KindPackage, Before: `{}`, After: `{"confirmed":[{"version":"1.2"}],"website":"https://a.example"}`,
	})
	assert.Equal(t, map[string]bool{"confirmed": false, "website": true}, described)
}
