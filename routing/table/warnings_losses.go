package table

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// loss records that a request for one route is served by another route of the same package, probably against the author's intent.
type loss struct {
	loser, winner *Rule
	sample        string // path with its query
	always        bool   // the loser gets no request
}

func (l loss) describe() string {
	winner := l.winner.Route.IncomingPath
	isLater := l.winner.ord > l.loser.ord
	reason := l.winner.beats(l.loser, "that route")

	const inOrder = "to try the routes in their order, set first_match: true"
	switch {
	case !l.always:
		return fmt.Sprintf("comes first, but %s serves %s, because %s; %s, or else swap the two", winner, l.sample, reason, inOrder)
	case l.loser.ordered:
		return fmt.Sprintf("is never used: %s serves %s, because it comes first; move it above that route, or remove it", winner, l.sample)
	case isLater:
		return fmt.Sprintf("is never used: %s serves %s, because %s; %s", winner, l.sample, reason, inOrder)
	}
	return fmt.Sprintf("is never used: %s serves %s, because %s; remove it, or move it above that route and set first_match: true", winner, l.sample, reason)
}

// findLosses returns at most one loss for each route of a package. complete is false if the time ran out.
func findLosses(p *catalog.Package, until time.Time) (losses []loss, complete bool) {
	if len(p.Routes) < 2 {
		return nil, true
	}

	rules := compilePackage(p, nil)
	s := &lossSearch{hosts: hostsOfRules(p, rules), words: literalSegments(rules), until: until, found: map[*Rule]loss{}, harmless: map[[2]*Rule]bool{}}

	// Try fewer samples per route in a large package. Such packages are generated, and their routes rarely overlap partially.
	const ofPackage, ofRoute = 10_000, 50
	s.enough = min(max(ofPackage/len(p.Routes), plainRounds), ofRoute)

	for i := 0; i < len(rules) && !s.isLate(); i++ {
		s.try(rules[i])
	}
	if !p.FirstMatch {
		s.tryTies(rules)
	}

	inOrder := func(a, b loss) int { return cmp.Compare(a.loser.ord, b.loser.ord) }
	return slices.SortedFunc(maps.Values(s.found), inOrder), !s.isLate()
}

// hostsOfRules returns a host for each different set of rules that the package has on its domains.
func hostsOfRules(p *catalog.Package, rules []*Rule) (hosts []*Host) {
	var names []string
	for _, d := range p.Domains {
		hasOwnRoutes := slices.ContainsFunc(p.Routes, func(r catalog.Route) bool { return r.Domain == d.Name })
		if hasOwnRoutes {
			names = append(names, d.Name)
		}
	}
	if len(names) < len(p.DomainNames()) {
		names = append(names, "") // stands for all domains without routes of their own
	}

	for _, name := range names {
		h := &Host{name: name}
		for _, r := range rules {
			if r.at(name) {
				h.put(1, r, true)
			}
		}
		hosts = append(hosts, h)
	}
	return hosts
}

// literalSegments returns some of the literal segments in the routes' paths. Using them as sample values reveals overlaps, such as
// between /{name}/latest and /rocket/{version}.
func literalSegments(rules []*Rule) (words []string) {
	const most = 32
	for _, r := range rules {
		for word := range strings.SplitSeq(r.Route.IncomingPath, "/") {
			isLiteral := word != "" && !strings.ContainsAny(word, `{}*?^$()[]|\`)
			if isLiteral && len(words) < most && !slices.Contains(words, word) {
				words = append(words, word)
			}
		}
	}
	return words
}

// lossSearch sends requests for the routes of a package to its hosts.
type lossSearch struct {
	hosts  []*Host
	words  []string
	enough int // how many samples to try for a route that is known to get requests
	until  time.Time

	found    map[*Rule]loss    // by loser
	harmless map[[2]*Rule]bool // pairs of a route and an exception to it

	match, others Match
}

func (s *lossSearch) isLate() bool { return time.Now().After(s.until) }

// try matches sample requests for a route, until the route is known to serve some of them.
func (s *lossSearch) try(r *Rule) {
	var first loss
	serves := false
	tried := 0

	for target := range r.samples(variedSamples, s.words) {
		for _, h := range s.hosts {
			path, query, _ := strings.Cut(target, "?")
			if !r.at(h.name) || !h.Match(path, query, &s.match) {
				continue
			}

			winner := s.match.Rule
			serves = serves || winner == r
			if first.winner == nil {
				first = loss{loser: r, winner: winner, sample: target, always: true}
			}
			if !r.ordered {
				s.compareOrder(r, winner, target)
				h.matching(target, &s.others, func(o *patternRule) bool {
					s.compareOrder(&o.Rule, winner, target)
					return false
				})
			}
		}

		tried++
		isSettled := serves && (r.ordered || tried >= s.enough)
		if isSettled || s.isLate() {
			return
		}
	}

	if !serves && first.winner != nil {
		s.found[r] = first
	}
}

// tryTies tries extra samples for each route that is listed above an older, equally specific route. The older route takes
// precedence, although nothing in the catalog file shows that.
func (s *lossSearch) tryTies(rules []*Rule) {
	above := map[tie][]*Rule{}
	for _, later := range rules {
		for _, r := range above[later.tie()] {
			if later.compare(r) < 0 && !s.isLate() {
				s.tryPair(r, later)
			}
		}
		above[later.tie()] = append(above[later.tie()], later)
	}
}

// tryPair tries sample requests that match both routes.
func (s *lossSearch) tryPair(r, later *Rule) {
	for target := range r.commonSamples(later) {
		for _, h := range s.hosts {
			path, query, _ := strings.Cut(target, "?")
			if r.at(h.name) && h.Match(path, query, &s.match) {
				s.compareOrder(r, s.match.Rule, target)
			}
		}
	}
}

// compareOrder records a loss if r matches a request that is served by winner, a route listed after r, and the two routes lead to
// different places. A web server that tries routes from top to bottom would answer that request differently.
func (s *lossSearch) compareOrder(r, winner *Rule, target string) {
	_, isKnown := s.found[r]
	pair := [2]*Rule{r, winner}
	if winner.ord <= r.ord || isKnown || s.harmless[pair] || !leadElsewhere(r, winner, target) {
		return
	}

	// A more specific route that is listed after a general route is meant as an exception. The author can't have expected the
	// general route to win, because the specific route would then never be used.
	if winner.tie() != r.tie() && r.covers(winner) {
		s.harmless[pair] = true
		return
	}
	s.found[r] = loss{loser: r, winner: winner, sample: target}
}

// leadElsewhere reports whether two routes that match a request give it different locations.
func leadElsewhere(a, b *Rule, target string) bool {
	path, query, _ := strings.Cut(target, "?")
	locationOf := func(r *Rule) (location string) {
		alone := &Host{name: r.Route.Domain}
		alone.put(1, r, true)

		var m Match
		if alone.Match(path, query, &m) {
			location, _, _ = m.Location(0) // empty for a route that only counts
		}
		return location
	}
	return locationOf(a) != locationOf(b) || a.Route.Version != b.Route.Version
}
