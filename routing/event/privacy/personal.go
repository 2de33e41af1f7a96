package privacy

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// hidePersonal removes passwords and e-mail addresses, except from the variables that the owner of p has asked for. p may be nil.
// A URL loses the whole parameter. Elsewhere, an address is replaced by mailPlaceholder.
func hidePersonal(e *event.Event, p *catalog.Package) {
	if !hasPersonal(e) {
		return
	}

	declared := slices.DeleteFunc(slices.Clone(e.Variables), func(v event.Variable) bool { return !isDeclared(p, v.Name) })
	dropVariables(e, func(v event.Variable) bool { return hasPassword(v) || isDeclared(p, v.Name) })
	e.Path = variables.WithoutParameters(e.Path, isPassword)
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

	isPersonal := func(v event.Variable) bool { return hasPassword(v) || withoutPersonalParameters(v.Value) != v.Value }
	return found || slices.ContainsFunc(e.Variables, isPersonal) || variables.WithoutParameters(e.Path, isPassword) != e.Path ||
		e.Page != e.Referer && withoutPersonalParameters(e.Page) != e.Page
}

// isDeclared reports whether an owner has asked for a variable. A route's variable counts only if its name shows that the owner
// expects such a value: {email} does, but {file} doesn't.
func isDeclared(p *catalog.Package, name string) bool {
	if p == nil {
		return false
	}

	isTelling := strings.Contains(strings.ToLower(name), "mail") || isPasswordName(name)
	isCaptured := func(r catalog.Route) bool { return strings.Contains(r.IncomingPath, "{"+name+"}") }
	return p.Telemetry.Lists(name) || isTelling && slices.ContainsFunc(p.Routes, isCaptured)
}

func withoutPersonalParameters(address string) string {
	return variables.WithoutParameters(address, func(name, value string) bool { return isPassword(name, value) || hasMailAddress(value) })
}
