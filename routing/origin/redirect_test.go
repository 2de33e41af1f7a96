package origin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// redirectTo returns a redirect to location in response to a request for requested.
func redirectTo(t testing.TB, requested, location string) *http.Response {
	t.Helper()
	u, err := url.Parse(requested)
	require.NoError(t, err)
	req := &http.Request{Method: http.MethodGet, URL: u, Header: http.Header{
		"Authorization": {"Bearer secret"}, "Cookie": {"a=b"}, "Proxy-Authorization": {"Basic secret"}, "Accept": {"text/html"},
	}}
	resp := &http.Response{StatusCode: http.StatusFound, Header: http.Header{}, Request: req}
	if location != "" {
		resp.Header.Set("Location", location)
	}
	return resp
}

func TestLocation(t *testing.T) {
	for _, tt := range []struct{ name, location, want string }{
		{"signed", "https://cdn.example/blob?X-Sig=a%2Fb+c==&x=%7e", "https://cdn.example/blob?X-Sig=a%2Fb+c==&x=%7e"},
		{"upper case", "HTTPS://CDN.example/%2f", "HTTPS://CDN.example/%2f"},
		{"path", "/other?q=1", "https://registry.example/other?q=1"},
		{"relative path", "sibling", "https://registry.example/v2/acme/sibling"},
		{"without a scheme", "//cdn.example/x", "https://cdn.example/x"},
		{"query only", "?page=2", "https://registry.example/v2/acme/app?page=2"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, got, err := Location(redirectTo(t, "https://registry.example/v2/acme/app", tt.location))
			require.NoError(t, err)
			assert.Equal(t, tt.want, got)
		})
	}
}

func TestInvalidLocations(t *testing.T) {
	for name, location := range map[string]string{
		"missing":            "",
		"unsupported scheme": "ftp://cdn.example/",
		"script":             "javascript:alert(1)",
		"opaque URL":         "https:cdn.example",
		"credentials":        "https://user:pass@cdn.example/",
		"space":              "https://cdn.example/a b",
		"line break":         "https://cdn.example/\r\nX: y",
		"no host":            "https:///path",
		"malformed escape":   "https://cdn.example/%zz",
		"malformed port":     "https://cdn.example:port/",
		"too long":           "https://cdn.example/" + strings.Repeat("a", maxLocation),
	} {
		t.Run(name, func(t *testing.T) {
			resp := redirectTo(t, "https://registry.example/", location)
			if _, got, err := Location(resp); !errors.Is(err, ErrBadRedirect) {
				t.Errorf("got %q, %v; want ErrBadRedirect", got, err)
			}
			if _, err := Next(resp); !errors.Is(err, ErrBadRedirect) {
				t.Errorf("Next: got error %v, want ErrBadRedirect", err)
			}
		})
	}
}

func TestNextSendsCredentialsOnlyToSameServer(t *testing.T) {
	for _, tt := range []struct {
		name, requested, location string
		kept                      bool
	}{
		{name: "the same server", requested: "https://a.example/x", location: "/y", kept: true},
		{name: "the same server, other spelling", requested: "https://a.example/x", location: "https://A.example:443/y", kept: true},
		{name: "the default port of HTTP", requested: "http://a.example/x", location: "http://a.example:80/y", kept: true},
		{
			name: "another scheme at the same port", requested: "http://a.example:8443/x", location: "https://a.example:8443/y", kept: false,
		},
		{name: "another host", requested: "https://a.example/x", location: "https://b.example/y", kept: false},
		{name: "a subdomain", requested: "https://a.example/x", location: "https://cdn.a.example/y", kept: false},
		{name: "another port", requested: "https://a.example/x", location: "https://a.example:8443/y", kept: false},
		{name: "another scheme", requested: "http://a.example/x", location: "https://a.example/y", kept: false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			next, err := Next(redirectTo(t, tt.requested, tt.location))
			require.NoError(t, err)
			for _, name := range []string{"Authorization", "Cookie", "Proxy-Authorization"} {
				if got := next.Header.Get(name) != ""; got != tt.kept {
					t.Errorf("%s: sent %v, want %v", name, got, tt.kept)
				}
			}
			if next.Header.Get("Accept") == "" {
				t.Error("Accept is missing")
			}
		})
	}
}

