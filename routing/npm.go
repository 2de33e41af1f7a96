package routing

import (
	"net/http"
	"net/url"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/protocol/npm"
	"github.com/tallygate/tallygate/routing/table"
)

// isNPMInstall reports whether a request is the event that an npm package sends when it is installed.
func isNPMInstall(rq *request) bool {
	if !rq.hostAcceptsNPMInstalls() {
		return false
	}
	_, ok := npm.Match(rq.path)
	return ok
}

// hostAcceptsNPMInstalls reports whether the host accepts install events: the gateway's own names, localhost (for the SDK's local
// port setting), and all hosts of owners except image hosts. An owner's host accepts them only by POST, so the owner's routes can
// use the path for other methods.
func (rq *request) hostAcceptsNPMInstalls() bool {
	if rq.isForGateway() || rq.client.Host == "localhost" {
		return true
	}
	if rq.host == nil || rq.r.Method != http.MethodPost {
		return false
	}

	hostKind := rq.host.Kind()
	return hostKind != table.DockerHost && hostKind != table.StaticHost
}

// serveNPMInstall stores the install event of an npm package.
func (g *Gateway) serveNPMInstall(rq *request) {
	rq.kind = kindNPMInstall
	if rq.r.Method != http.MethodPost {
		rq.notAllowed("POST")
		return
	}
	if !rq.tracked {
		rq.sendReceipt(http.StatusOK, nil, nil)
		return
	}

	withinLimit := g.source.Trusted(rq.client.Addr) || g.opts.RateLimiter.Allow(rq.client.Addr, rq.now, 1)
	if !withinLimit {
		rq.tooManyEvents()
		return
	}

	id, _ := npm.Match(rq.path)
	in, fault := npm.Read(rq.r, id != "", rq.now)
	if fault != nil {
		rq.sendReceipt(fault.Status, nil, fault)
		return
	}

	p := rq.npmPackage(id, in.Package)
	if p == nil {
		g.metrics.unmatched[kindNPMInstall].Inc()
		rq.sendMessage(http.StatusNotFound, "No npm package with this name or ID is registered here. "+
			"To count its installs, add a package of type npm with the same name as in the npm registry.")
		return
	}

	e := rq.newEvent(&table.Rule{Package: p})
	in.Fill(e)
	rq.enrich(e, nil, nil, "")
	g.storeEvents(rq, []*event.Event{e}, nil)
}

// npmPackage finds the npm package of an install event: by the ID from the path, or, if the ID is empty, by the name from the
// body. On an owner's host, only that owner's names are searched. It returns nil if no package matches.
func (rq *request) npmPackage(escapedID, name string) *catalog.Package {
	if escapedID == "" {
		owner := "" // all owners
		if rq.host != nil && !rq.isForGateway() {
			owner = rq.host.Owner()
		}
		return rq.table.NPM(owner, name)
	}

	id, err := url.PathUnescape(escapedID)
	if err != nil {
		return nil
	}
	p := rq.table.PackageByID(id)
	if p == nil || p.Type != catalog.NPM {
		return nil
	}
	return p
}
