package serverconfig

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
)

const gone = "410"

var (
	// unsafeText matches all characters that may mean something to Caddy, nginx or a browser.
	unsafeText = regexp.MustCompile(`[^A-Za-z0-9 .,:-]`)

	// escapedSuffix is [versioning.BuildSuffix] for URLs, in which apt percent-encodes "~" and "+".
	escapedSuffix = strings.Replace(versioning.BuildSuffix, "[~+]", "(?:[~+]|%7E|%2B)", 1)

	// exprTokens matches the tokens of a regular expression that may contain a parenthesis: escapes, character classes, and the
	// opening and closing parentheses of groups.
	exprTokens = regexp.MustCompile(`\\.|\[\^?\]?(?:\\.|[^\]])*\]|\(\??|\)`)
)

// goneText returns the body of a response for a withdrawn version, as HTML. To a shell, it is a comment.
func goneText(p *catalog.Package, w *catalog.Withdrawal) string {
	return "# " + unsafeText.ReplaceAllStringFunc(releases.Withdrawn(p, w), func(c string) string { return fmt.Sprintf("&#%d;", []rune(c)[0]) })
}

// withdrawals yields a regular expression and the response body for each withdrawn version of a rule's package.
func withdrawals(r *table.Rule) func(yield func(expr, text string) bool) {
	return func(yield func(expr, text string) bool) {
		for i := 0; r.Package != nil && i < len(r.Package.Withdrawn); i++ {
			w := &r.Package.Withdrawn[i]
			expr := strings.NewReplacer(".", "[.]", "+", "(?:[+_]|%2B)", "!", "(?:!|%21)").Replace(catalog.BareVersion(w.Version))
			if w.UndoneAt.IsZero() && !yield("(?i:v?"+expr+")", goneText(r.Package, w)) {
				return
			}
		}
	}
}

// withdrawn returns the responses for the withdrawn versions that one expression of a route matches.
func (w *writer) withdrawn(r *table.Rule, m match) (list []response) {
	_, tag, _ := releases.Locate(*r.Route.OutgoingURL)
	if _, fixed := versioning.SplitTag(tag); versioning.Withdrawal(r.Package, fixed) != nil {
		return []response{{about: r.String(), expr: m.expr + end(m), code: gone, text: goneText(r.Package, versioning.Withdrawal(r.Package, fixed))}}
	}
	named := slices.IndexFunc(m.groups, func(name string) bool { return name == variables.Version || r.Overrides[name] == variables.Version })
	for version, text := range withdrawals(r) {
		for i, name := range m.groups {
			other := "[^?/&]*"
			if name == "*" || slices.Contains(m.slashes, name) || strings.Contains(r.Route.IncomingPath, "{+"+name+"}") {
				other = "[^?]*"
			}
			value := version
			if strings.Contains(version, "[.]") { // only dotted versions get a suffix: 2026-12-30 isn't a build of 2026
				value += "(?:" + escapedSuffix + "[^?/&]*)?"
			}
			if named < 0 {
				value = "(?:" + other + "[-_/@])?" + value + "(?:(?:/|[-_.][A-Za-z])" + other + ")?"
				w.differ(r.String(), "all addresses with a withdrawn version in a variable get 410, also pages and its pre-releases")
			} else if i != named {
				continue
			}
			list = append(list, response{about: r.String(), expr: replaceGroup(m.expr, i, value) + end(m), code: gone, text: text})
		}
	}
	return list
}

// replaceGroup replaces the content of the n-th capturing group in an expression, counting from 0.
func replaceGroup(expr string, n int, content string) string {
	start, depth := 0, 0
	for _, at := range exprTokens.FindAllStringIndex(expr, -1) {
		switch token := expr[at[0]:at[1]]; {
		case depth == 0 && token == "(":
			if n--; n < 0 {
				start, depth = at[1], 1
			}
		case depth > 0 && token[0] == '(':
			depth++
		case depth > 0 && token == ")":
			if depth--; depth == 0 {
				return expr[:start] + content + expr[at[0]:]
			}
		}
	}
	panic("static: an expression lacks a group: " + expr)
}
