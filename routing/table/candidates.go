package table

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table/template"
)

// Choice is what the gateway has chosen for a request.
type Choice struct {
	Path, Query string // after double and trailing slashes were corrected
	Image       string // the repository, if the request is for one
	Rule        *Rule  // nil if no rule serves the request
	Instead     string // what is tried before the routes, such as "the install script"; may be empty
}

// maxCandidates limits how many rules an explanation lists. A host may have thousands that nearly match.
const maxCandidates = 50

// Candidates returns the visible rules that match a request or nearly do, in the order in which they are tried. If a rule was
// chosen, it also returns a summary of why.
func (h *Host) Candidates(c Choice, viewer Viewer) (list []Candidate, summary string) {
	found := candidates{}
	m := new(Match)
	if c.Image != "" {
		found.addImages(h, c.Image)
	} else {
		found.addRoutes(h, c, m)
	}

	all := len(found)
	found = slices.DeleteFunc(found, func(c Candidate) bool { return !viewer.Sees(c.Owner, c.rule.Package) })
	sortAsTried(found, func(c Candidate) *Rule { return c.rule })
	for i := range found {
		found[i].Wins = found[i].rule == c.Rule
		found[i].Why = found[i].verdict(c, m)
	}

	if c.Rule != nil {
		summary = found.summary(c.Rule, len(found) == all)
	}
	return found[:min(len(found), maxCandidates)], summary
}

type candidates []Candidate

// addImages adds the images and collections for a repository's name.
func (l *candidates) addImages(h *Host, name string) {
	h.allNamed(ImageRule, func(r *Rule) bool {
		if r.key() == name {
			l.add(r, true, nil)
		}
		return true
	})
	h.allNamed(CollectionRule, func(r *Rule) bool {
		if strings.HasPrefix(name, r.key()) {
			l.add(r, r.rest.image.match(name), nil)
		}
		return true
	})
}

// addRoutes adds the routes for a path, and the chosen Python project. It leaves the result of matching the routes in m.
func (l *candidates) addRoutes(h *Host, c Choice, m *Match) {
	if c.Rule != nil && c.Rule.Kind == PythonRule {
		l.add(c.Rule, true, nil)
	}

	if !h.Match(c.Path, c.Query, m) && c.Rule != nil && c.Rule.Route != nil {
		h.MatchEvent(c.Path, c.Query, m)
	}
	h.rules(func(r *Rule) bool {
		l.consider(r, m)
		return true
	})
}

// consider adds a rule if it matches the path.
func (l *candidates) consider(r *Rule, m *Match) {
	var c template.Captures
	path, p := m.subject.Path(), r.pattern
	switch {
	case p == nil: // a catch-all
		if strings.HasPrefix(path, r.key()) {
			l.add(r, true, nil)
		}
	case !strings.HasPrefix(path, p.beginning()):
		return
	case p.match(&m.subject, &c):
		l.add(r, true, p.appendVars(nil, &c))
	case r.Kind != RegexpRule && p.incoming.MatchPath(&m.subject, &c):
		l.add(r, false, nil)
		(*l)[len(*l)-1].Why = "It does not match: " + p.incoming.Missing(&m.subject) + "."
	}
}

func (l *candidates) add(r *Rule, matches bool, vars []Var) {
	*l = append(*l, Candidate{RuleRef: r.ref(), Matches: matches, Variables: vars, rule: r})
}

// verdict returns why a candidate is selected or not.
func (c *Candidate) verdict(chosen Choice, m *Match) string {
	switch {
	case c.Wins:
		return selectedVerdict(chosen.Rule, m)
	case c.Matches && chosen.Rule != nil:
		return "It also matches, but " + chosen.Rule.beats(c.rule, theSelected) + "."
	case c.Matches:
		return "It also matches, but " + chosen.Instead + " is tried first."
	}
	return cmp.Or(c.Why, "It does not match.")
}

func selectedVerdict(r *Rule, m *Match) string {
	gatewayAnswers := r.Route != nil && m.Origins() == 0
	switch {
	case !gatewayAnswers:
		return "Selected."
	case r.Kind == EventRule:
		return "Selected. It accepts events by POST."
	case r.Route.Kind == catalog.CheckRoute:
		return "Selected. The response is the newest version."
	}
	return "Selected. It has no outgoing URL, so the response is 200."
}

// summary says why a rule was chosen. isWhole is false if some candidates are hidden.
func (l candidates) summary(chosen *Rule, isWhole bool) string {
	serves := "The " + chosen.String() + " serves it."
	others := slices.DeleteFunc(slices.Clone(l), func(c Candidate) bool { return !c.Matches || c.Wins })

	switch {
	case len(others) > 0:
		next := others[0]
		return fmt.Sprintf("%s %d routes match; compared with the next one, %s, %s.", serves, len(others)+1, next.Pattern, chosen.beats(next.rule, theSelected))
	case isWhole:
		return serves + " No other route matches."
	}
	return serves
}
