package routing

import (
	"cmp"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
)

// withdrawalOf returns the withdrawal that forbids a redirect to a location, or nil. A withdrawal
// covers whatever belongs to the version's release, and whatever would count as this version.
func (rq *request) withdrawalOf(location string) *catalog.Withdrawal {
	m := &rq.match
	p := m.Rule.Package
	if p == nil || len(p.Withdrawn) == 0 {
		return nil
	}
	if rq.kind == kindCheck {
		return nil // the users of a withdrawn version need the update most
	}

	// Check the release in the origin's URL, as in /releases/download/v1.4.2/linux.tgz.
	_, tag, _ := releases.Locate(location)
	_, tagged := versioning.SplitTag(tag)
	w := versioning.Withdrawal(p, tagged)

	// Check the version that the download would count as.
	e := &event.Event{Type: event.BinaryDownload, Package: p.Name}
	file := m.File(rq.path, location)
	if counts := m.Rule.Route.Counts; counts != nil && !*counts {
		file.Target = "" // the target may be another program, with versions of its own
	}
	rq.setCaptures(e, m, file)
	if m.Rule.Kind == table.CatchAllRule && !rq.asksForArtifact(e, file) {
		return w // the manual at /docs/1.4.2/index.html stays available
	}
	rq.setReleaseOfLatestLink(e, file, location)
	w = cmp.Or(w, versioning.Withdrawal(p, e.Version))

	// If the client chose the path, check its folders too: /1.4.2/rocket-cuda12.1.tgz belongs to 1.4.2, but would count as 12.1.
	routeHasVersion := slices.ContainsFunc(m.Vars, func(v table.Var) bool { return v.Name == variables.Version })
	if file.OpenEnded && !routeHasVersion {
		for folder := range strings.SplitSeq(path.Dir(file.Path), "/") {
			w = cmp.Or(w, versioning.Withdrawal(p, folder))
		}
	}
	return w
}

// WithdrawalAt returns the route of a host that matches a path and query, and the withdrawal for which the gateway refuses it. Each
// may be nil. It knows no lists of releases, so it doesn't resolve "latest".
func WithdrawalAt(host *table.Host, target string) (*catalog.Withdrawal, *table.Rule) {
	rq := &request{host: host, r: &http.Request{Method: http.MethodGet}}
	rq.path, rq.query, _ = strings.Cut(target, "?")
	if !host.Match(rq.path, rq.query, &rq.match) {
		return nil, nil
	}

	location, _, err := rq.match.Location(0)
	if err != nil {
		return nil, rq.match.Rule
	}
	rq.kind = ruleKind(rq.match.Rule)
	return rq.withdrawalOf(location), rq.match.Rule
}

// refuseWithdrawn responds with 410 and the reason for a withdrawal, and records that.
func (rq *request) refuseWithdrawn(w *catalog.Withdrawal) {
	rq.steps.noteWithdrawal(w)
	message := releases.Withdrawn(rq.match.Rule.Package, w)

	_, isScript := shellOf(rq.path)
	isBrowser := strings.Contains(first(rq.r.Header["Accept"]), "text/html")
	if !isScript && !isBrowser {
		message = "# " + message // curl without -f may still pass it to a shell
	}
	rq.sendMessage(http.StatusGone, message)

	rq.record(rq.match.Rule, func(e *event.Event) {
		rq.setFile(e, rq.match.File(rq.path, ""))
		e.Status, e.Uncounted, e.Version = rq.status, event.Withdrawn, w.Version
	})
}
