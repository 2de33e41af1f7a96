package template

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestInvalidOutgoingTemplates(t *testing.T) {
	for tmpl, want := range map[string]string{
		"":                          "not with a variable",
		"{v}":                       "not with a variable",
		"/{v}":                      "must start with http",
		"ftp://o.test/{v}":          "must start with http",
		"javascript:alert({v})":     "must start with http",
		"//o.test/{v}":              "must start with http",
		"https://o.test/{v:0}":      "length limit",
		"https://o.test/{v:10000}":  "length limit",
		"https://o.test/{v:1x}":     "length limit",
		"https://{v}/":              "host",
		"https://o.test{v}":         "part of the host",
		"https://o.test{+v}":        "part of the host",
		"https://o.test{.v}":        "part of the host",
		"https://o.test:{v}/":       "host",
		"https://o.{v}.test/":       "host",
		"https://":                  "host is missing",
		"https:///{v}":              "host is missing",
		"https://:80/{v}":           "host is missing",
		"https://me:secret@o.test/": "username and password",
		"https://me@o.test/":        "username and password",
		"https://ö.test/":           "xn--",
		`https://o.test\evil.test/`: "not a host",
		"https://o test/":           "not a host",
		"https://o.test/{w}":        "{w} is not a variable",
		"https://o.test/{w}/{x}":    "{w}, {x} are not variables",
		"https://o.test/a/../{v}":   `".." as a segment`,
		"https://o.test/%2E%2e/{v}": `".." as a segment`,
		"https://o.test/{v":         `without a "}"`,
		"https://o.test/100%":       "two hex digits",
	} {
		_, err := ParseOutgoing(tmpl, []string{"v"})
		assert.ErrorContains(t, err, want, "template %q", tmpl)
	}
}

func TestLocation(t *testing.T) {
	for _, tt := range []struct{ name, in, out, url, want string }{
		{"operator that starts the path", "/{v}", "https://o.test{/v}", "/1", "https://o.test/1"},
		{"operator that starts the query", "/{v}", "https://o.test{?v}", "/1?a=2", "https://o.test?v=1&a=2"},
		{"a port", "/{v}", "http://o.test:8080/{v}", "/1", "http://o.test:8080/1"},
		{"a prefix", "/{v}", "https://o.test/{v:2}/{v}", "/%C3%A9b3", "https://o.test/%C3%A9b/%C3%A9b3"},
		{"literals are encoded if necessary", "/{v}", "https://o.test/caf%C3%A9 é/{v}", "/1", "https://o.test/caf%C3%A9%20%C3%A9/1"},
		{"parameters with the same prefix", "/{v}", "https://o.test/?tag={v}", "/1?ta=2&tags=3&tag=4", "https://o.test/?tag=1&ta=2&tags=3"},
		{"empty outgoing query", "/{v}", "https://o.test/{v}?", "/1?a=2", "https://o.test/1?a=2"},
		{"question mark in the fragment", "/{v}", "https://o.test/#?{v}", "/1?a=2", "https://o.test/?a=2#?1"},
		{"a raw # in the query", "/{v}", "https://o.test/{v}", "/1?a=#b", "https://o.test/1?a=%23b"},
		{"many variables", "/{a}/{b}/{c}/{d}/{e}", "https://o.test/{e}/{d}/{c}/{b}/{a}", "/1/2/3/4/5", "https://o.test/5/4/3/2/1"},
		{"a value before a dot is no dot segment", "/{v}", "https://o.test/{v}.", "/a", "https://o.test/a."},
		{"three dots are a name", "/{v}", "https://o.test/{v}", "/...", "https://o.test/..."},
		{"the single dot of apt", "/{+v}", "https://o.test/deb/{+v}", "/./Packages", "https://o.test/deb/Packages"},
		{"dots in the query", "/{+v}", "https://o.test/{v}?p={+v}", "/a/../b", "https://o.test/a%2F..%2Fb?p=a/../b"},
		{"own parameters in other spellings", "/{v}", "https://o.test/?%61&b+c=1&", "/1?a=2&b%20c=3&d=4", "https://o.test/?%61&b+c=1&d=4"},
		{"a prefix keeps an escape whole", "/{+v}", "https://o.test/{+v:2}", "/a%2Fb", "https://o.test/a%2F"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := locate(t, tt.in, tt.out, tt.url)
			require.NoError(t, err, "%s to %s on %s", tt.in, tt.out, tt.url)
			assert.Equal(t, tt.want, got, "%s to %s on %s", tt.in, tt.out, tt.url)
		})
	}
}

