package table

import (
	"fmt"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// redirect explains the steps that the gateway takes after a route with an outgoing URL has matched.
func (e *explainer) redirect(m *Match) {
	// The gateway reads a Helm repository's index from the URL as it stands, and leaves out the withdrawn charts.
	isHelmIndex := IsHelmIndex(e.path) && !m.Rule.shortLink

	if !isHelmIndex {
		e.resolveVersion(m)
	}
	if e.out.Fails {
		return
	}

	e.out.Summary += deliveryOf(m.Rule.Route)
	e.chooseOrigin(m.Rule, m)
	if e.out.Fails {
		return
	}

	e.out.Counting = m.countingOfFile(e.path, e.out.Location)
	if !isHelmIndex {
		e.applyWithdrawals(m)
	}
}

// IsHelmIndex reports whether a path names the index of a Helm repository.
func IsHelmIndex(path string) bool { return strings.HasSuffix(path, "/index.yaml") }

// resolveVersion replaces the version in a match with the one that the gateway would use.
func (e *explainer) resolveVersion(m *Match) {
	e.resolveLatest(m)
	if e.opts.CorrectSpelling != nil {
		e.opts.CorrectSpelling(m)
	}
}

// applyWithdrawals explains a redirect that a withdrawal forbids, or sends to an earlier release.
func (e *explainer) applyWithdrawals(m *Match) {
	if e.opts.ApplyWithdrawals == nil {
		return
	}

	location, w := e.opts.ApplyWithdrawals(m, e.path, e.query, e.out.Location)
	switch {
	case w != nil:
		e.fail(fmt.Sprintf("The response is 410 Gone, because %s %s was withdrawn: %s", m.Rule.Package.Name, w.Version, w.Reason))
		e.out.Location = ""
	case location != e.out.Location:
		e.out.Summary += " The host's latest release was withdrawn, so clients get an earlier one."
		e.out.Location = location
	}
}

// deliveryOf returns extra sentences for the summary if a route sends the file itself or has URLs for specific platforms. Each
// sentence begins with a space.
func deliveryOf(r *catalog.Route) (text string) {
	if r.AlwaysProxy {
		text += " The gateway sends the file itself, unless it is too large."
	}
	for _, platform := range r.Platforms() {
		text += " Clients on " + platform + " get " + r.PlatformURLs[platform] + " instead."
	}
	return text
}

// chooseOrigin explains which origin the client gets. m is nil if the gateway doesn't redirect by a route.
func (e *explainer) chooseOrigin(r *Rule, m *Match) {
	mirrors, origins := r.mirrorList(), r.origins()
	general := len(origins) - len(mirrors)
	if general <= 0 {
		return
	}

	var order []int // indexes into origins: the client's mirrors, then the general origins
	if e.client != nil {
		for _, i := range catalog.MirrorsFor(nil, mirrors, *e.client) {
			order = append(order, general+int(i))
		}
	}
	hasMirror := len(order) > 0
	for i := range general {
		order = append(order, i)
	}

	chosen, ok := e.tryOrigins(r, m, order)
	if !ok || len(mirrors) == 0 {
		return
	}

	ending := "."
	if m == nil { // the explanation has no Location, so name the origin here
		ending = ": " + origins[chosen] + "."
	}
	switch {
	case e.client == nil:
		var places []string
		for _, mirror := range mirrors {
			places = append(places, mirror.For...)
		}
		e.out.Summary += " Clients from " + strings.Join(places, ", ") + " get a mirror."
	case chosen >= general:
		e.out.Summary += " This client gets the mirror for " + strings.Join(mirrors[chosen-general].For, ", ") + ending
	case hasMirror:
		e.out.Summary += " So this client gets the general origin" + ending
	case e.client.Addr.IsValid() && e.client.Country == "":
		e.out.Summary += " No mirror is for this client, whose country is unknown."
	default:
		e.out.Summary += " No mirror is for this client."
	}

	askedByPlace := e.client != nil && !e.client.Addr.IsValid()
	if askedByPlace && e.opts.Located != nil && !e.opts.Located() {
		e.out.Summary += " But this node has no network database, so it doesn't know which clients are there."
	}
}

// tryOrigins tries the origins in the given order, and returns the index of the first that works. If all have problems, it chooses
// the first origin. It sets the location, and explains the problems. ok is false if the request can't be redirected.
func (e *explainer) tryOrigins(r *Rule, m *Match, order []int) (chosen int, ok bool) {
	origins := r.origins()
	for n, i := range order {
		location := origins[i]
		if m != nil {
			var err error
			if location, _, err = m.Expand(i); err != nil {
				reason := "request can't be redirected (" + err.Error() + "), so the response is 404."
				e.fail(e.out.Summary + " But the " + reason)
				e.out.Failure = "The " + reason
				return 0, false
			}
		}

		host, problem := e.problem(r, location)
		isBestSoFar := n == 0 || problem == ""
		if m != nil && isBestSoFar {
			e.out.Location = location
		}
		if problem == "" {
			return i, true
		}
		e.out.Summary += " " + host + " " + problem + "."
	}
	return order[0], true
}

// problem returns the host of an origin, and the reason why clients aren't sent there. problem is empty if the origin is usable.
func (e *explainer) problem(r *Rule, location string) (host, problem string) {
	scheme, rest, ok := strings.Cut(location, "://")
	if !ok { // a registry
		scheme, rest = "https", location
		if r.usesPlainHTTP() {
			scheme = "http"
		}
	}

	host = rest[:strings.IndexAny(rest+"/", "/?#")]
	if e.opts.Lacks != nil && e.opts.Lacks(location) {
		return host, "lacks this file"
	}
	if e.opts.Problem == nil {
		return host, ""
	}

	id := ""
	if r.Package != nil {
		id = r.Package.ID
	}
	return host, e.opts.Problem(id, scheme, host)
}

// usesPlainHTTP reports whether the registry of an image or collection is reached without TLS.
func (r *Rule) usesPlainHTTP() bool {
	if r.Package != nil {
		return r.Package.Image.PlainHTTP
	}
	return r.Collection.PlainHTTP
}

// resolveLatest finds the version that "latest" stands for.
func (e *explainer) resolveLatest(m *Match) {
	if e.opts.Latest == nil {
		return
	}

	version, err := e.opts.Latest(m)
	switch {
	case version == "latest":
		e.out.Summary += " The origin has a file at “latest”, so this isn't replaced by a version."
	case version != "" && m.Rule.shortLink:
		e.out.Summary += " The route fills in the version " + version + "."
	case version != "":
		e.out.Summary += " The latest version is " + version + "."
	case err != nil && m.Rule.shortLink:
		e.fail(e.out.Summary + " But the response is an error, because the version is unknown (" + err.Error() + ").")
		e.out.Failure = "The version is unknown (" + err.Error() + ")."
	case err != nil:
		e.out.Summary += " The latest version is unknown (" + err.Error() + ")."
	}
}