func TestNextRefusesHTTPSToHTTP(t *testing.T) {
	if _, err := Next(redirectTo(t, "https://a.example/", "http://a.example/")); !errors.Is(err, ErrBadRedirect) {
		t.Errorf("got error %v, want ErrBadRedirect", err)
	}
}

func TestNextRefusesPOST(t *testing.T) {
	resp := redirectTo(t, "https://a.example/", "/b")
	resp.Request.Method = http.MethodPost
	if _, err := Next(resp); !errors.Is(err, ErrBadRedirect) {
		t.Errorf("got error %v, want ErrBadRedirect", err)
	}
}

// FuzzLocation checks that accepted locations are valid URLs with the same scheme and host.
func FuzzLocation(f *testing.F) {
	for _, seed := range []string{"/a", "https://b.example/x?y=%2f", "//c", "?q", "#f", "https://u@h/", "http://[::1]:80/", "a b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, location string) {
		target, text, err := Location(redirectTo(t, "https://registry.example/v2/a", location))
		if err != nil {
			return
		}
		again, err := url.Parse(text)
		require.NoError(t, err, "%q, resolved to %q", location, text)
		assert.Equal(t, target.Host, again.Host, "%q, resolved to %q: host", location, text)
		assert.Equal(t, target.Scheme, again.Scheme, "%q, resolved to %q: scheme", location, text)
		assert.Nil(t, again.User, "%q, resolved to %q: user", location, text)

		if strings.ContainsAny(text, " \r\n\t") {
			t.Errorf("got location %q with white space", text)
		}
	})
}

func TestShellsRejectRedirectNotice(t *testing.T) {
	notice := string(AppendNotice([]byte("> "), "https://origin.example/x;echo$IFS'run'"))
	if want := "> This address redirects (curl follows with -L): https://origin.example/x;echo$IFS'run'"; notice != want {
		t.Errorf("text with the redirect notice appended: got %q, want %q", notice, want)
	}
	for _, shell := range []string{"sh", "bash"} {
		if _, err := exec.LookPath(shell); err != nil {
			continue
		}
		sh := exec.Command(shell)
		sh.Stdin = strings.NewReader(notice[2:] + "\n")

		out, err := sh.Output()
		assert.Error(t, err, "%s must report a syntax error", shell)
		assert.Empty(t, string(out), "output of %s", shell)
	}
}

func TestFollow(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/end" {
			w.WriteHeader(http.StatusTeapot)
			return
		}
		to := map[string]string{"/a": "/b", "/b": "/end"}[r.URL.Path]
		http.Redirect(w, r, cmp.Or(to, r.URL.Path), http.StatusFound)
	}))
	defer server.Close()
	pool := New(Options{AllowPrivate: true})
	defer pool.CloseIdle()
	follow := func(path string, allow func(*http.Response) bool) (string, error) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+path, nil)
		require.NoError(t, err)
		resp, err := Follow(pool.Transport(), req, MaxRedirects, allow)
		if err != nil {
			return "", err
		}
		defer resp.Body.Close()
		return fmt.Sprint(resp.Request.URL.Path, " ", resp.StatusCode), nil
	}
	if got, err := follow("/a", nil); got != "/end 418" {
		t.Errorf("got %q, %v; want /end 418", got, err)
	}
	if got, err := follow("/a", func(r *http.Response) bool { return r.Header.Get("Location") != "/end" }); got != "/b 302" {
		t.Errorf("stopped by the caller: got %q, %v; want /b 302", got, err)
	}
	if _, err := follow("/loop", nil); !errors.Is(err, ErrBadRedirect) {
		t.Errorf("redirect loop: got error %v, want ErrBadRedirect", err)
	}
}
