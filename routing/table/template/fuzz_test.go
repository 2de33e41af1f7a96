package template

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzMatch matches any URL with any template. The values found must expand to the URL. The fuzzer reports a
// search that takes too long as a hang.
func FuzzMatch(f *testing.F) {
	for _, s := range [][2]string{
		{"/f/{v}/app-{v}.zip", "/f/1.0/app-1.0.zip"},
		{"/{a}-{b}-{c}-{a}-{b}-x", "/------------------------"},
		{"/{+p}/{+q}{?r,s}", "/a/b%2Fc/%zz?s=1&r=+%20"},
		{"/{a,b}{;c}{.d}{/e}?k={f}&l", "/1,2;c=3.4/5?l&k=%FF"},
		{"/caf%C3%A9{v}%25%2F", "/café%%2525%2f"},
	} {
		f.Add(s[0], s[1])
	}
	f.Fuzz(func(t *testing.T, tmpl, u string) {
		in, err := ParseIncoming(tmpl)
		if err != nil || u == "" || u[0] != '/' {
			return
		}
		values, ok := matchURL(in, u)
		if !ok {
			return
		}
		again, err := in.Expand(values)
		require.NoError(t, err)

		// Clients don't send a raw "#", and {+v} may expand to one or to a "?".
		path, _, _ := strings.Cut(u, "?")
		if strings.Contains(path, "#") || strings.Contains(tmpl, "{+") {
			return
		}
		require.True(t, within(again, u), "%s: found %q in %s, but they expand to another URL, %s", tmpl, values, u, again)
	})
}

// FuzzOutgoing expands any template with any value. The location must have the template's scheme
// and host.
func FuzzOutgoing(f *testing.F) {
	f.Add("https://o.test/{+v}?a={v}#{v}", "/@evil.test", "x=1&y=%0d%0a")
	f.Add("https://o.test{/v}{?v}{#v}", "//evil.test/..", "v=1&v=2")
	f.Add("http://o.test:8080{?v:3}", "\\\r\n", "&&=&a")
	f.Add("https://o.test{+v}", ".evil.test", "")
	f.Add("https://o.test{/unset}{+v}", "@evil.test", "")
	f.Fuzz(func(t *testing.T, tmpl, value, query string) {
		out, err := ParseOutgoing(tmpl, []string{"v", "unset"})
		if err != nil {
			return
		}
		var s Subject
		var c Captures
		s.Reset("/", query)
		c.Reset(2)
		c.vars[0] = textCapture(value)
		b, err := out.Append(nil, &s, &c)
		if err != nil {
			return
		}
		for _, ch := range b {
			if ch <= ' ' || ch >= 0x7f {
				t.Fatalf("got location %q with invalid character %q", b, ch)
			}
		}
		u, err := url.Parse(string(b))
		if err != nil {
			t.Skip("the template has a literal that is invalid in URLs")
		}
		scheme, _, _ := strings.Cut(tmpl, ":")
		require.True(t, strings.EqualFold(u.Scheme, scheme), "%q with %q expands to %q: the scheme must stay", tmpl, value, b)
		require.Equal(t, out.Host(), u.Host, "%q with %q expands to %q: host", tmpl, value, b)
		require.Nil(t, u.User, "%q with %q expands to %q: user", tmpl, value, b)
	})
}
