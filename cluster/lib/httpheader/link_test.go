package httpheader

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestNextLink(t *testing.T) {
	for name, tt := range map[string]struct {
		lines, want string
		malformed   bool
	}{
		"no link":                   {},
		"only the previous page":    {lines: `</a>; rel="prev"`},
		"after another link":        {lines: `</a>; rel="prev", </b>; rel="next"`, want: "/b"},
		"in a second header":        {lines: "</a>; rel=prev\n</b>; rel=next", want: "/b"},
		"without a relation":        {lines: `</b>`, want: "/b"},
		"a comma in the target":     {lines: `</b?ids=1,2>; rel="next"`, want: "/b?ids=1,2"},
		"a comma in quotes":         {lines: `</b>; title="a, b"; rel="next"`, want: "/b"},
		"next in another parameter": {lines: `</a>; rel="preload"; imagesrcset="/_next/a.png", </b>; rel="next"`, want: "/b"},
		"an empty target":           {lines: `<>; rel="next"`, malformed: true},
		"a target without its <>":   {lines: `/b; rel="next"`, malformed: true},
	} {
		target, ok := NextLink(strings.Split(tt.lines, "\n"))
		assert.Equal(t, tt.want, target, "%s: target", name)
		assert.Equal(t, tt.malformed, !ok, "%s: malformed", name)
	}
}

func FuzzNextLink(f *testing.F) {
	for _, seed := range []string{`</a>; rel="prev", </b>; rel="next"`, `<a>;"\`, `<`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, line string) {
		if target, _ := NextLink([]string{line}); target != "" {
			assert.Contains(t, line, "<"+target+">")
		}
	})
}
