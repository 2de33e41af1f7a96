package table

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/table/template"
)

// class returns the rule's kind for the purpose of precedence. It breaks ties between rules with equally long literal prefixes.
func (r *Rule) class() RuleKind {
	if r.Kind == EventRule {
		return TemplateRule // both have a path with variables
	}
	return r.Kind
}

// compare orders the rules of a host as they are tried: images, collections, Python projects, and then routes. Routes are ordered
// by the length of their literal prefix, then by kind, specificity, age and ID.
func (r *Rule) compare(o *Rule) int {
	switch {
	case r.Route != nil && o.Route != nil && r.prefix() != o.prefix():
		return cmp.Compare(o.prefix(), r.prefix())
	case r.class() != o.class():
		return cmp.Compare(r.class(), o.class())
	case r.rank != o.rank:
		return cmp.Compare(o.rank, r.rank)
	}
	return cmp.Or(
		r.created().Compare(o.created()),
		strings.Compare(r.routeID(), o.routeID()),
		strings.Compare(r.id(), o.id()),
		cmp.Compare(r.ord, o.ord),
	)
}

// sortAsTried sorts items by their rules: by [Rule.compare], except that the rules of a package with first_match are rearranged
// among themselves into the package's order. Requests are decided in match.go, which must give the same order.
func sortAsTried[T any](items []T, ruleOf func(T) *Rule) {
	slices.SortFunc(items, func(a, b T) int { return ruleOf(a).compare(ruleOf(b)) })

	places := map[*catalog.Package][]int{}
	for i, item := range items {
		r := ruleOf(item)
		if r.ordered {
			places[r.Package] = append(places[r.Package], i)
		}
	}
	for _, at := range places {
		sortPlaces(items, at, func(a, b T) int { return cmp.Compare(ruleOf(a).ord, ruleOf(b).ord) })
	}
}

// sortPlaces sorts the items at the given ascending indexes, and leaves the others where they are.
func sortPlaces[T any](items []T, at []int, compare func(a, b T) int) {
	sorted := slicesx.Map(at, func(i int) T { return items[i] })
	slices.SortFunc(sorted, compare)
	for n, i := range at {
		items[i] = sorted[n]
	}
}

// tie is a key that is equal for routes that may match the same request and whose precedence depends only on their age.
type tie struct {
	class     RuleKind
	rank      uint64
	beginning string
}

func (r *Rule) tie() tie {
	if r.Kind == RegexpRule { // it may match anywhere in a path
		return tie{class: RegexpRule, rank: r.rank}
	}
	return tie{r.class(), r.rank, r.beginning()}
}

// theSelected is the usual name of the winner in [Rule.beats].
const theSelected = "the selected one"

// beats returns the reason why r is tried before o, as an English clause. The parameter "name" is what the clause calls r.
func (r *Rule) beats(o *Rule, name string) string {
	switch {
	case r.ordered && r.id() == o.id():
		return name + " comes first in the package, which has first_match"
	case r.ordered && r.compare(o) > 0:
		return name + "'s package has a more specific route, and with first_match it uses the first that matches"
	case r.Route != nil && o.Route != nil && r.prefix() != o.prefix():
		return name + fmt.Sprintf(" starts with more literal text (%d bytes instead of %d)", r.prefix(), o.prefix())
	case r.class() != o.class():
		return fmt.Sprintf("%s routes are tried before %s routes", r.Kind, o.Kind)
	case r.rank>>16 != o.rank>>16:
		return name + fmt.Sprintf(" has more literal characters (%d instead of %d)", r.literalBytes(), o.literalBytes())
	case r.rank != o.rank:
		return name + fmt.Sprintf(" has fewer variables (%d instead of %d)", r.variableCount(), o.variableCount())
	case !r.created().Equal(o.created()):
		return name + fmt.Sprintf(" is older (%s instead of %s)", r.created().UTC().Format(time.DateTime), o.created().UTC().Format(time.DateTime))
	}
	return "both are equally specific and equally old, so the smaller ID is selected"
}

// specificity returns a number by which templates are sorted: by the longest literal prefix, then
// the most literal characters, then the fewest variables.
func specificity(t *template.Incoming) uint64 {
	return rankOf(t.Prefix(), t.Literals(), t.Variables())
}

// rankOf packs the length of a rule's literal prefix, its literal bytes and its variables into one number, which is greater
// for more specific rules.
func rankOf(prefix, literals, variables int) uint64 {
	return prefixRank(prefix) | uint64(literals)<<16 | uint64(0xffff-variables)
}

// prefixRank returns the rank of a rule for which only the literal prefix counts.
func prefixRank(prefix int) uint64 { return uint64(prefix) << 32 }

// prefix returns the number of literal bytes with which a route's path begins.
func (r *Rule) prefix() int { return int(r.rank >> 32) }

func (r *Rule) literalBytes() int { return int(r.rank >> 16 & 0xffff) }

func (r *Rule) variableCount() int { return 0xffff - int(r.rank&0xffff) }

func (r *Rule) created() time.Time {
	switch {
	case r.Route != nil && !r.Route.CreatedAt.IsZero():
		return r.Route.CreatedAt
	case r.Package != nil:
		return r.Package.CreatedAt
	}
	return r.Collection.CreatedAt
}
