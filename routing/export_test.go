package routing

import (
	"net/http"
	"slices"
)

// HandlerNames returns the names of all handlers of order.go.
func HandlerNames() (names []string) {
	for _, h := range slices.Concat(onEveryHost, onStaticHost, onDockerHost, beforeRoutes, besideRoutes, onRoute, []handler{*noHandler}) {
		names = append(names, h.name)
	}
	return names
}

// HandlerOf returns the name of the handler that serves a request.
func (g *Gateway) HandlerOf(r *http.Request) string {
	rq := &request{table: g.opts.Table(), gateway: g, r: r}
	rq.read()
	rq.host = rq.table.Host(rq.client.Host)
	return rq.findHandler().name
}
