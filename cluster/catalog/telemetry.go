package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/items"
)

// Telemetry defines which data is recorded from the events of an event package, or the update checks of a file package.
type Telemetry struct {
	// InstallationID is the variable that identifies an installation. Only a pseudonym of its value is recorded.
	InstallationID string `json:"installation_id,omitempty"`

	// If Declared is true, only the listed Variables and the default variables version, platform and page are recorded.
	Declared  bool     `json:"declared,omitempty"`
	Variables []string `json:"variables,omitempty"`

	// PublicPage publishes what is collected. OptOut tells users there how to turn it off.
	PublicPage bool   `json:"public_page,omitempty"`
	OptOut     string `json:"opt_out,omitempty"`
}

// MaxDeclared is the maximum number of declared variables. No event has more.
const MaxDeclared = 128

// maxVariableBytes is the length of the longest name of a variable that is recorded.
const maxVariableBytes = 128

// defaultVariables need no declaration. Pixels are documented with both spellings of page.
var defaultVariables = []string{"version", "platform", "page", "Page"}

// TelemetryChange holds the settings that a catalog file or a request names. Settings that are nil stay as they are. Otherwise,
// applying an older file would undo a restriction that was made on a page.
type TelemetryChange struct {
	InstallationID *string
	Variables      []string // empty but not nil: only the default ones
	AllVariables   bool     // ends a declaration, and takes precedence over Variables
	PublicPage     *bool
	OptOut         *string
}

// Apply returns t with the change applied, as a value for [Package.Telemetry]. It returns nil if no setting remains.
func (c TelemetryChange) Apply(t Telemetry) *Telemetry {
	t.InstallationID = *cmp.Or(c.InstallationID, &t.InstallationID)
	t.PublicPage = *cmp.Or(c.PublicPage, &t.PublicPage)
	t.OptOut = *cmp.Or(c.OptOut, &t.OptOut)

	switch {
	case c.AllVariables:
		t.Declared = false
		t.Variables = nil
	case c.Variables != nil:
		t.Declared = true
		t.Variables = append([]string(nil), c.Variables...)
	}

	if t.equal(&Telemetry{}) {
		return nil
	}
	return &t
}

// TelemetrySettings returns a copy of the package's settings, which is zero if it has none.
func (p *Package) TelemetrySettings() Telemetry {
	if p.Telemetry == nil {
		return Telemetry{}
	}
	return *p.Telemetry
}

// Restricts reports whether some variables are not recorded as they are sent. t may be nil.
func (t *Telemetry) Restricts() bool { return t != nil && (t.InstallationID != "" || t.Declared) }

// IsID reports whether a stored name is that of the installation ID, or of an item of it. t may be nil.
func (t *Telemetry) IsID(name string) bool {
	if t == nil || t.InstallationID == "" {
		return false
	}
	return items.Covers(t.InstallationID, name) || strings.HasPrefix(name, t.InstallationID+"[") // as PHP writes a list
}

// Lists reports whether Variables has a stored name, or the list of which it is an item. t may be nil.
func (t *Telemetry) Lists(name string) bool { return t != nil && items.AnyCovers(t.Variables, name) }

// Declares reports whether the package declares its variables, and name is a declared or a default variable. The installation ID
// never counts as declared. t may be nil.
func (t *Telemetry) Declares(name string) bool {
	if t == nil || !t.Declared || t.IsID(name) {
		return false
	}
	return t.Lists(name) || slices.Contains(defaultVariables, name)
}

// Keeps reports whether the named variable is recorded with an event. t may be nil.
func (t *Telemetry) Keeps(name string) bool {
	if t != nil && t.Declared {
		return t.Declares(name)
	}
	return !t.IsID(name)
}

// keepsByName is [Telemetry.Keeps] for the commands of 0.9.0 and older that lack [ListsFormat]. In them, a list doesn't stand for its items.
func (t *Telemetry) keepsByName(name string) bool {
	if t == nil {
		return true
	}
	isNamed := slices.Contains(t.Variables, name) || slices.Contains(defaultVariables, name)
	return name != t.InstallationID && (isNamed || !t.Declared)
}

// HasUpdateChecks reports whether a route of the package is one for update checks.
func (p *Package) HasUpdateChecks() bool {
	return slices.ContainsFunc(p.Routes, func(r Route) bool { return r.Kind == CheckRoute })
}

// TakesTelemetry reports whether running programs report to the package, with events or update checks.
func (p *Package) TakesTelemetry() bool { return p.Type == Event || p.HasUpdateChecks() }

// HasVariablesOfDownloads reports whether reports describe the variables of the package's downloads, because it is a file package
// without update checks.
func (p *Package) HasVariablesOfDownloads() bool { return p.Type == File && !p.HasUpdateChecks() }

