package certificates

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/routing/clientaddress"
)

// Redirects redirects HTTP to HTTPS, for names for which this node has a valid certificate. The function port returns the HTTPS
// listener's port, which is used if the request's Host names a port other than 80. Other requests are redirected to the default
// port. While the function returns "", nothing is redirected.
//
// It doesn't redirect: methods other than GET and HEAD, because clients would drop the body;
// the image API, because a client that uses it over HTTP was configured to ("insecure
// registries"); health checks; HTTP/1.0 and clients that don't follow redirects by default, which
// would save an empty file; and requests that a proxy has received over HTTPS. Issuers' challenges
// are answered earlier.
func (s *Store) Redirects(sources *clientaddress.Resolver, port func() string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		client := sources.Resolve(r)
		// Apache replaces Host and doesn't forward the scheme, so the client may be using HTTPS already.
		unsure := client.Host != clientaddress.Host(r.Host) && r.Header["X-Forwarded-Proto"] == nil && r.Header["Forwarded"] == nil
		if unsure || !redirectable(r) || !s.Secure(client.Host) || port() == "" {
			next.ServeHTTP(w, r)
			return
		}

		given := (&url.URL{Host: client.Authority}).Port()
		host := strings.TrimSuffix(client.Authority, ":"+given)
		httpsPort := port()
		needsPort := given != "" && given != "80" && httpsPort != "443"
		if needsPort {
			host += ":" + httpsPort
		}

		uri := r.RequestURI // as it was sent, because an origin may distinguish "%2F" from "/"
		if !strings.HasPrefix(uri, "/") {
			uri = r.URL.RequestURI()
		}

		w.Header().Set("Access-Control-Allow-Origin", "*") // otherwise scripts of web pages can't follow the redirect
		// Redirect temporarily. Browsers cache permanent redirects, which would make the host unreachable if its certificate is
		// lost.
		http.Redirect(w, r, "https://"+host+uri, http.StatusFound)
	})
}

func redirectable(r *http.Request) bool {
	switch path := r.URL.Path; {
	case r.TLS != nil, r.Method != http.MethodGet && r.Method != http.MethodHead, !r.ProtoAtLeast(1, 1):
		return false
	case path == "/v2", strings.HasPrefix(path, "/v2/"), path == "/healthz", path == "/readyz":
		return false
	case forwardedFromHTTPS(r.Header), r.RequestURI == "*", !strings.HasPrefix(path, "/"):
		return false
	}
	return !ignoresRedirects(r.UserAgent())
}

// forwardedFromHTTPS reports whether a forwarding header states that a proxy received the request over HTTPS. The proxy needn't
// be trusted: a client that forges the header only misses the redirect.
func forwardedFromHTTPS(h http.Header) bool {
	says := func(name string) string {
		return strings.ReplaceAll(strings.ToLower(strings.Join(h[name], ",")), `"`, "")
	}
	return strings.Contains(says("X-Forwarded-Proto"), "https") || strings.Contains(says("Forwarded"), "proto=https")
}

// ignoresRedirects reports whether a client is known not to follow redirects by default, such as
// curl and some libraries, or sends no User-Agent, like probes.
func ignoresRedirects(agent string) bool {
	for _, prefix := range []string{"curl/", "libcurl", "httpx/", "python-httpx/", "fetch libfetch", "Debian APT-HTTP/0."} {
		if strings.HasPrefix(agent, prefix) {
			return true
		}
	}
	return agent == ""
}

// Secure reports whether this node has a valid certificate for a name.
func (s *Store) Secure(host string) bool {
	switch s.current(host).kind {
	case "own", "acme", "files":
		return true
	}
	return false
}
