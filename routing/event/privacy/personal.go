package privacy

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/items"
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
	dropVariables(e, func(v event.Variable) bool { return isPassword(v.Name, v.Value) || isDeclared(p, v.Name) })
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

	hasPassword := func(v event.Variable) bool {
		return isPassword(v.Name, v.Value) || withoutPersonalParameters(v.Value) != v.Value
	}
	return found || slices.ContainsFunc(e.Variables, hasPassword) || e.Page != e.Referer && withoutPersonalParameters(e.Page) != e.Page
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

// isPassword reports whether a variable or a parameter is a password. Values such as has_password=true and pass=12 aren't.
func isPassword(name, value string) bool {
	return isPasswordName(name) && value != "" && !commonValue.MatchString(value)
}

// isPasswordName matches names such as pwd, db.pass, user[password], adminPassword and password_confirmation.
func isPasswordName(name string) bool {
	name = strings.TrimRight(items.List(name), "[]0123456789_-")
	for _, repetition := range [...]string{"confirmation", "confirm", "repeat"} {
		name, _ = cutSuffixFold(name, repetition)
	}
	name = strings.TrimRight(name, "_-")

	for _, ending := range [...]string{"password", "passwd", "passphrase", "passwort", "pwd"} {
		if _, found := cutSuffixFold(name, ending); found {
			return true
		}
	}

	// These also end other words, such as bypass.
	lastWord := name[strings.LastIndexAny(name, "._-[;")+1:]
	return strings.EqualFold(lastWord, "pass") || strings.EqualFold(lastWord, "pw")
}

func cutSuffixFold(text, suffix string) (before string, found bool) {
	if start := len(text) - len(suffix); start >= 0 && strings.EqualFold(text[start:], suffix) {
		return text[:start], true
	}
	return text, false
}
