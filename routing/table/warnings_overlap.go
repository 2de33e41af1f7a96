package table

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table/template"
)

// Conflict describes two rules of one host that can match the same URL. That isn't an error, because precedence decides which rule
// serves the URL, but owners should know.
type Conflict struct {
	Host   string  `json:"host"`
	Rule   RuleRef `json:"rule"`   // a rule of one of the packages being checked
	Other  RuleRef `json:"other"`  // the one that overlaps
	Sample string  `json:"sample"` // a URL without scheme that both match
	Wins   string  `json:"wins"`   // a sentence: which of them serves the sample, and why
}

func (c Conflict) String() string {
	return fmt.Sprintf("on %s, %s %s of %s/%s and %s %s of %s/%s both match %s: %s", c.Host,
		c.Rule.Kind, c.Rule.Pattern, c.Rule.Owner, c.Rule.Package,
		c.Other.Kind, c.Other.Pattern, c.Other.Owner, c.Other.Package, c.Sample, c.Wins)
}

// Limits of a search for overlaps. It usually takes microseconds for each rule.
const (
	maxOverlaps    = 10 // for one rule on one host
	maxConflicts   = 100
	maxOverlapTime = 3 * time.Second

	// The index can't tell some routes apart, such as regular expressions without a literal. A search then has to compare them in
	// pairs, so it gets this shorter time limit.
	maxPairsTime   = 400 * time.Millisecond
	triesPerSample = 20      // the most rules that a sample usually tries if the index is effective
	freeTries      = 100_000 // tries before maxPairsTime can apply, so that the result for small hosts doesn't depend on time
)

// Conflicts finds the rules of other packages that can match the same URL as a rule of the given packages, on the same host. The
// packages may be in the table or about to enter it. complete is false if there may be more. [RouteWarnings] compares the routes
// of one package.
//
// Conflicts generates a few sample URLs for each rule, and matches them against the other rules. So it finds routes of the same
// form, and a fixed path below a variable one, but not every overlap of routes with variables in different segments. A catch-all is
// meant to take the requests that other routes leave, so it only conflicts with routes that it takes precedence over, and with the
// same catch-all.
func (t *Table) Conflicts(pkgs ...*catalog.Package) (found []Conflict, complete bool) {
	s := newOverlapSearch(maxConflicts)
	s.include = func(a, b *Rule) bool { return a.id() != b.id() }
	s.packages(t, pkgs)
	return s.conflicts()
}

// ConflictsWithOthers is [Table.Conflicts] for one package.
func (t *Table) ConflictsWithOthers(pkg *catalog.Package) []Conflict {
	found, _ := t.Conflicts(pkg)
	return found
}

// maxTies is the maximum number of warnings about an export.
const maxTies = 10

// ExportWarnings names the routes of different packages that serve a URL only because they are older. An exported catalog doesn't
// record when routes were created, so another route may serve the URL after an import. Only the packages of the given owners are
// checked, or all packages if owners is nil.
func (t *Table) ExportWarnings(owners []string) (texts []string) {
	hosts := t.hostsWhere(func(h *Host) bool {
		isAsked := owners == nil || slices.Contains(owners, h.owner)
		mayHaveTwoRules := h.more != nil || h.patterns.count() > 1
		return isAsked && mayHaveTwoRules
	})

	s := newOverlapSearch(maxTies)
	s.include = func(a, b *Rule) bool { return a.Kind == b.Kind && a.rank == b.rank && a.id() != b.id() }
	for _, h := range hosts {
		s.within(h, h.Rules())
	}

	found, complete := s.conflicts()
	for _, c := range found {
		texts = append(texts, c.String()+"; a catalog file has no ages of routes, so the other one may serve it elsewhere: change one of the paths")
	}
	if !complete {
		texts = append(texts, "the remaining packages were not checked for routes with the same path")
	}
	return texts
}

// overlap is two rules that match the same request.
type overlap struct {
	host        string
	rule, other *Rule
	sample      string // path with its query
}

// overlapSearch finds the rules that match requests for other rules. It uses the index of a host, so it
// doesn't compare each rule with all others.
type overlapSearch struct {
	include func(a, b *Rule) bool // nil: all
	most    int                   // maximum length of found
	start   time.Time
	ended   bool // the search has reached its limit on results or time

	found    []overlap
	partners map[*Rule][]*Rule // the rules that each rule overlaps with on the current host
	request  Match
	samples  int // number of requests so far
}

