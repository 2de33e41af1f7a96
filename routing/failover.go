package routing

import (
	"strings"

	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table"
)

// chooseOrigin returns the file's URL at the first origin that is up, and that origin's host. Mirrors for the client's place come
// before the general origins. If all origins are down, it chooses the first, which may have recovered. An HTTPS client is sent to
// an HTTP origin only if no HTTPS origin is up, because many clients refuse the downgrade.
func (g *Gateway) chooseOrigin(rq *request) (location, host string, err error) {
	m := &rq.match
	if m.VariesByPlatform {
		rq.w.Header()["Vary"] = []string{"User-Agent"}
	}
	if m.HasMirrors() {
		m.Prefer(g.opts.Locate(rq.r))
	}

	firstLocation, firstHost, err := m.Location(0)
	if err != nil || m.Origins() == 1 {
		return firstLocation, firstHost, err
	}

	plain := -1 // the first origin that is up, but has no HTTPS
	for i := range m.Origins() {
		location, host, err = m.Location(i)
		if err != nil || !g.isUp(m, location, host) {
			continue
		}

		downgrades := rq.client.Secure && !strings.HasPrefix(location, "https://")
		if !downgrades {
			return location, host, nil
		}
		if plain < 0 {
			plain = i
		}
	}

	if plain > 0 {
		return m.Location(plain)
	}
	return firstLocation, firstHost, nil
}

// isUp reports whether the origin of a location responds, serves the matched package, and may have the file. host is the location's host.
func (g *Gateway) isUp(m *table.Match, location, host string) bool {
	scheme, _, _ := strings.Cut(location, "://")
	at := origin.At(scheme, host)

	if p := m.Rule.Package; p != nil && (!g.opts.Origins.Serves(p.ID, at) || g.opts.Origins.Lacks(p.ID, location)) {
		return false
	}
	return g.opts.Origins.Up(at)
}
