package table

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table/template"
)

// Limits of a search for loops.
const (
	maxRedirects = 20     // in a row; browsers follow no more
	maxExits     = 10_000 // rules that could end a loop
)

// Loop reports whether a route leads back to itself, possibly through other routes and hosts. It returns an example of the URLs on the
// way, or nil if some request for the route leaves the gateway. origin is the index of an outgoing URL in [catalog.Route.Targets]. The
// callback "here" reports whether a port in a URL belongs to the gateway; it gets "" if the URL has none.
//
// Domains of the package's owner count as served even if their claim isn't verified yet.
func (t *Table) Loop(p *catalog.Package, route *catalog.Route, origin int, here func(port string) bool) []string {
	rule, errs := compileRoute(p.Type, route)
	if errs != nil || origin >= len(route.Targets()) {
		return nil
	}

	w := walker{t: t, p: p, route: route, origin: origin, here: here, exits: maxExits}
	platform := origin - len(route.Origins()) // the URLs for platforms come last
	if platform >= 0 {
		w.origin = 0
		w.platform = route.Platforms()[platform]
	}

	var loop []hop
	newChange(t).hostsOf(p, func(name string) {
		host := t.hostFor(name, p.Owner)
		if loop == nil && host != nil && rule.at(name) {
			loop = w.loopFrom(host, rule)
		}
	})
	return urls(loop)
}

// loopFrom returns the redirects of a request for the route's rule on a host, or nil if some sample request doesn't loop.
func (w *walker) loopFrom(host *Host, rule *Rule) []hop {
	var loop []hop
	for _, target := range rule.Requests(sampleValues) {
		hops, ends := w.follow(host, target)
		if ends {
			return nil
		}
		if loop == nil {
			loop = hops
		}
	}

	if loop == nil || w.canExit(loop) {
		return nil
	}
	return loop
}

// hostFor returns a host like [Table.Host], or the owner's host if the name isn't served.
func (t *Table) hostFor(name, owner string) *Host {
	h := t.Host(name)
	if h != nil {
		return h
	}
	return t.claimed(name, owner)
}

// Requests returns sample paths, with queries, that a rule may serve. Each filler in turn is used as the value of all variables.
func (r *Rule) Requests(fillers []string) (targets []string) {
	if r.Kind == RegexpRule {
		for _, path := range r.rest.re.samples(fillers) {
			target := template.EscapePath(path)
			if r.pattern.matches(target) {
				targets = append(targets, target)
			}
		}
		return targets
	}

	in := r.asTemplate()
	if in != nil {
		targets = in.Samples(fillers)
	}
	return slices.Compact(targets)
}

// asTemplate returns a template for the requests that a rule matches, or nil for a regular
// expression.
func (r *Rule) asTemplate() *template.Incoming {
	switch r.Kind {
	case TemplateRule, EventRule:
		return &r.pattern.incoming
	case RegexpRule:
		return nil
	}

	in, err := template.ParseIncoming(strings.TrimSuffix(r.Route.IncomingPath, "*") + "{+rest}")
	if err != nil {
		return nil
	}
	return in
}

// leadsTo returns a template for the requests that follow a redirect to an outgoing URL of the
// rule, or nil if the URL can't be matched.
func (r *Rule) leadsTo(origin int) *template.Incoming {
	_, url, _ := strings.Cut(r.Route.Origins()[origin], "://")
	i := strings.IndexAny(url, "/?#{")
	if i < 0 {
		i = len(url)
	}
	url, _, _ = strings.Cut(url[i:], "#")
	if url == "" || url[0] == '?' {
		url = "/" + url
	}

	if r.Kind == CatchAllRule {
		url, _, _ = strings.Cut(url, "?")
		url = strings.TrimSuffix(strings.TrimSuffix(url, "*"), "/") + "/{+rest}"
	}

	in, err := template.ParseIncoming(url)
	if err != nil {
		return nil
	}
	return in
}

// expandWith expands a template with the given values, and with filler for missing ones.
func expandWith(in *template.Incoming, values map[string]string, filler string) (string, bool) {
	all := make(map[string]string, in.Variables())
	for _, n := range in.Names() {
		if v, ok := values[n]; ok {
			all[n] = v
		} else {
			all[n] = filler
		}
	}
	u, err := in.Expand(all)
	return u, err == nil
}

// hop is a request that a rule redirects.
type hop struct {
	host   *Host
	target string // path and query
	rule   *Rule
	origin int

	in, out *template.Incoming // set by canExit: templates for this request, and for the request after the redirect
}

// walker follows the redirects of one route.
type walker struct {
	t      *Table
	p      *catalog.Package
	route  *catalog.Route
	origin int
	here   func(port string) bool
	exits  int // number of rules that may still be checked
	m      Match

	platform string // of the client; empty if it gets the general URLs
}

