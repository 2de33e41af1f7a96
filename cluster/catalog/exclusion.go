package catalog

import (
	"iter"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/items"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

// Limits of corrections. They are needed because each new event is compared with all corrections of its owner.
const (
	MaxExclusions = 200 // of an owner
	MaxErasures   = 200 // of a package
)

// Exclusion takes an owner's events out of all statistics. An event must match all fields that are set.
type Exclusion struct {
	ID    string `json:"id"`
	Owner string `json:"owner"`

	// At most one of these three is set.
	Query  string `json:"query,omitempty"`  // filters as in [Segment.Query]
	Import string `json:"import,omitempty"` // the ID that the events of an import have
	CIDR   string `json:"cidr,omitempty"`   // applies to new events only, and permanently: addresses aren't stored

	QueryFormat int `json:"query_format,omitempty"` // see [QueryFormat]

	// Followed has the new names of the companies in Query, as further filters: "company=Nova". It only grows, because stored
	// events may keep any of the names. Query stays as its author wrote it, so catalog files still name the exclusion. Since format 13.
	Followed string `json:"followed,omitempty"`

	// PendingNames are new names that only some networks of these companies have got. Such a name is added to Followed when a
	// company's last network gets it too. Since format 13.
	PendingNames []string `json:"pending_names,omitempty"`

	PackageID string `json:"package_id,omitempty"`

	// From and To are dates in UTC, or times (RFC 3339). From is inclusive. A date in To is inclusive, and a
	// time in To is exclusive.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`

	Reason string `json:"reason,omitempty"`

	Meta
}

const (
	variableFilter = "variable:"
	maxQueryValues = 200
)

// CurrentQuery returns Query together with Followed.
func (x *Exclusion) CurrentQuery() string {
	if x.Followed == "" {
		return x.Query
	}
	return x.Query + "&" + x.Followed
}

// Period returns the times of the events to exclude, [from, to). Zero means no limit.
func (x *Exclusion) Period() (from, to time.Time) {
	from, _, _ = parseDateOrTime(x.From)
	to, isDate, _ := parseDateOrTime(x.To)
	if isDate {
		to = to.AddDate(0, 0, 1)
	}
	return from, to
}

func parseDateOrTime(s string) (t time.Time, isDate, ok bool) {
	if t, err := time.Parse(time.DateOnly, s); err == nil {
		return t, true, true
	}
	t, err := time.Parse(time.RFC3339, s)
	return t.UTC(), false, err == nil
}

// SameEvents reports whether two exclusions differ in nothing but their IDs and reasons.
func (x *Exclusion) SameEvents(y *Exclusion) bool {
	sameScope := x.Owner == y.Owner && x.PackageID == y.PackageID
	sameSelection := x.Query == y.Query && x.Import == y.Import && x.CIDR == y.CIDR
	samePeriod := x.From == y.From && x.To == y.To
	return sameScope && sameSelection && samePeriod
}

// hasFilter reports whether the query includes or excludes values by a name.
func (x *Exclusion) hasFilter(name string) bool {
	filters, _ := url.ParseQuery(x.Query) // check has parsed it
	return filters.Has(name) || filters.Has(name+"!")
}

// variables returns the names of the variables by which the query filters, sorted.
func (x *Exclusion) variables() (names []string) {
	filters, _ := url.ParseQuery(x.Query) // check has parsed it
	for key := range filters {
		if name, ok := strings.CutPrefix(strings.TrimSuffix(key, "!"), variableFilter); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// reads reports whether the exclusion's filter on a variable can match a stored name that is lost.
func (x *Exclusion) reads(variable string, isLost func(stored string) bool) bool {
	if x.QueryFormat < ListsFormat {
		return isLost(variable)
	}
	return slices.ContainsFunc(items.Examples(variable), isLost)
}

// ReplaceFilterValues returns a query with each value replaced by the result of replace, which gets the filter's name
// without "!". The order and all other text are kept. Invalid parts are left for the check of the exclusion to report.
func ReplaceFilterValues(query string, replace func(name, value string) (string, error)) (string, error) {
	parts := strings.Split(query, "&")
	for i, part := range parts {
		filter, _ := url.ParseQuery(part)
		for key := range filter {
			value, err := replace(strings.TrimSuffix(key, "!"), filter.Get(key))
			if err != nil {
				return "", err
			}
			if value != filter.Get(key) {
				written, _, _ := strings.Cut(part, "=")
				parts[i] = written + "=" + url.QueryEscape(value)
			}
		}
	}
	return strings.Join(parts, "&"), nil
}

func (x *Exclusion) kind() Kind     { return KindExclusion }
func (x *Exclusion) id() string     { return x.ID }
func (x *Exclusion) label() string  { return x.Owner + "/" + x.ID }
func (x *Exclusion) owner() *string { return &x.Owner }

func (x *Exclusion) check(c *checker, before object) {
	x.Owner = c.owner(x.Owner)
	c.text("reason", x.Reason, MaxReasonBytes)
	x.checkSelection(c)
	x.checkFollowed(c)
	x.checkPeriod(c)

	was, _ := before.(*Exclusion)
	if was != nil && was.Owner != x.Owner {
		c.fail("owner", CodeOperationInvalid, "the owner of an exclusion can't be changed; create a new one")
	}

	// A deleted package keeps its events, and so its exclusions.
	newPackage := x.PackageID != "" && (was == nil || was.PackageID != x.PackageID)
	p := c.tx.Package(x.PackageID)
	ownerHasIt := p != nil && p.Owner == x.Owner
	if newPackage && !ownerHasIt && !c.tx.restoresExclusion(x) {
		c.fail("package_id", CodePackageNotFound, "%s has no package with the ID %s", quoted(x.Owner), quoted(x.PackageID))
	}

	count := 1
	for other := range c.tx.ExclusionsOf(x.Owner) {
		if other.ID == x.ID {
			continue
		}

		count++
		if other.SameEvents(x) {
			c.fail("", CodeDuplicate, "exclusion %s already excludes these events", quoted(other.ID))
		}
	}
	if was == nil {
		c.count("", count, MaxExclusions, "exclusions", "delete some, or give one of them several values, such as version=a&version=b")
	}
}

// restoresExclusion reports whether x is an exclusion for a deleted package that was in the catalog before and is being stored
// again, as happens to inherited exclusions.
func (tx *transaction) restoresExclusion(x *Exclusion) bool {
	if tx.format < PackageCorrectionsFormat || tx.Package(x.PackageID) != nil {
		return false
	}

	if tx.before.recordsPast() {
		return get[FormerOwner](tx.before, byExclusion, x.ID) != nil
	}
	for e := range tx.before.Audit(AuditQuery{Kind: KindExclusion, ID: x.ID}) {
		return e.Action() == "delete"
	}
	return false
}

// checkSelection validates the fields that select events.
func (x *Exclusion) checkSelection(c *checker) {
	selectors := slices.DeleteFunc([]string{x.Query, x.Import, x.CIDR}, func(s string) bool { return s == "" })
	switch {
	case len(selectors) > 1:
		c.fail("query", CodeFieldNotForType, "set only one of query, import and cidr")
	case x.Query != "":
		x.checkQuery(c)
	case x.Import != "":
		c.id("import", x.Import)
	case x.CIDR != "":
		cidr, err := CanonicalCIDR(x.CIDR)
		if err != nil {
			c.fail("cidr", CodeTextInvalid, "is not an IP address range; use one such as 192.0.2.0/24 or 2001:db8::/32")
			return
		}
		x.CIDR = cidr
	case x.PackageID+x.From+x.To == "":
		c.fail("query", CodeFieldIsMissing, "select the events to exclude: set query, such as version=0.0.1, or import, cidr, package, from or to")
	}
}

// checkQuery refuses unknown filters. Ignoring a misspelled one would exclude more than was meant.
func (x *Exclusion) checkQuery(c *checker) {
	if !c.text("query", x.Query, MaxLongTextBytes) {
		return
	}

	filters, err := url.ParseQuery(x.Query)
	if err != nil || len(filters) == 0 || hasPartWithoutValue(x.Query) {
		c.fail("query", CodeTextInvalid, "is not a URL query; use one such as country=DE&client!=pip")
		return
	}

	values := 0
	for _, key := range slices.Sorted(maps.Keys(filters)) {
		values += len(filters[key])
		name := strings.TrimSuffix(key, "!")
		isVariable := strings.HasPrefix(name, variableFilter) && name != variableFilter
		if !isVariable && !slices.Contains(FilterNames, name) {
			c.fail("query", CodeTextInvalid, "%s is not a filter; %s", quoted(name), syntax.DidYouMean(name, FilterNames))
		}
		if err := RefuseInExclusion(name); err != nil {
			c.fail("query", CodeTextInvalid, "%s", err)
		}
	}
	c.count("query", values, maxQueryValues, "values", "divide them among several exclusions")
}

// checkFollowed accepts only further values for the query's filters by company.
func (x *Exclusion) checkFollowed(c *checker) {
	for _, name := range x.PendingNames {
		c.required("pending_names", name, MaxLongTextBytes)
	}
	if x.Followed == "" || !c.text("followed", x.Followed, MaxLongTextBytes) {
		return
	}

	filters, _ := url.ParseQuery(x.Query) // checkQuery reports errors
	followed, err := url.ParseQuery(x.Followed)
	isOther := func(key string) bool { return strings.TrimSuffix(key, "!") != "company" || !filters.Has(key) }
	if err != nil || slices.ContainsFunc(slices.Collect(maps.Keys(followed)), isOther) {
		c.fail("followed", CodeTextInvalid, "can only add names to the query's filters by company; remove it")
	}
}

// hasPartWithoutValue reports whether a query has a name without "=". It would select events whose value is unknown.
func hasPartWithoutValue(query string) bool {
	return slices.ContainsFunc(strings.Split(query, "&"), func(part string) bool { return !strings.Contains(part, "=") })
}

func (x *Exclusion) checkPeriod(c *checker) {
	for _, limit := range [...]struct{ field, text string }{{"from", x.From}, {"to", x.To}} {
		_, _, ok := parseDateOrTime(limit.text)
		if !ok && limit.text != "" {
			c.fail(limit.field, CodeTimeInvalid, "%s is not a date or a time; use one such as 2026-11-30 or 2026-11-30T14:00:00Z", quoted(limit.text))
		}
	}

	from, to := x.Period()
	if !to.IsZero() && !from.Before(to) {
		c.fail("to", CodeTimeInvalid, "%s is not after from; exchange them", quoted(x.To))
	}
}

// transferExclusions moves a package's exclusions to its new owner, along with its events. Exclusions of
// address ranges stay with the old owner.
func (tx *transaction) transferExclusions(p *Package, to string) {
	for x := range tx.ExclusionsOf(p.Owner) {
		if x.PackageID == p.ID && x.CIDR == "" {
			moved := *x
			moved.Owner = to
			tx.touch(&moved)
			tx.set(&moved)
		}
	}
}

// Exclusion returns the exclusion with an ID, or nil.
func (v *View) Exclusion(id string) *Exclusion { return get[Exclusion](v, byID, id) }

// Exclusions returns the exclusions of all owners, ordered by ID.
func (v *View) Exclusions() iter.Seq[*Exclusion] { return list[Exclusion](v, byID, "") }

// ExclusionsOf returns an owner's exclusions, ordered by ID.
func (v *View) ExclusionsOf(owner string) iter.Seq[*Exclusion] {
	return list[Exclusion](v, byOwner, join(owner, ""))
}
