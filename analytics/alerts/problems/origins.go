package problems

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/container"
)

const (
	// failurePeriod is how far back failed downloads are read.
	failurePeriod = 24 * time.Hour
	// maxFailures is the maximum number of packages or files that one query returns.
	maxFailures = 1000
	// forgetFailure is how long a failed request counts for an origin that isn't checked regularly.
	// Without downloads, no later request shows that it works again.
	forgetFailure = 10 * time.Minute
)

type failureFacts struct {
	list []report.Failure
	more bool // the list is cut off
	err  error
}

func (f *Finder) readFailures(ctx context.Context, scope Scope) failureFacts {
	q := report.Query{Owner: scope.Owner, PackageID: scope.PackageID, From: f.opts.Now().Add(-failurePeriod), WithUnconfirmed: true}
	if p := f.opts.View().Package(scope.PackageID); p != nil {
		q.Owner = p.Owner
	}
	list, err := f.opts.Reports.Failures(ctx, q, maxFailures)
	return failureFacts{list, len(list) >= maxFailures, err}
}

// outage is an origin whose last requests failed.
type outage struct {
	host  string // see [hostOf]
	name  string // in health data
	nodes []string
	down  bool // a node has stopped using it
	since time.Time
	err   string
}

func (c *nodeFacts) outages() (list []outage) {
	index := map[string]int{}
	for i := range c.Nodes {
		for _, h := range c.Nodes[i].Origins {
			isHealthy := h.Up && (h.Failures == 0 || h.Checked)
			isOutdated := !h.Checked && c.at.Sub(cmp.Or(h.Last, h.Since)) > forgetFailure
			if isHealthy || isOutdated {
				continue
			}
			host := hostOf(h.Host)
			if _, ok := index[host]; !ok {
				index[host], list = len(list), append(list, outage{host: host, name: h.Host, since: h.Since, err: h.Error})
			}
			o := &list[index[host]]
			if o.down = o.down || !h.Up; !slices.Contains(o.nodes, c.Nodes[i].Name) {
				o.nodes = append(o.nodes, c.Nodes[i].Name)
			}
			o.since = timex.Earliest(o.since, h.Since)
		}
	}
	return list
}

// reach records whether an origin responded to a node that had no failures with it.
type reach struct {
	ok bool
	at time.Time
}

// tryElsewhere finds out which origins are only down for some nodes. A node without failures may simply not have contacted the
// origin, so it is asked to try. If it fails too, sending all clients to that node wouldn't help.
func (f *Finder) tryElsewhere(ctx context.Context, c *nodeFacts, last map[string]reach) map[string]reach {
	const most, keep = 8, 30 * time.Second // requests at a time, and how long their results hold
	outages := c.outages()
	results, tries := make([]reach, len(outages)), 0
	var trying sync.WaitGroup
	for i, o := range outages {
		use := c.uses[o.host]
		j := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.serves() && n.Report != nil && !slices.Contains(o.nodes, n.Name) })
		switch {
		case j < 0 || !o.down || len(use.Packages)+len(use.Collections) == 0:
		case slices.ContainsFunc(c.Nodes[j].Origins, func(h origin.Health) bool { return h.Host == o.name && h.Checked && h.Failures == 0 }):
			results[i].ok = true
		case c.at.Sub(last[o.host].at) < keep:
			results[i] = last[o.host]
		case tries < most:
			tries++
			trying.Go(func() { results[i] = reach{f.opts.Reaches(ctx, c.Nodes[j].ID, o.name), c.at} })
		}
	}
	trying.Wait()
	byHost := make(map[string]reach, len(outages))
	for i, o := range outages {
		byHost[o.host] = results[i]
	}
	return byHost
}

// failures are failed downloads from one origin, or from several.
type failures []report.Failure

// take removes the failures that meet a condition, and returns them.
func (l *failures) take(meets func(report.Failure) bool) (taken failures) {
	*l = slices.DeleteFunc(*l, func(f report.Failure) bool {
		ok := meets(f)
		if ok {
			taken = append(taken, f)
		}
		return ok
	})
	return taken
}

func (l failures) requests() (n int64) {
	for _, f := range l {
		n += f.Requests
	}
	return n
}

// pulls returns the number of failed pulls. For packages that aren't images, each request counts.
func (l failures) pulls() (n int64) {
	for _, f := range l {
		n += cmp.Or(f.Pulls, f.Requests)
	}
	return n
}

