package table

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzRequest matches requests on a host with rules of every kind. Locations must be valid in
// a header and have the origin's host.
func FuzzRequest(f *testing.F) {
	tab := mustBuild(f, newFakeSource().add(file("p", routes(
		route("/f/{v}/app-{v}.zip", "https://o.test/{v}.zip"),
		route("/f/{+p}/{x}{?q}", "https://o.test/{+p}/{x}?q={q}"),
		route("/{a}-{b},{c}{;d}{/e}?k={k}&l=1", "https://o.test{/a,b}{?c,d}{&e,k}#{a}"),
		regexpRoute("^/re/(?<a>.*?)(?:/(?<b>.+))?$", "https://o.test/{a}{/b}{?b}"),
		catchAll("/all/*", "https://o.test/*"),
		catchAll("/own/*", "https://o.test/x?k=1"),
	))))
	for _, s := range [][2]string{
		{"/f/1/app-1.zip", "a=1"},
		{"/f/a/b%2Fc", "q=%26+&&=&x"},
		{"/1-2,3;d=4/5", "l=1&k=é"},
		{"/re/a/b", ""},
		{"/all/%zz/\r\n", "\x00"},
		{"/own/..", "k=2&z=#"},
		{"", ""},
		{"/%", "%"},
	} {
		f.Add(s[0], s[1])
	}
	h := tab.Host(ownerHost)
	f.Fuzz(func(t *testing.T, path, query string) {
		m := new(Match)
		if !h.Match(path, query, m) {
			return
		}
		location, host, err := m.Location(0)
		if err != nil {
			return
		}
		if strings.ContainsFunc(location, func(r rune) bool { return r <= ' ' || r >= 0x7f }) {
			t.Fatalf("location %q is not valid in a header", location)
		}
		require.Equal(t, "o.test", host, "reported host of %q", location)
		require.Regexp(t, `^https://o\.test`, location, "location")

		if u, err := url.Parse(location); err == nil {
			require.Equal(t, "o.test", u.Host, "host of %q", location)
			require.Equal(t, "https", u.Scheme, "scheme of %q", location)
			require.Nil(t, u.User, "user of %q", location)
		}
	})
}
