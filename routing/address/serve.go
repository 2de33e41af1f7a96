package address

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/source"
)

// probePath is where nodes answer with the mark of their cluster, to tell them from other servers.
const probePath = "/.well-known/tallygate"

// mark identifies the cluster without revealing its ID.
func (s *Service) mark() string {
	id := ""
	if cl := s.opts.View().Cluster(); cl != nil {
		id = cl.ClusterID
	}
	sum := sha256.Sum256([]byte(probePath + id))
	return hex.EncodeToString(sum[:16])
}

type arrivedKey struct{}

// Arrived reports whether a request for the admin pages or the API came to the address, instead of the admin
// listener.
func Arrived(r *http.Request) bool { return r.Context().Value(arrivedKey{}) != nil }

func isAdmin(path string) bool {
	rest, ok := strings.CutPrefix(path, AdminPath)
	return ok && (rest == "" || rest[0] == '/')
}

// Handler serves the admin pages at the address and at former ones, and passes other requests to gateway.
// admin gets paths that begin with [AdminPath].
func (s *Service) Handler(admin, gateway http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a := s.opts.Served()
		if a.Host() == "" {
			gateway.ServeHTTP(w, r)
			return
		}
		client := s.opts.Sources.Resolve(r)
		switch {
		case !a.Has(client.Host):
			gateway.ServeHTTP(w, r)
		case r.URL.Path == probePath:
			w.Header().Set("Cache-Control", "no-store")
			_, _ = io.WriteString(w, s.mark()) // fails only if the client has gone
		case !isAdmin(r.URL.Path) || AdminURL(s.opts.AdminURL, a) != AdminURL("", a):
			// What origins send through the gateway must not run scripts at the origin of the admin pages.
			// The gateway's own pages replace this policy.
			w.Header().Set("Content-Security-Policy", "sandbox allow-downloads")
			gateway.ServeHTTP(w, r)
		case client.Secure:
			admin.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), arrivedKey{}, true)))
		case source.Forwarded(r) && !s.opts.Sources.Trusted(source.Peer(r.RemoteAddr)):
			// The proxy may have received it over HTTPS, and a redirect would never end.
			http.Error(w, "The admin pages need HTTPS. If a proxy serves it, start the node with the proxy's address in --trusted-proxies.", http.StatusForbidden)
		default:
			http.Redirect(w, r, "https://"+client.Host+r.URL.RequestURI(), http.StatusFound)
		}
	})
}

// Watch notes the first requests from outside. Those of certificate issuers count too, so it goes before their
// handler.
func (s *Service) Watch(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.note(r)
		next.ServeHTTP(w, r)
	})
}

// Passes reports whether a redirect or an event can be served without [Service.Watch] and [Service.Handler].
func (s *Service) Passes(r *http.Request) bool {
	s.note(r)
	return !isAdmin(r.URL.Path) && r.URL.Path != probePath || s.opts.Served().Host() == ""
}

// note remembers that a request from outside has arrived at the address. It keeps nothing of the client.
func (s *Service) note(r *http.Request) {
	name := s.opts.Served().Host()
	if name == "" || s.wasVisited(name, false) && s.wasVisited(name, true) || r.URL.Path == probePath {
		return
	}
	client := s.opts.Sources.Resolve(r)
	if client.Authority == name && !s.wasVisited(name, client.Secure) && Public(client.Addr) && !slices.Contains(s.opts.Members(), client.Addr) {
		s.visited[index(client.Secure)].Store(new(name))
	}
}

func (s *Service) wasVisited(name string, secure bool) bool {
	visited := s.visited[index(secure)].Load()
	return visited != nil && *visited == name
}

func index(secure bool) int {
	if secure {
		return 1
	}
	return 0
}
