package routing

import (
	"strings"

	"github.com/tallygate/tallygate/routing/table"
)

// currentHost translates a host under a former base domain to the same host under the current base domain. It returns
// any other host unchanged.
func (g *Gateway) currentHost(t *table.Table, host string) string {
	for _, bases := range [...][]string{g.opts.FormerBases, t.FormerBases()} {
		for _, former := range bases {
			prefix, ok := strings.CutSuffix(host, former)
			if !ok {
				continue
			}

			isBase := prefix == "" && !t.IsAddress(host)
			isOwnersHost := strings.HasSuffix(prefix, ".docker.") || strings.HasSuffix(prefix, ".gateway.")
			if isBase || isOwnersHost || prefix == "static." {
				return prefix + t.BaseDomain()
			}
		}
	}
	return host
}

// isForGateway reports whether the client asked for a name of the gateway itself: the base domain, or the gateway's address. An
// owner's packages may also be served at that address.
func (rq *request) isForGateway() bool {
	name := rq.client.Host
	isBase := name != "" && name == rq.table.BaseDomain()
	return isBase || rq.table.IsAddress(name)
}