// effectOn returns a sentence with the number of failed requests for the named packages or, for images, the number of failed pulls.
func (l failures) effectOn(packages string) string {
	if slices.ContainsFunc(l, func(f report.Failure) bool { return f.Pulls == 0 }) {
		return display.Plural(l.requests(), "request", "requests") + " for " + packages + " failed."
	}
	return display.Plural(l.pulls(), "pull", "pulls") + " of " + packages + " failed."
}

func isMissing(f report.Failure) bool {
	return f.Path != "" && (f.Status == http.StatusNotFound || f.Status == http.StatusGone)
}

// about returns a problem for an origin and its failures. The caller adds the texts. The problem takes its host unchanged from the
// oldest failure, because notifications use the host as their key.
func about(kind, host string, failed failures) Problem {
	p := Problem{Check: Origins, Kind: kind, Host: host, Severity: criticalIf(len(failed) > 0), Notify: len(failed) > 0}
	for i, f := range failed {
		if i == 0 || f.Since.Before(p.Since) {
			p.Host, p.Since = f.Origin, f.Since
		}
		p.Packages = append(p.Packages, f.PackageID)
	}
	slices.Sort(p.Packages)
	p.Packages = slices.Compact(p.Packages)
	return p
}

// originProblems returns one problem for each cause. Failed downloads are first attributed to changed destinations, and to the
// registry faults and outages that nodes report, which explain them best. The remaining failures become problems of their own.
func (v viewer) originProblems(facts failureFacts, c *nodeFacts) (list List) {
	v.seesPart = facts.more
	var failed failures
	for _, f := range facts.list {
		if v.sees(f.PackageID) && !v.hasNewPassword(f) && !v.hasLeftOrigin(f, c) && !v.isSuperseded(f, facts.list) {
			failed = append(failed, f)
		}
	}

	list = v.moveProblems(&failed)
	for _, f := range c.faults() {
		if f.ofRegistry() {
			list = append(list, v.registryProblem(f, c, &failed)...)
		}
	}
	outages := c.outages()
	for _, o := range outages {
		list = append(list, v.outageProblem(o, outages, c, &failed)...)
	}
	for len(failed) > 0 {
		first := failed[0]
		list = append(list, v.failureProblem(failed.take(func(f report.Failure) bool {
			isAlike := isMissing(f) == isMissing(first) && (f.Answer == "") == (first.Answer == "")
			return f.Origin == first.Origin && isAlike && f.Failover == first.Failover && f.Unconfirmed == first.Unconfirmed
		})))
	}
	return list
}

// credential returns an owner's stored credential for a registry, or nil.
func (v viewer) credential(owner, host string) *catalog.Credential {
	for cr := range v.view.CredentialsOf(owner) {
		if hostOf(cr.Registry) == hostOf(host) {
			return cr
		}
	}
	return nil
}

// hasNewPassword reports whether the password for a registry was changed after the last failed pull.
func (v viewer) hasNewPassword(f report.Failure) bool {
	p := v.view.Package(f.PackageID)
	cr := v.credential(p.Owner, f.Origin)
	return p.Image != nil && cr != nil && cr.UpdatedAt.After(f.Last)
}

// hasLeftOrigin reports whether a package was changed after the gateway last failed to fetch it, and no longer uses that origin.
func (v viewer) hasLeftOrigin(f report.Failure, c *nodeFacts) bool {
	ids, _ := v.users(c.uses[hostOf(f.Origin)], "")
	return f.Path == "" && v.view.Package(f.PackageID).UpdatedAt.After(f.Last) && !slices.Contains(ids, f.PackageID)
}

// isSuperseded reports whether an unconfirmed failure says nothing any more, because its package was changed or checked since.
func (v viewer) isSuperseded(f report.Failure, all []report.Failure) bool {
	confirms := func(o report.Failure) bool {
		return !o.Unconfirmed && o.PackageID == f.PackageID && o.Origin == f.Origin
	}
	return f.Unconfirmed && (v.view.Package(f.PackageID).UpdatedAt.After(f.Last) || slices.ContainsFunc(all, confirms))
}

