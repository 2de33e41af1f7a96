package container

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/httpheader"
)

func TestRewriteLinks(t *testing.T) {
	for _, tt := range []struct {
		name  string
		lines []string
		want  string
	}{
		{"path", []string{`</v2/acme/app/tags/list?last=a&n=2>; rel="next"`}, `</v2/rocket/tags/list?last=a&n=2>; rel="next"`},
		{"URL", []string{`<https://registry.example/v2/acme/app/tags/list?n=2>; rel="next"`}, `</v2/rocket/tags/list?n=2>; rel="next"`},
		{
			"URL of another host",
			[]string{`<http://inner.example:5000/v2/acme/app/tags/list?n=2>; rel=next`},
			`</v2/rocket/tags/list?n=2>; rel=next`,
		},
		{"only a query", []string{`<?last=b>; rel="next"`}, `</v2/rocket/tags/list?last=b>; rel="next"`},
		{"referrers", []string{`</v2/acme/app/referrers/sha256:00?page=2>; rel="next"`}, `</v2/rocket/referrers/sha256:00?page=2>; rel="next"`},
		{"escaped query is kept", []string{`</v2/acme/app/tags/list?last=a%2Fb%3D&n=2>; rel="next"`}, `</v2/rocket/tags/list?last=a%2Fb%3D&n=2>; rel="next"`},
		{
			"two links, with a comma in quotes",
			[]string{`</v2/acme/app/tags/list?a>; title="x, y"; rel="next", </v2/acme/app/tags/list?b>; rel="last"`},
			`</v2/rocket/tags/list?a>; title="x, y"; rel="next", </v2/rocket/tags/list?b>; rel="last"`,
		},
		{
			"two headers",
			[]string{`</v2/acme/app/tags/list?a>; rel="next"`, `</v2/acme/app/tags/list?b>`},
			`</v2/rocket/tags/list?a>; rel="next", </v2/rocket/tags/list?b>`,
		},
		{"another repository", []string{`</v2/acme/other/tags/list>; rel="next"`}, ""},
		{"repository with the same prefix", []string{`</v2/acme/app-two/tags/list>; rel="next"`}, ""},
		{"manifest of the repository", []string{`</v2/acme/app/manifests/1>; rel="next"`}, ""},
		{"path that leaves the repository", []string{`</v2/acme/app/referrers/../../../../x>; rel="next"`}, ""},
		{"unrelated page", []string{`<https://docs.example/>; rel="help"`}, ""},
		{"no brackets", []string{`/v2/acme/app/tags/list; rel="next"`}, ""},
		{"unclosed bracket", []string{`</v2/acme/app/tags/list`}, ""},
		{"malformed URL", []string{`<http://[::1/v2/acme/app/tags/list>; rel="next"`}, ""},
		{"space in the query", []string{`</v2/acme/app/tags/list?a b>`}, ""},
		{"too long", []string{`</v2/acme/app/tags/list?` + strings.Repeat("a", maxForwarded) + `>`}, ""},
		{"escaped quote", []string{`<?a>; title="\", <?b>"`}, `</v2/rocket/tags/list?a>; title="\", <?b>"`},
		{"none", nil, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			base, err := url.Parse("https://registry.example/v2/acme/app/tags/list")
			require.NoError(t, err)
			if got := rewriteLinks(tt.lines, base, "acme/app", "rocket"); got != tt.want {
				t.Errorf("got  %s\nwant %s", got, tt.want)
			}
		})
	}
}

// Links sent to clients lead only to lists of this repository on this host, and can't
// inject headers.
func FuzzRewriteLinks(f *testing.F) {
	for _, seed := range []string{
		`</v2/acme/app/tags/list?last=a&n=2>; rel="next"`, `<?a>;b="c,d", <x>`, `<//h/v2/acme/app/tags/list>`, `<`, `<>`, `<a>;"`,
		`</v2/acme/app/tags/list?%0d%0a>`, `</v2/acme/app/tags/list#f>`,
	} {
		f.Add(seed)
	}
	base, err := url.Parse("https://registry.example/v2/acme/app/tags/list")
	require.NoError(f, err)
	f.Fuzz(func(t *testing.T, line string) {
		if strings.ContainsAny(line, "\r\n\x00") {
			return // net/http rejects such a header
		}
		rest := rewriteLinks([]string{line}, base, "acme/app", "rocket")
		for rest != "" {
			target, _, next, ok := httpheader.CutLink(rest)
			if !ok {
				t.Fatalf("%q gives %q", line, rest)
			}
			u, err := url.Parse(target)
			require.NoError(t, err, "%q was rewritten to %q", line, target)
			require.Empty(t, u.Host, "Host after %q was rewritten to %q", line, target)
			require.Regexp(t, `^/v2/rocket/`, u.Path, "Path after %q was rewritten to %q", line, target)
			require.Empty(t, u.Fragment, "Fragment after %q was rewritten to %q", line, target)

			rest = next
		}
	})
}
