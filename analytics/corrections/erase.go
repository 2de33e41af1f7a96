package corrections

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/personal"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/items"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/privacy"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/table/template"
)

// erasure is a [catalog.Erasure] with the parsed path templates that capture its variable.
type erasure struct {
	*catalog.Erasure
	paths []*template.Incoming
}

func newErasure(e *catalog.Erasure) erasure {
	parsed := erasure{Erasure: e}
	for _, route := range e.Paths {
		t, err := template.ParseIncoming((&catalog.Route{IncomingPath: route}).PathTemplate())
		if err == nil && slices.Contains(t.Names(), e.Variable) {
			parsed.paths = append(parsed.paths, t)
		}
	}
	return parsed
}

func (r *Rules) addErasure(e *catalog.Erasure) {
	if e.PixelID != "" {
		r.pixelErasures[e.PixelID] = append(r.pixelErasures[e.PixelID], newErasure(e))
	} else {
		r.erasures[e.PackageID] = append(r.erasures[e.PackageID], newErasure(e))
	}
}

// erasuresOf returns the erasures that apply to an event's package and pixel.
func (r *Rules) erasuresOf(e *event.Event) []erasure {
	return append(slices.Clip(r.erasures[e.PackageID]), r.pixelErasures[e.PixelID]...)
}

// scope selects the rows that may contain the erased variable, or a URL parameter with the same name.
func (x erasure) scope() Scope {
	column, id := "package_id", x.PackageID
	if x.PixelID != "" {
		column, id = "pixel_id", x.PixelID
	}

	mayHaveItem := report.MayHaveItem(x.Variable)

	rows := report.Statement{}
	rows.Add(column+" = ? AND (map_contains(variables, ?)", id, x.Variable)
	rows.Add(" OR "+mayHaveItem.Text, mayHaveItem.Args...)
	rows.Add(" OR "+report.HasMatchingURL+")", variables.ParameterPattern(x.Variable))

	scope := scopeOf(rows)
	scope.Erases = true
	return scope
}

// Erase applies the erasures of an event's package and pixel. It removes each erased variable, hides its value in the other
// fields, and removes URL parameters with the same name. Nil rules erase nothing.
func (r *Rules) Erase(e *event.Event) {
	if r != nil {
		r.erase(e, e.Owner)
	}
}

// erase implements [Rules.Erase]. owner is the event's current owner, which may differ from e.Owner.
func (r *Rules) erase(e *event.Event, owner string) {
	for _, x := range r.erasuresOf(e) {
		r.eraseParameter(e, owner, x.Variable) // first, so that all URLs get a placeholder if one needs it
		r.eraseVariable(e, owner, x)
	}
}

// eraseVariable removes a variable, with its items if it is a list.
func (r *Rules) eraseVariable(e *event.Event, owner string, x erasure) {
	erased := x.among(e.Variables)
	if len(erased) == 0 {
		return
	}

	before := *e
	e.Variables = slices.DeleteFunc(slices.Clone(e.Variables), func(v event.Variable) bool { return slices.Contains(erased, v) })
	if value := before.Variable(x.Variable); value != "" {
		e.Path = x.pathWithout(e, value)
		x.clearColumns(e, value)
	}
	for _, v := range toHide(erased) {
		r.hide(e, owner, x.Variable, v.Value)
	}

	// The catalog refuses an exclusion by an erased variable, but not one by an item or by the list of an item.
	if isList(erased) {
		r.keepExclusions(e, &before, owner)
	}
}

// among returns the variables that the erasure covers.
func (x erasure) among(list []event.Variable) (erased []event.Variable) {
	for _, v := range list {
		if items.Covers(x.Variable, v.Name) {
			erased = append(erased, v)
		}
	}
	return erased
}

func isList(erased []event.Variable) bool {
	return slices.ContainsFunc(erased, func(v event.Variable) bool { return items.IsItem(v.Name) })
}

// toHide returns the erased variables whose values must also leave the event's other texts. In a list, those are only the items
// that look like personal data. The others are words such as "postgres", and some of them are bound to occur elsewhere.
func toHide(erased []event.Variable) []event.Variable {
	ofList := isList(erased)
	return slices.DeleteFunc(slices.Clone(erased), func(v event.Variable) bool {
		return v.Value == "" || ofList && personal.KindOf(v.Name, []string{v.Value}) == ""
	})
}

// eraseParameter removes a parameter from all URLs of an event.
func (r *Rules) eraseParameter(e *event.Event, owner, name string) {
	before := *e
	without := func(address string) string { return variables.WithoutParameterNamed(address, name) }
	if !privacy.RewriteURLs(e, without) {
		return
	}

	// An exclusion of /welcome must not begin to match what was /welcome?email=kim. A placeholder keeps the two apart.
	if r.excludesDifferently(e, &before, owner) {
		*e = before
		privacy.RewriteURLs(e, func(address string) string { return withPlaceholder(without(address), address, name) })
	}
	r.keepExclusions(e, &before, owner)
}

// withPlaceholder appends name={name} to a URL if the parameter was removed from it, that is, if the URL differs from its
// original form, "before".
func withPlaceholder(address, before, name string) string {
	if address == before {
		return address
	}

	separator := "?"
	if strings.Contains(address, "?") {
		separator = "&"
	}
	return address + separator + url.QueryEscape(name) + "={" + url.QueryEscape(name) + "}"
}