// follow follows the redirects of a request for the route. The result "ends" is true if the redirects end at a response or leave
// the gateway. If the route doesn't serve the request, hops is nil and ends is false.
func (w *walker) follow(host *Host, target string) (hops []hop, ends bool) {
	for len(hops) < maxRedirects {
		path, query, _ := strings.Cut(target, "?")
		if !host.Match(path, query, &w.m) || host.answersBefore(path, query, w.m.Rule) {
			return hops, hops != nil
		}

		w.m.ChoosePlatform(w.platform)
		r := w.m.Rule
		origin := 0
		if r.Package.ID == w.p.ID && r.Route.ID == w.route.ID {
			origin = w.origin // as if the preceding origins were down
		} else if hops == nil {
			return nil, false
		}

		if w.m.Origins() == 0 { // the gateway answers itself
			return hops, true
		}
		location, at, err := w.m.Expand(origin)
		if err != nil {
			return hops, true
		}
		hops = append(hops, hop{host: host, target: target, rule: r, origin: origin})

		host = w.hostOf(at)
		if host == nil {
			return hops, true
		}
		target = requestTarget(location, at)
	}
	return hops, false
}

// requestTarget returns the path and query that a client sends for a URL with a host[:port].
func requestTarget(location, host string) string {
	_, rest, _ := strings.Cut(location, "://")
	target, _, _ := strings.Cut(rest[len(host):], "#")
	if !strings.HasPrefix(target, "/") {
		return "/" + target
	}
	return target
}

// hostOf returns the gateway's host for the host[:port] of a URL, or nil.
func (w *walker) hostOf(at string) *Host {
	name, port, _ := strings.Cut(strings.ToLower(at), ":")
	if !w.here(port) {
		return nil
	}
	return w.t.hostFor(strings.TrimSuffix(name, "."), w.p.Owner)
}

// answersBefore reports whether the path is served by images, pixels or a package index, which take
// precedence over the rule.
func (h *Host) answersBefore(path, query string, r *Rule) bool {
	isPixel := path == "/a.png" && h.HasPixels()
	inIndex := strings.HasPrefix(path, "/simple/") && h.HasPython()
	ruleYieldsToIndex := r.Kind == CatchAllRule || !r.BelowSimple()
	isProject := inIndex && ruleYieldsToIndex
	return isPixel || isProject || h.ServesImages(path, query, new(Match))
}

// canExit reports whether some requests may leave the loop, because another rule serves a part of
// its URLs. For example, /files/{version}.zip does so if /* redirects to /files/*.
func (w *walker) canExit(loop []hop) bool {
	for i, h := range loop {
		loop[i].in, loop[i].out = h.rule.asTemplate(), h.rule.leadsTo(h.origin)
	}

	for i := range loop[:len(loop)-1] {
		if slices.ContainsFunc(loop[:i], func(h hop) bool { return h.rule == loop[i].rule }) {
			return false // the loop is complete
		}

		allStay := loop[i+1].host.rules(func(exit *Rule) bool {
			w.exits--
			return !w.exitsThrough(loop[:i+1], exit) && w.exits > 0 // at the limit, assume that there is an exit
		})
		if !allStay {
			return true
		}
	}
	return false
}

// exitsThrough reports whether the hops can redirect some request to the rule "exit", such that the chain of redirects ends.
func (w *walker) exitsThrough(hops []hop, exit *Rule) bool {
	for _, target := range exit.Requests(sampleValues) {
		first, ok := requestTo(hops, target)
		if !ok {
			continue
		}

		_, ends := w.follow(hops[0].host, first)
		if ends {
			return true
		}
	}
	return false
}

// requestTo returns the request that the hops redirect to target.
func requestTo(hops []hop, target string) (string, bool) {
	var s template.Subject
	var c template.Captures
	for _, h := range slices.Backward(hops) {
		path, query, _ := strings.Cut(target, "?")
		if h.in == nil || h.out == nil || !s.Reset(path, query) || !h.out.Match(&s, &c) {
			return "", false
		}

		values := make(map[string]string, c.Len())
		for i, n := range h.out.Names() {
			values[n] = c.Value(i)
		}
		var ok bool
		target, ok = expandWith(h.in, values, sampleValues[0])
		if !ok {
			return "", false
		}
	}
	return target, true
}

// urls returns the URLs of a loop without schemes, up to the first repetition. If no URL repeats, as when the URL grows with each
// redirect, it returns only the first few.
func urls(loop []hop) (list []string) {
	if loop == nil {
		return nil
	}
	for _, h := range loop {
		url := h.host.name + h.target
		if slices.Contains(list, url) {
			return append(list, url)
		}
		list = append(list, url)
	}
	return append(list[:min(len(list), 3):3], "…")
}