// users returns the IDs of the packages in the scope that use an origin, and the number of such collections. If owner isn't empty,
// only that owner's packages and collections count.
func (v viewer) users(use *Use, owner string) (ids []string, collections int) {
	if use == nil {
		return nil, 0
	}
	for _, p := range use.Packages {
		if (owner == "" || p.Owner == owner) && v.sees(p.ID) {
			ids = append(ids, p.ID)
		}
	}
	for _, c := range use.Collections {
		if (owner == "" || c.Owner == owner) && v.seesOwner(c.Owner) {
			collections++
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), collections
}

// what returns the name of one package, or the number of several.
func (v viewer) what(ids []string) string {
	switch {
	case len(ids) == 0:
		return "images of collections"
	case len(ids) == 1 && v.view.Package(ids[0]) != nil:
		return display.PackageName(v.view.Package(ids[0]))
	}
	return v.counted(len(ids), "package", "packages")
}

// counted returns a count of things that are taken from the list of failures.
func (v viewer) counted(n int, one, many string) string {
	if v.seesPart {
		return "at least " + count(n, one, many)
	}
	return count(n, one, many)
}

// askedFor returns a sentence with a failed file's URL at its origin, after a space, or "". It shows a typo in the outgoing URL.
func askedFor(f report.Failure) string {
	if f.Location == "" {
		return ""
	}
	return " The gateway asked for " + f.Location + "."
}

// edit returns an action that leads to the form of the first package that the user may change.
func (v viewer) edit(ids []string, label, text string) Action {
	for _, id := range ids {
		if p := v.view.Package(id); p != nil && v.mayEdit(p) {
			if len(ids) > 1 {
				label = "Edit " + p.Name
			}
			return Action{Text: text, Label: label, Path: display.URL("/packages/edit", [][2]string{{"package", id}})}
		}
	}
	return Action{Text: text}
}

// registryProblem returns the problem with the credentials or the address of a registry, if it is in the scope.
func (v viewer) registryProblem(f sharedFault, c *nodeFacts, failed *failures) List {
	ids, collections := v.users(c.uses[hostOf(f.Host)], f.Owner)
	cr := v.credential(f.Owner, f.Host)
	switch {
	case f.Owner == "" && !v.seesCluster(), f.Owner != "" && len(ids)+collections == 0:
		return nil
	case f.Kind == PasswordRefused && (cr == nil || cr.UpdatedAt.After(f.At)): // outdated: nodes remember a refusal for an hour
		return nil
	case f.Kind == RegistryLimit:
		return v.limitProblem(f, ids)
	}
	own := failed.take(func(o report.Failure) bool {
		_, uses := slices.BinarySearch(ids, o.PackageID)
		return uses && o.Path == "" && o.Answer == "" && hostOf(o.Origin) == hostOf(f.Host)
	})
	p := about(f.Kind, f.Host, own)
	if len(own) > 0 {
		p.Title, p.Effect = "Pulls of "+v.what(p.Packages)+" fail", display.Plural(own.pulls(), "pull", "pulls")+" failed since "+v.moment(p.Since)+"."
	} else {
		p.Title, p.Effect, p.Packages = "The gateway can’t sign in to "+f.Host, "Pulls that need credentials fail.", ids
	}
	if v.operator() {
		p.Nodes = f.nodes
	}
	switch {
	case container.Problem{Detail: f.Detail}.IsWebsite():
		if len(own) == 0 {
			p.Title, p.Effect = f.Host+" isn’t a registry", "Pulls of "+v.what(ids)+" fail, unless they are cached or another registry has them."
		}
		p.Cause = f.Host + " answers with a web page instead of an image."
		p.Action = v.edit(ids, "Edit package", "Enter the host that works with `docker pull`, not that of the registry’s website.")
	case f.Kind != PasswordRefused:
		p.Cause, p.Action = f.Host+": "+f.Detail+".", Action{Text: "Correct the credentials for this registry."}
	case v.operator():
		p.Cause = f.Host + " refuses the stored password."
		p.Action = Action{Text: "Store a new one with `tallygate credential set`.", Label: "Enter new password", Path: display.URL("/credentials", [][2]string{{"id", cr.ID}}), Obvious: true}
	default:
		p.Cause, p.Action = f.Host+" refuses the stored password.", Action{Text: "An admin can store a new one with " + credentialCommand(f.Owner) + "."}
	}
	return List{p}
}

// credentialCommand returns the command that stores a credential of an owner, or the operator's credential if owner is empty.
func credentialCommand(owner string) string {
	if owner == "" {
		return "`tallygate credential set`"
	}
	return "`tallygate credential set --owner " + owner + "`"
}

// limitProblem returns a problem for a registry's rate limit that the given packages have used up, or nearly so. It returns nothing if
// their credential was updated after the fault was last seen.
func (v viewer) limitProblem(f sharedFault, ids []string) List {
	cr := cmp.Or(v.credential(f.Owner, f.Host), v.credential("", f.Host))
	if cr != nil && cr.UpdatedAt.After(f.At) {
		return nil
	}

	p := about(f.Kind, f.Host, nil)
	p.Packages = ids
	p.Title, p.Cause = "Pulls from "+f.Host+" are close to its rate limit", f.Host+": "+f.Detail+"."
	p.Effect = "Once it is reached, pulls of " + v.what(ids) + " fail unless they are cached."
	isReached := container.Problem{Detail: f.Detail}.LimitIsReached()
	if isReached {
		p.Title, p.Notify = "Pulls from "+f.Host+" have reached its rate limit", true
		p.Effect = "Pulls of " + v.what(ids) + " fail unless they are cached, or a failover registry has them."
	}
	if v.operator() {
		p.Nodes = f.nodes
	}

	switch {
	case isReached:
		p.Action = v.edit(ids, "Edit package", "Check the account’s password and its own limit, or add a failover registry.")
	case cr != nil:
		p.Action = v.edit(ids, "Edit package", "Use an account with a higher limit, or add a failover registry.")
	case v.operator():
		p.Action = Action{Text: "Store a credential for the registry with `tallygate credential set`."}
	default:
		p.Action = Action{Text: "An admin can store a credential for the registry with " + credentialCommand(f.Owner) + "."}
	}
	return List{p}
}

// stranded reports whether the gateway itself must reach an origin to serve a package, and neither that origin nor any alternative
// works. Routes don't count: clients fetch those files directly from the origin, whether or not a node can reach it.
func stranded(p *catalog.Package, host string, outages []outage) bool {
	works := func(address string) bool {
		return !slices.ContainsFunc(outages, func(o outage) bool { return o.down && o.host == hostOf(schemeAndHost(address)) })
	}
	return p != nil && slices.ContainsFunc(proxiedOriginsOf(p), func(alternatives []string) bool {
		return slices.ContainsFunc(alternatives, func(a string) bool { return hostOf(schemeAndHost(a)) == host }) && !slices.ContainsFunc(alternatives, works)
	})
}

// outageProblem returns the problem with an origin that nodes don't reach, if anything in the scope uses it.
func (v viewer) outageProblem(o outage, all []outage, c *nodeFacts, failed *failures) List {
	ids, collections := v.users(c.uses[o.host], "")
	if len(ids)+collections == 0 {
		return nil
	}
	own := failed.take(func(f report.Failure) bool { return f.Answer == "" && !isMissing(f) && hostOf(f.Origin) == o.host })
	p := about("origin-down", o.host, own)
	p.Since = cmp.Or(p.Since, o.since)
	p.Title, p.Cause = p.Host+" has been unavailable since "+v.moment(p.Since), "The gateway’s requests to it fail."
	if v.operator() { // the error may reveal addresses in the nodes' network
		p.Cause, p.Nodes = sentence(o.err), o.nodes
	}
	cut := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !stranded(v.view.Package(id), o.host, all) })
	remedy := "To avoid depending on it, add a failover origin to the package."
	switch {
	case len(own) > 0:
		p.Effect = own.effectOn(v.what(p.Packages))
	case o.down && len(cut)+collections > 0:
		p.Severity, p.Packages, p.Effect = Critical, cut, "Downloads of "+v.what(cut)+" fail unless they are cached."
	case o.down:
		p.Packages, p.Effect, remedy = ids, "Downloads of "+v.what(ids)+" go to the next origin, if there is one.", "Check the origin, or replace it."
	default:
		p.Title, p.Packages, p.Effect = "The last request to "+p.Host+" failed", ids, "Downloads of "+v.what(ids)+" may fail."
	}
	p.Action = v.edit(p.Packages, "Edit package", remedy)

	affected := func(n *Node) bool { return slices.Contains(o.nodes, n.Name) }
	if !v.operator() || !c.elsewhere[o.host].ok {
		return List{p}
	}
	p.Kind, p.Title = "origin-down-from-nodes", p.Host+" is down from "+some(o.nodes)
	switch active := c.named(func(n *Node) bool { return affected(n) && n.State != member.StateDraining }); {
	case len(active) == 0:
		p.Severity, p.Effect = Warning, verb(o.nodes, "It is", "They are")+" drained, so new clients use other nodes."
		p.Action = onNodes(o.nodes, "Repair the connection to the origin, then stop draining.")
	case p.Critical():
		query := slicesx.Map(active, func(name string) [2]string { return [2]string{"node", name} })
		p.Action = Action{Text: "Run `tallygate drain` on " + some(active) + ".", Label: verb(active, "Drain this node", "Drain these nodes"), Path: display.URL("/drain", query), Obvious: true}
	default:
		p.Action = onNodes(o.nodes, "Check DNS and the network of "+some(o.nodes)+".")
	}
	return List{p}
}