// checkTelemetry checks the settings. Its errors name the keys of catalog files and of the API, which aren't nested.
func (p *Package) checkTelemetry(c *checker, before *Package) {
	t := p.Telemetry
	if t == nil {
		return
	}

	// The settings stay when the last update check is deleted, so that a check that is added later records no
	// more data than before.
	unchanged := before != nil && before.Telemetry != nil && t.equal(before.Telemetry)
	if !p.TakesTelemetry() && !unchanged {
		c.fail(t.firstKey(), CodeFieldNotForType, "is only for event packages and update checks; remove it, or add a route with kind check to a file package")
		return
	}

	t.checkInstallationID(c)
	t.checkVariables(c)
	if before != nil && p.Type == Event {
		p.checkExclusionsKeepVariables(c, before.Telemetry)
	}

	c.lines("opt_out", t.OptOut, MaxDescriptionBytes)
	if t.PublicPage && p.Type == Event && !t.Declared {
		c.fail("public_page", CodeFieldIsMissing, "must be off until variables are declared, because it lists all that is recorded")
	}
}

// checkExclusionsKeepVariables refuses to drop a variable that an exclusion needs. Without it, "variable:env!=production" would
// match all new events.
func (p *Package) checkExclusionsKeepVariables(c *checker, before *Telemetry) {
	keeps := (*Telemetry).Keeps
	if c.tx.format < ListsFormat {
		keeps = (*Telemetry).keepsByName
	}
	isDropped := func(stored string) bool { return keeps(before, stored) && !keeps(p.Telemetry, stored) }

	for x := range c.tx.ExclusionsOf(p.Owner) {
		if x.PackageID != "" && x.PackageID != p.ID {
			continue
		}

		for _, name := range x.variables() {
			switch {
			case isDropped(name):
				c.fail("variables", CodeOperationInvalid, "must have %s, because exclusion %s filters by it; declare it, or delete that exclusion first", quoted(name), quoted(x.ID))
			case x.reads(name, isDropped):
				c.failFrom(listMembersFormat, "variables", CodeOperationInvalid,
					"must have the list with %s, because exclusion %s filters by it; declare the list, or delete that exclusion first", quoted(name), quoted(x.ID))
			}
		}
	}
}

// ExclusionsAgainst returns the exclusions that prevent storing a changed event package, because they filter by a variable that it
// would stop recording.
func (v *View) ExclusionsAgainst(p *Package) (against []*Exclusion) {
	stored := v.Package(p.ID)
	if stored == nil || p.Type != Event {
		return nil
	}

	isDropped := func(name string) bool { return stored.Telemetry.Keeps(name) && !p.Telemetry.Keeps(name) }
	for x := range v.ExclusionsOf(p.Owner) {
		readsDropped := func(name string) bool { return x.reads(name, isDropped) }
		if (x.PackageID == "" || x.PackageID == p.ID) && slices.ContainsFunc(x.variables(), readsDropped) {
			against = append(against, x)
		}
	}
	return against
}

func (t *Telemetry) equal(o *Telemetry) bool {
	sameVariables := t.Declared == o.Declared && slices.Equal(t.Variables, o.Variables)
	samePage := t.PublicPage == o.PublicPage && t.OptOut == o.OptOut
	return t.InstallationID == o.InstallationID && sameVariables && samePage
}

// firstKey returns a key that is set.
func (t *Telemetry) firstKey() string {
	switch {
	case t.InstallationID != "":
		return "installation_id"
	case t.PublicPage:
		return "public_page"
	case t.OptOut != "":
		return "opt_out"
	}
	return "variables"
}

func (t *Telemetry) checkInstallationID(c *checker) {
	name := t.InstallationID
	if name == "" || !c.variableName("installation_id", name) {
		return
	}

	if slices.Contains(defaultVariables, name) || filledFilters[name] != nil {
		c.fail("installation_id", CodeTextInvalid, "%s has a column of its own in reports; use a variable with a random ID, such as instance", quoted(name))
	}
}

func (t *Telemetry) checkVariables(c *checker) {
	if len(t.Variables) > 0 && !t.Declared {
		c.fail("variables", CodeOperationInvalid, "has no effect while all variables are recorded")
	}
	if !c.count("variables", len(t.Variables), MaxDeclared, "variables", "remove some") {
		return
	}

	for i, name := range t.Variables {
		field := at("variables", i, "")
		if c.variableName(field, name) && slices.Index(t.Variables, name) < i {
			c.fail(field, CodeDuplicate, "%s is listed twice", quoted(name))
		}
	}
}

// variableName checks the name of a variable, and reports whether it is valid.
func (c *checker) variableName(field, name string) bool {
	if !c.required(field, name, maxVariableBytes) {
		return false
	}

	switch {
	case strings.TrimSpace(name) != name:
		c.fail(field, CodeTextInvalid, "%s must not start or end with a space", quoted(name))
	case strings.ContainsAny(name, "{},=*"):
		c.fail(field, CodeTextInvalid, "%s is not the name of one variable; write it as in the request, such as nodes, or db.engine for a nested one", quoted(name))
	default:
		return true
	}
	return false
}