// excludesDifferently reports whether an exclusion matches only one of two forms of an event.
func (r *Rules) excludesDifferently(e, before *event.Event, owner string) bool {
	for _, x := range r.exclusions[owner] {
		if x.events.Has(e) != x.events.Has(before) {
			return true
		}
	}
	return false
}

// HideErased hides the values of erased variables that a request had, but that its event doesn't record.
func (r *Rules) HideErased(e *event.Event, sent []event.Variable) {
	if r == nil {
		return
	}

	for _, x := range r.erasuresOf(e) {
		for _, v := range toHide(x.among(sent)) {
			if e.Variable(v.Name) == "" {
				r.hide(e, e.Owner, x.Variable, v.Value)
			}
		}
	}
}

// hide removes the value of an erased variable from the other texts of an event.
func (r *Rules) hide(e *event.Event, owner, name, value string) {
	before := *e
	privacy.DropParametersWith(e, value)
	privacy.HideValue(e, name, value)
	keepCommonTexts(e, &before, value)
	r.keepExclusions(e, &before, owner)
}

// keepExclusions undoes an erasure in the fields that an exclusion filters by, if the erasure would change whether the exclusion
// matches. An erasure must not change any count, and the exclusion keeps these values in the catalog anyway.
func (r *Rules) keepExclusions(e, before *event.Event, owner string) {
	for _, x := range r.exclusions[owner] {
		if x.events.Has(e) != x.events.Has(before) {
			x.events.RestoreFiltered(e, before)
		}
	}
}

// releaseNumber matches versions such as 2026.12.1 and v1.10.0-rc1.
var releaseNumber = regexp.MustCompile(`^v?\d+\.\d+[-+.\w]*$`)

// keepCommonTexts restores the columns in which a hidden value isn't personal, because many events share it: a release number, the
// name of a known client, or the requested domain.
func keepCommonTexts(e, before *event.Event, value string) {
	if releaseNumber.MatchString(value) {
		e.Version, e.ClientVersion = before.Version, before.ClientVersion
	}

	isKnownClient := e.ClientClass != "" && !e.Bot
	if isKnownClient && strings.EqualFold(value, before.Client) {
		e.Client = before.Client
	}

	wasRequested := e.Path != "" && (e.Imported == "" || strings.HasPrefix(e.UniqueID, event.LoggedPrefix))
	mayNameAnyDomain := e.PackageType == string(catalog.Event)
	if wasRequested && !mayNameAnyDomain {
		e.Domain = before.Domain
	}
}

// clearColumns clears the fields that were filled from the variable.
func (x erasure) clearColumns(e *event.Event, value string) {
	// A column is also cleared if it equals the value and no other source explains it, because an override that copied the variable into
	// the column may have been removed before the erasure. A pull keeps its version, which decides which of its requests count.
	filled := func(column, otherSources string) bool {
		return x.Column() == column || !hasValue(e, value) && !strings.Contains(otherSources, value)
	}
	if e.Version == value && filled(variables.Version, e.Path+" "+e.UserAgent) && e.Type != event.ManifestFetch {
		e.Version = e.Variable(variables.Version)
	}

	// Ignore the query string, because a stored row's page may have fewer parameters than the variable that it came from.
	isPage := e.Page == value || x.Column() == variables.Page && withoutQuery(e.Page) == withoutQuery(value)
	if isPage && filled(variables.Page, e.Referer) {
		e.Page = e.Variable(variables.Page)
	}

	// Platform and architecture may also come from the User-Agent, so they are cleared only if this variable fills them.
	// A file's variables, and those of older events, were read without the names that only programs use.
	switch x.Column() {
	case variables.Platform, variables.OS:
		for _, name := range []string{value, variables.ReportedPlatform(value)} {
			platform, arch := variables.NormalizePlatform(name)
			clearIf(&e.Platform, platform)
			clearIf(&e.Arch, arch)
		}
	case "arch":
		clearIf(&e.Arch, variables.NormalizeArch(value))
		clearIf(&e.Arch, variables.NormalizeArch(variables.ReportedArch(value)))
	}
}

func clearIf(column *string, value string) {
	if *column == value {
		*column = ""
	}
}

func withoutQuery(address string) string {
	page, _, _ := strings.Cut(address, "?")
	return page
}

// hasValue reports whether any of an event's variables equals value.
func hasValue(e *event.Event, value string) bool {
	return slices.ContainsFunc(e.Variables, func(v event.Variable) bool { return v.Value == value })
}

// pathWithout returns an event's path without the erased value. Usually, that is the template of the route that captured the
// variable. If the route is gone or is a regular expression, each segment that equals the value is replaced by a placeholder,
// unless another variable has the same value.
func (x erasure) pathWithout(e *event.Event, value string) string {
	var subject template.Subject
	if len(x.paths) > 0 && e.Path != "" && subject.Reset(e.Path, "") {
		var captures template.Captures                           // large, and on the heap
		for _, subject.AllowsEmpty = range []bool{false, true} { // in the order in which the gateway tries them
			for _, t := range x.paths {
				if t.MatchPath(&subject, &captures) {
					return t.String()
				}
			}
		}
	}

	segments := strings.Split(e.Path, "/")
	for i, segment := range segments {
		plain, _ := url.PathUnescape(segment)
		if (segment == value || plain == value) && !hasValue(e, value) {
			segments[i] = "{" + x.Variable + "}"
		}
	}
	return strings.Join(segments, "/")
}