// remedyForPrivateHost ends the remedy for missing files. Some hosts hide private files from strangers with 404.
const remedyForPrivateHost = " If the host only serves clients that are signed in, set `counts: true` on the route, so that their downloads count."

// failureProblem describes failures of one origin and kind.
func (v viewer) failureProblem(failed failures) Problem {
	f := failed[0]
	p := about("origin-fails", f.Origin, failed)
	what, since, status := v.what(p.Packages), v.moment(p.Since), strconv.Itoa(f.Status)
	label, remedy := "Edit package", "To avoid depending on it, add a failover origin to the route."
	switch {
	case f.Answer != "":
		p.Kind, p.Title = "origin-refuses", f.Origin+" has refused files since "+since
		p.Cause, p.Effect = "It "+f.Answer+". The next check is at "+v.moment(f.Retry)+".", "Downloads of "+what+" fail."
		if f.Failover {
			p.Severity, p.Effect, remedy = Warning, "Downloads of "+what+" go to the next origin.", "Check the origin, or replace it."
		}
	case f.Unconfirmed:
		p.Severity, p.Notify = Warning, false
		p.Kind, p.Title = "missing-files", "Downloads of "+what+" have found no file at "+f.Origin+" since "+since
		p.Cause = "The origin tells the gateway that it has no such files. The last one was " + f.Path + "."
		p.Effect = display.Plural(failed.requests(), "download", "downloads") + " failed in the last 24 hours."
		label, remedy = "Correct the route", "Upload the files, or change the outgoing URLs of their routes."+remedyForPrivateHost
	case isMissing(f):
		paths := slicesx.Map(failed, func(f report.Failure) string { return f.Path })
		p.Kind, p.Title, p.Cause = "missing-files", f.Path+" has been missing at "+f.Origin+" since "+since, "The origin answers with status "+status+"."
		label, remedy = "Correct the route", "Upload the file again, or change the outgoing URL of its route."
		if len(paths) > 1 {
			p.Title, p.Cause = display.Capital(v.counted(len(paths), "file", "files"))+" have been missing at "+f.Origin+" since "+since, "The origin answers with status "+status+": "+some(paths)+"."
			remedy = "Upload the files again, or change the outgoing URLs of their routes."
		}
		p.Cause += askedFor(f)
		remedy += remedyForPrivateHost
		if p.Effect = "Downloads of " + what + " fail."; failed.requests() > 0 {
			p.Effect = display.Plural(failed.requests(), "download", "downloads") + " of " + what + " failed in the last 24 hours."
		}
	default:
		state := "has been unavailable"
		pkg := v.view.Package(f.PackageID)
		hasRoutes := pkg != nil && pkg.Type == catalog.File
		switch {
		case f.Layer && f.Status == http.StatusTooManyRequests: // stored credentials are only for manifests
			state, remedy = "has rate-limited requests", "The limit applies to layers. Add a failover registry to the package."
		case f.Layer && f.Status == http.StatusForbidden:
			state, remedy = "has denied access", "It refuses layers. Check that the image is public, and that the registry doesn’t block the gateway’s address."
		case f.Status == http.StatusUnauthorized || f.Status == http.StatusForbidden:
			state, remedy = "has denied access", "Make the image public, or store credentials for its registry."
		case f.Status == http.StatusTooManyRequests:
			state, remedy = "has rate-limited requests", "Store credentials for the registry to raise the limit."
		case f.Path == "" && !hasRoutes:
			remedy = "To avoid depending on it, add a failover registry or index to the package."
		}
		p.Title, p.Cause = f.Origin+" "+state+" since "+since, "The last request ended with status "+status+"."
		if hasRoutes && f.Status == http.StatusServiceUnavailable { // that is the gateway's own status
			p.Cause = "It fails or limits the gateway’s requests, so clients get status 503. The server’s log has its answer."
		}
		p.Effect = failed.effectOn(what)
	}
	p.Action = v.edit(p.Packages, label, remedy)
	return p
}

// Example returns a problem about a made-up origin, for previews of messages. packageID may be empty.
func Example(view *catalog.View, packageID string, now time.Time) Problem {
	failed := failures{{PackageID: packageID, Origin: "registry.example.org", Status: http.StatusBadGateway, Requests: 4, Since: now.Add(-10 * time.Minute)}}
	return viewer{view: view, now: now}.failureProblem(failed)
}
