package privacy

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// hidePersonal removes secrets and e-mail addresses, except from the variables for which isKept is true.
// A URL loses the whole parameter. Elsewhere, an address is replaced by mailPlaceholder.
func hidePersonal(e *event.Event, isKept func(name string) bool) {
	if !hasPersonal(e) {
		return
	}

	declared := slices.DeleteFunc(slices.Clone(e.Variables), func(v event.Variable) bool { return !isKept(v.Name) })
	dropVariables(e, func(v event.Variable) bool { return hasSecret(v) || isKept(v.Name) })
	e.Path = variables.WithoutParameters(e.Path, variables.IsSecret)
	RewriteURLs(e, withoutPersonalParameters)
	replaceTexts(e, withoutMailAddresses)

	if len(declared) > 0 {
		var set variables.Set
		set.AddAll(declared)
		set.AddAll(e.Variables)
		e.Variables = set.List()
	}
}

// hasPersonal reports whether [hidePersonal] has anything to do. For most events, it doesn't allocate.
func hasPersonal(e *event.Event) (found bool) {
	e.ReplaceTexts(func(text string) string {
		found = found || hasMailAddress(text)
		return text
	})

	isPersonal := func(v event.Variable) bool { return hasSecret(v) || withoutPersonalParameters(v.Value) != v.Value }
	return found || slices.ContainsFunc(e.Variables, isPersonal) || variables.WithoutParameters(e.Path, variables.IsSecret) != e.Path ||
		e.Page != e.Referer && withoutPersonalParameters(e.Page) != e.Page
}

// isDeclared reports whether the owner of p, which may be nil, has asked for a variable. A route's variable counts only if its name shows that the owner
// expects such a value: {email} does, but {file} doesn't.
func isDeclared(p *catalog.Package, name string) bool {
	if p == nil {
		return false
	}

	isTelling := strings.Contains(strings.ToLower(name), "mail") || variables.NamesSecret(name)
	isCaptured := func(r catalog.Route) bool { return captures(r, name) }
	return p.Telemetry.Lists(name) || isTelling && slices.ContainsFunc(p.Routes, isCaptured)
}

// captures reports whether a route has a variable with the name, in a template or as a group of a regular expression.
func captures(r catalog.Route, name string) bool {
	for _, found := range capture.FindAllStringSubmatch(r.IncomingPath, -1) {
		if slices.Contains(strings.Split(found[1]+found[2], ","), name) {
			return true
		}
	}
	return false
}

var capture = regexp.MustCompile(`\{[+#./;?&]?([^{}*]+)\*?\}|\(\?P?<(\w+)>`)

func withoutPersonalParameters(address string) string {
	return variables.WithoutParameters(address, func(name, value string) bool { return variables.IsSecret(name, value) || hasMailAddress(value) })
}

func hasSecret(v event.Variable) bool { return variables.HasSecret(v.Name, v.Value) }