func newOverlapSearch(most int) *overlapSearch {
	return &overlapSearch{most: most, start: time.Now()}
}

// stop reports whether the search has to end early.
func (s *overlapSearch) stop() bool {
	s.ended = s.ended || time.Since(s.start) > s.timeLimit()
	return s.ended
}

func (s *overlapSearch) timeLimit() time.Duration {
	if s.request.search.tried > freeTries+triesPerSample*s.samples {
		return maxPairsTime
	}
	return maxOverlapTime
}

// packages finds where the rules of the given packages overlap with each other, or with the rules of other packages.
func (s *overlapSearch) packages(t *Table, pkgs []*catalog.Package) {
	given := make(map[string]bool, len(pkgs))
	type claim struct{ name, owner string }
	rules := make(map[claim][]*Rule)
	var claims []claim
	for _, p := range pkgs {
		given[p.ID] = true
		compiled := compilePackage(p, nil)
		newChange(t).hostsOf(p, func(name string) {
			at := claim{name, p.Owner}
			if rules[at] == nil {
				claims = append(claims, at)
			}
			for _, r := range compiled {
				if r.at(name) {
					rules[at] = append(rules[at], r)
				}
			}
		})
	}

	for _, at := range claims {
		h := &Host{name: at.name}
		for _, r := range rules[at] {
			h.put(1, r, true)
		}
		if len(pkgs) > 1 {
			s.within(h, rules[at])
		}

		stored := t.claimed(at.name, at.owner)
		if stored != nil {
			s.between(h, rules[at], stored, func(r *Rule) bool { return r.Package != nil && !given[r.Package.ID] })
		}
	}
}

// within finds the overlaps between the rules of a host.
func (s *overlapSearch) within(h *Host, rules []*Rule) {
	s.partners = make(map[*Rule][]*Rule)
	for _, r := range rules {
		if s.stop() {
			return
		}
		s.matching(r, sampleValues, h, func(o *Rule, sample string) (enough bool) {
			switch {
			case o == r: // no overlap
			case cmp.Or(strings.Compare(r.id(), o.id()), cmp.Compare(r.ord, o.ord)) < 0:
				s.add(overlap{h.name, r, o, sample})
			default:
				s.add(overlap{h.name, o, r, sample})
			}
			return len(s.partners[r]) >= maxOverlaps
		})
	}
}

// between finds the overlaps between new rules and a stored host. h is a temporary host that holds the new rules. The callback
// "others" selects the stored rules to compare them with.
func (s *overlapSearch) between(h *Host, rules []*Rule, stored *Host, others func(*Rule) bool) {
	isGiven := func(r *Rule) bool { return !others(r) }
	allAreGiven := stored.rules(isGiven) && stored.allNamed(ImageRule, isGiven) && stored.allNamed(PythonRule, isGiven)
	if allAreGiven {
		return // for example, when an applied file contains all of the host's packages
	}

	s.partners = make(map[*Rule][]*Rule)
	for _, r := range rules {
		if s.stop() {
			return
		}
		s.matching(r, sampleValues, stored, func(o *Rule, sample string) (enough bool) {
			if others(o) {
				s.add(overlap{h.name, r, o, sample})
			}
			return len(s.partners[r]) >= maxOverlaps
		})
	}

	common := h.commonBeginning()
	stored.rules(func(o *Rule) bool {
		begins := o.beginning()
		mayOverlap := strings.HasPrefix(begins, common) || strings.HasPrefix(common, begins)
		if !mayOverlap || !others(o) {
			return true
		}

		s.matching(o, sampleValues[:1], h, func(r *Rule, sample string) (enough bool) {
			s.add(overlap{h.name, r, o, sample})
			return len(s.partners[o]) >= maxOverlaps
		})
		return !s.stop()
	})
}

// add adds an overlap, unless it is known or a rule has too many.
func (s *overlapSearch) add(o overlap) {
	known := s.partners[o.rule]
	hasTooMany := len(known) >= maxOverlaps || len(s.partners[o.other]) >= maxOverlaps
	if s.ended || hasTooMany || slices.Contains(known, o.other) {
		return
	}
	if s.include != nil && !s.include(o.rule, o.other) {
		return
	}

	if len(s.found) == s.most {
		s.ended = true
		return
	}

	s.partners[o.rule] = append(known, o.other)
	s.partners[o.other] = append(s.partners[o.other], o.rule)
	s.found = append(s.found, o)
}

