package serverconfig

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

const gone = "410"

// exprTokens matches the tokens of a regular expression that may contain a parenthesis: escapes, character classes, and the
// opening and closing parentheses of groups.
var exprTokens = regexp.MustCompile(`\\.|\[\^?\]?(?:\\.|[^\]])*\]|\(\??|\)`)

// goneText returns the body of a response for a withdrawn version, as plain text. To a shell, it is a comment.
func goneText(p *catalog.Package, w *catalog.Withdrawal) string {
	return "# " + releases.Withdrawn(p, w)
}

// withdrawals returns the withdrawals in force of a rule's package.
func withdrawals(r *table.Rule) (list []*catalog.Withdrawal) {
	if r.Package == nil {
		return nil
	}

	for i, w := range r.Package.Withdrawn {
		if w.UndoneAt.IsZero() {
			list = append(list, &r.Package.Withdrawn[i])
		}
	}
	return list
}

var versionInURL = strings.NewReplacer(".", "[.]", "+", "(?:[+_]|%2B)", "!", "(?:!|%21)", ":", "(?::|%3A)", "@", "(?:@|%40)", "/", "(?:/|%2F)")

// versionExpr returns a regular expression for a version in a URL, with or without "v".
func versionExpr(version string) string {
	return "(?i:v?" + versionInURL.Replace(catalog.BareVersion(version)) + ")"
}

// withdrawalOfRoute returns the withdrawal that stops a route whatever its variables are, or nil. That is the case if the route's own
// path or its outgoing URL has the version. It asks the gateway's rule about requests whose variables have no version.
func withdrawalOfRoute(h *table.Host, r *table.Rule) *catalog.Withdrawal {
	if len(withdrawals(r)) == 0 {
		return nil
	}

	for _, target := range r.Requests([]string{"x.zip", "x", "0"}) {
		if w, matched := routing.WithdrawalAt(h, target); w != nil && matched == r {
			return w
		}
	}
	return nil
}

// withdrawn returns the responses for the withdrawn versions that one expression of a route matches. The parameter "whole" is the
// result of [withdrawalOfRoute].
func (w *writer) withdrawn(r *table.Rule, m match, whole *catalog.Withdrawal) (list []response) {
	refuse := func(expr string, withdrawal *catalog.Withdrawal) {
		list = append(list, response{about: r.String(), expr: expr, code: gone, text: goneText(r.Package, withdrawal)})
	}

	if whole != nil {
		if len(m.groups) > 0 {
			w.differ(r.String(), "all its addresses get 410, also pages, because it leads to a withdrawn version")
		}
		refuse(m.expr+end(m), whole)
		return list
	}

	named := slices.IndexFunc(m.groups, func(name string) bool { return name == variables.Version || r.Overrides[name] == variables.Version })
	for _, withdrawal := range withdrawals(r) {
		if named >= 0 {
			refuse(replaceGroup(m.expr, named, withBuilds(withdrawal.Version))+end(m), withdrawal)
			continue
		}

		for i := range m.groups {
			refuse(replaceGroup(m.expr, i, m.valueWith(r, i, withdrawal.Version))+end(m), withdrawal)
			w.differ(r.String(), "pages and other products with a withdrawn version in their name get 410 too, and a version that is spelled in "+
				"another way, such as 1_2_0, isn't found; delete withdrawn files at the origin")
		}
		if !m.query {
			refuse(m.expr+"[?](?:.*&)?version="+withBuilds(withdrawal.Version)+"(?:&|$)", withdrawal)
		}
	}
	return list
}

// withBuilds returns an expression for a variable that has a version or one of its builds.
func withBuilds(version string) string {
	if isYear := len(version) == len("2026") && strings.Trim(version, "0123456789") == ""; isYear {
		return versionExpr(version) // 2026-12-30 isn't a build of 2026
	}
	return versionExpr(version) + "(?:" + escapedSuffix + "[^?/&]*)?"
}

// valueWith returns an expression for the values of the i-th group that have a version in the name of a file or folder.
func (m *match) valueWith(r *table.Rule, i int, version string) string {
	ends := "?"
	if m.query {
		ends = "?&"
	}
	isDottedOrDate := strings.Contains(version, ".") || len(version) >= len("20261230")
	value := nameWith(versionExpr(version), isDottedOrDate, "/"+ends)

	name := m.groups[i]
	hasSlashes := name == "*" || slices.Contains(m.slashes, name) || strings.Contains(r.Route.IncomingPath, "{+"+name+"}")
	if hasSlashes {
		return "(?:[^" + ends + "]*/)?" + value + "(?:/[^" + ends + "]*)?"
	}
	return value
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
