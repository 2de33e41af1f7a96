package table

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/table/template"
)

// sampleTargets returns paths with queries that stand for all requests of a route. Some may not match it.
func (r *Rule) sampleTargets() []string {
	targets := r.Requests(sampleValues)
	if r.Kind != RegexpRule {
		return targets
	}
	tree, err := syntax.Parse(r.rest.re.src, syntax.Perl)
	if err != nil {
		return targets
	}

	eachBranch(tree, func() {
		var path strings.Builder
		writeSample(&path, tree, "1")
		targets = append(targets, template.EscapePath("/"+strings.TrimPrefix(path.String(), "/")))
	})
	return targets
}

// eachBranch replaces each choice in an expression by one of its branches at a time, and calls visit. So
// (linux|darwin) and (\.sig)? get a sample for each of their forms.
func eachBranch(re *syntax.Regexp, visit func()) {
	whole := *re
	for _, sub := range whole.Sub {
		if whole.Op == syntax.OpAlternate || whole.Op == syntax.OpQuest {
			*re = syntax.Regexp{Op: syntax.OpConcat, Sub: []*syntax.Regexp{sub}}
			visit()
		}
		eachBranch(sub, visit)
	}
	*re = whole
}

var (
	alternatives = regexp.MustCompile(`\{\s*([^,} ]*)[^}]*\}`) // the group captures the first alternative
	fillStars    = []*strings.Replacer{strings.NewReplacer("**", "x0", "*", "x0"), strings.NewReplacer("**", "1y/1y/1y", "*", "1y")}
)

// sampleImages returns names that stand for all images of a collection's pattern. Every alternative in braces appears in at least
// one name.
func sampleImages(pattern string) (names []string) {
	variants := []string{pattern}
	for _, at := range alternatives.FindAllStringIndex(pattern, -1) {
		for choice := range strings.SplitSeq(pattern[at[0]+1:at[1]-1], ",") {
			variants = append(variants, pattern[:at[0]]+strings.TrimSpace(choice)+pattern[at[1]:])
		}
	}

	for _, variant := range variants {
		for _, fill := range fillStars {
			names = append(names, fill.Replace(alternatives.ReplaceAllString(variant, "$1")))
		}
	}
	return slices.Compact(names)
}