// matching generates sample requests for r, using the given values for its variables. It calls yield with each rule of h that
// matches a sample, until yield returns true. A rule may be passed more than once.
func (s *overlapSearch) matching(r *Rule, values []string, h *Host, yield func(o *Rule, sample string) (enough bool)) {
	if r.pattern == nil && r.Kind != CollectionRule {
		for _, o := range h.withKey(r.Kind, r.key()) {
			if o.Kind == r.Kind && o.key() == r.key() && yield(o, r.address()) {
				return
			}
		}
	}
	if r.Route == nil {
		return
	}

	s.request.search.except = r.pattern
	for _, target := range r.Requests(values) {
		s.samples++
		enough := false
		h.matching(target, &s.request, func(o *patternRule) bool {
			if r.Kind != CatchAllRule || r.prefix() > o.prefix() {
				enough = enough || yield(&o.Rule, target)
			}
			return enough
		})
		if enough {
			return
		}
	}
}

// matching calls yield with the patterns that match a path with its query, until it returns true.
func (h *Host) matching(target string, m *Match, yield func(*patternRule) (enough bool)) {
	path, query, _ := strings.Cut(target, "?")
	if m.subject.Reset(path, query) {
		m.search.reset(&m.subject)
		m.search.each = yield
		m.search.find(h.patterns)
	}
}

// commonBeginning is the literal with which the paths of all patterns start.
func (h *Host) commonBeginning() (common string) {
	first := true
	h.patterns.all(func(r *patternRule) bool {
		begins := r.beginning()
		if first {
			common, first = begins, false
		}
		for !strings.HasPrefix(begins, common) {
			common = common[:len(common)-1]
		}
		return true
	})
	return common
}

// beginning is the literal with which all paths of a route start.
func (r *Rule) beginning() string {
	if r.pattern != nil {
		return r.pattern.beginning()
	}
	return r.key()
}

// address is a path that the rule serves, if it isn't a pattern.
func (r *Rule) address() string {
	switch r.Kind {
	case ImageRule:
		return "/v2/" + r.key() + "/manifests/latest"
	case PythonRule:
		return "/simple/" + r.key() + "/"
	}
	return strings.TrimSuffix(r.Route.IncomingPath, "*")
}

// conflicts describes the overlaps. complete is false if there may be more.
func (s *overlapSearch) conflicts() (found []Conflict, complete bool) {
	slices.SortStableFunc(s.found, func(a, b overlap) int {
		return cmp.Or(strings.Compare(a.host, b.host), strings.Compare(a.rule.id(), b.rule.id()), a.rule.compare(b.rule), a.other.compare(b.other))
	})
	for _, o := range s.found {
		found = append(found, o.describe())
	}
	return found, !s.ended
}

func (o overlap) describe() Conflict {
	winner, loser := inOrder(o.rule, o.other)
	ref := winner.ref()
	who := ref.Kind + " " + ref.Pattern
	if ref.Pattern == loser.ref().Pattern && ref.Package != "" {
		who = fmt.Sprintf("%s of %s/%s", ref.Kind, ref.Owner, ref.Package)
	}

	wins := who + " serves it: " + winner.beats(loser, theSelected)
	areRoutes := loser.Route != nil && winner.Route != nil
	if areRoutes && !loser.ordered && winner.covers(loser) {
		wins += "; the other one is never used there"
	}
	return Conflict{Host: o.host, Rule: o.rule.ref(), Other: o.other.ref(), Sample: o.host + o.sample, Wins: wins}
}

// inOrder returns two rules in the order in which they are tried.
func inOrder(a, b *Rule) (winner, loser *Rule) {
	if b.compare(a) < 0 {
		return b, a
	}
	return a, b
}

// beginning is the literal with which all matching paths start.
func (r *patternRule) beginning() string {
	if r.Kind == RegexpRule {
		return "/" + strings.TrimPrefix(r.rest.re.prefix, "/")
	}
	return r.incoming.LiteralPrefix()
}

// matches reports whether the rule matches a path with its query.
func (r *patternRule) matches(target string) bool {
	var s template.Subject
	var c template.Captures
	path, query, _ := strings.Cut(target, "?")
	return s.Reset(path, query) && r.match(&s, &c)
}

// sampleValues are values for variables in sample URLs.
var sampleValues = []string{"x", "1", "1.0.0", "a-1", "a/1"}
