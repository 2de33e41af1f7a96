package routing

import (
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/table"
)

// Containers serves the images of a host, like [container.Handler].
type Containers interface {
	ServeHTTP(w http.ResponseWriter, r *http.Request, host *table.Host, record table.RecordFunc)
}

// isImageOnDockerHost reports whether a request is for the registry of a host that has only images.
func isImageOnDockerHost(rq *request) bool {
	if rq.host.HasImages() && isRegistry(rq.path) {
		return true
	}
	return isTokenServer(rq.path, rq.host)
}

// isImageBesideRoutes reports whether a request is for the registry of a host that also has routes. The routes still serve paths
// such as /v2/rocket.tgz. They also serve /token if a route has exactly this path.
func isImageBesideRoutes(rq *request) bool {
	if rq.host.ServesImages(rq.path, rq.query, &rq.scratch) {
		return true
	}
	return isTokenServer(rq.path, rq.host) && !rq.host.HasRoute(rq.path)
}

// isRegistry reports whether a path belongs to the OCI distribution API.
func isRegistry(path string) bool {
	return path == "/v2" || strings.HasPrefix(path, "/v2/")
}

// isTokenServer reports whether a path is the token server for a host's images.
func isTokenServer(path string, host *table.Host) bool {
	return (path == container.TokenPath || path == container.ReservedTokenPath) && host.HasPrivateImages()
}

// serveImages passes a request to Options.Containers.
func (g *Gateway) serveImages(rq *request) {
	rq.kind = kindImage
	if strings.HasPrefix(rq.path, "/v2/_catalog") {
		// Listing all repositories is not allowed.
		g.notFound(rq)
		return
	}

	rq.delegate(func(c *clientRequest, w http.ResponseWriter) {
		g.opts.Containers.ServeHTTP(w, c.r, rq.host, c.record)
	})
}