func TestVariablesCannotAddDotSegments(t *testing.T) {
	for _, tt := range []struct{ in, out, url string }{
		{"/f{?v}", "https://o.test/acme/{v}/x", "/f?v=.."},
		{"/f{?v}", "https://o.test/acme/{+v}/x", "/f?v=%2E%2E/evil"},
		{"/f?p={+v}", "https://o.test/acme/{+v}", "/f?p=a/../../evil"},
		{"/f{?v}", "https://o.test/acme/.{v}/x", "/f?v=."},
		{"/f{?v}", "https://o.test/acme/{v}", "/f?v=."},
	} {
		if got, err := locate(t, tt.in, tt.out, tt.url); !errors.Is(err, ErrDotSegment) {
			t.Errorf("%s to %s on %s: got %q, %v; want ErrDotSegment", tt.in, tt.out, tt.url, got, err)
		}
	}
}

// Variable v has no value, like an optional group of a regular expression.
func TestVariablesCannotChangeTheHost(t *testing.T) {
	for _, tt := range []struct{ out, rest, want string }{
		{"https://o.test{/v}{+rest}", "/x", "https://o.test/x"},
		{"https://o.test{/v}{+rest}", "", "https://o.test"},
		{"https://o.test{/v}{?rest}", "a", "https://o.test?rest=a"},
		{"https://o.test{/v}{#rest}", "a", "https://o.test#a"},
		{"https://o.test{/v}{+rest}", "@evil.test/x", ""},
		{"https://o.test{/v}{+rest}", ".evil.test/x", ""},
		{"https://o.test{?v}{rest}", "a", ""},
		{"https://o.test{#v}{+rest}", "@evil.test/x", ""},
		{"https://o.test{/v}.evil.test/", "", ""},
	} {
		o, err := ParseOutgoing(tt.out, []string{"v", "rest"})
		require.NoError(t, err)
		var s Subject
		var c Captures
		path := "/" + tt.rest
		s.Reset(path, "")
		c.Reset(2)
		c.Set(&s, 1, 1, len(path))

		got, err := o.Append([]byte("before "), &s, &c)
		if tt.want == "" {
			assert.ErrorIs(t, err, ErrAuthority, "%s with %q", tt.out, tt.rest)
		} else {
			assert.NoError(t, err, "%s with %q", tt.out, tt.rest)
		}
		assert.Equal(t, "before "+tt.want, string(got), "%s with %q: buffer", tt.out, tt.rest)
	}
}

// locate matches url and returns its location.
func locate(t *testing.T, in, out, url string) (string, error) {
	t.Helper()
	i := mustIncoming(t, in)
	o, err := ParseOutgoing(out, i.Names())
	require.NoError(t, err)
	var s Subject
	var c Captures
	path, query, _ := strings.Cut(url, "?")
	require.True(t, s.Reset(path, query), "%s must be a valid request", url)
	require.True(t, i.Match(&s, &c), "%s must match %s", in, url)

	b, err := o.Append(nil, &s, &c)
	return string(b), err
}

func TestMatchesDoNotAllocate(t *testing.T) {
	in := mustIncoming(t, "/files/{version}/{platform}/rocket-skates-{platform}-{version}.tar.gz")
	out, err := ParseOutgoing("https://o.test/{version}/{platform}?x=1", in.Names())
	require.NoError(t, err)
	var s Subject
	var c Captures
	buf := make([]byte, 0, 256)
	if n := testing.AllocsPerRun(100, func() {
		s.Reset("/files/1.0.2/linux-x64/rocket-skates-linux-x64-1.0.2.tar.gz", "a=1&b=2")
		if !in.Match(&s, &c) {
			t.Fatal("no match")
		}
		if buf, err = out.Append(buf[:0], &s, &c); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("got %v allocations, want none", n)
	}
}

// TestHostileTemplatesTakeFewSteps uses templates for which naive backtracking takes exponential
// time.
func TestHostileTemplatesTakeFewSteps(t *testing.T) {
	long := strings.Repeat("-", 8000)
	for _, tmpl := range []string{
		"/{a}-{b}-{c}-{d}-{e}-{f}-{g}-{h}-x",
		"/{a}-{b}-{c}-{d}-{a}-{b}-{c}-{d}-x",
		"/{a}{b}{c}{d}{e}{f}x",
		"/{+a}-{+b}-{+c}-{+d}-{+e}-{+f}x",
		"/{+a}{+a}{+b}{+b}{+a}x",
	} {
		in := mustIncoming(t, tmpl)
		var s Subject
		var c Captures
		s.Reset("/"+long, "")
		m := matcher{t: in, c: &c, parts: in.path(), text: s.path, frozen: int(in.frozen), path: true, budget: maxSteps}
		c.Reset(in.Variables())
		if m.run() {
			t.Errorf("%s matches a path of dashes", tmpl)
		}
		if used := maxSteps - m.budget; used > 20*len(long) {
			t.Errorf("%s took %d steps for %d characters, want at most 20 per character", tmpl, used, len(long))
		}
	}
}
