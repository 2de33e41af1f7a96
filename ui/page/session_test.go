package page

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestRedirectsAreLocal(t *testing.T) {
	for _, next := range []string{"https://evil.example/", "//evil.example", "///evil.example", `/\evil.example`, "javascript:alert(1)", "evil", "/\t/evil.example", "/%zz", ""} {
		if got := LocalPath(next); got != "/" {
			t.Errorf("%q leads to %q", next, got)
		}
	}
}

func FuzzRedirects(f *testing.F) {
	for _, s := range []string{"/", "/packages?q=x", "//evil", "/\\\\evil", "https:/evil", "/%2f/evil", "/..//evil"} {
		f.Add(s)
	}
	base, _ := url.Parse("https://here.example/sign-in")
	f.Fuzz(func(t *testing.T, next string) {
		got := LocalPath(next)
		to, err := base.Parse(got)
		require.NoError(t, err, "redirect for %q", next)
		require.Equal(t, base.Host, to.Host, "host that %q leads to", next)
		require.Equal(t, base.Scheme, to.Scheme, "scheme that %q leads to", next)
	})
}

func TestLinksToSendUseThePublicAddress(t *testing.T) {
	for want, opts := range map[string]Options{
		"http://gate.lan":               {},
		"https://gate.lan":              {Secure: true},
		"https://gate.example.org/gate": {Origin: "https://gate.example.org", Prefix: "/gate"},
	} {
		opts.Catalog = catalog.NewStore().View
		if got := New(opts, nil, nil).BaseURL(httptest.NewRequest(http.MethodGet, "http://gate.lan/", nil)); got != want {
			t.Errorf("base URL of links to send: got %s, want %s", got, want)
		}
	}
}

func TestLocalHostsNeedNoHTTPS(t *testing.T) {
	for host, want := range map[string]bool{"localhost": true, "gate.localhost": true, "127.0.0.2": true, "::1": true, "mylocalhost": false, "192.168.0.1": false} {
		if got := local(host); got != want {
			t.Errorf("%s: got %t, want %t", host, got, want)
		}
	}
}

func TestUnreadableOwnersAreNotChosen(t *testing.T) {
	if got := ChosenOwner(catalog.NewStore().View(), &catalog.User{Operator: true}, "\xff"); got != "" {
		t.Errorf("got %q, want all owners", got)
	}
}
