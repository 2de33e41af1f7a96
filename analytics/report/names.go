package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// Subject is the owner, package and pixel of an event. Rows keep the names from when they were
// recorded. Reports group by IDs and show the current names.
type Subject struct {
	Owner              string
	PackageID, Package string
	PixelID, Pixel     string
}

// id returns the ID that determines the current owner of an event: the package ID, or else the pixel ID.
func (s *Subject) id() string { return cmp.Or(s.PackageID, s.PixelID) }

// Names maps the owners and names in stored rows to today's, where they have changed since the rows were recorded. It is
// immutable. A nil *Names means that nothing has changed.
type Names struct {
	// Renamed owners.
	owners map[string]string   // today's name, by a former one
	former map[string][]string // the reverse

	// Transferred packages and pixels.
	transferred    map[string]string   // today's owner, by ID
	gained         map[string][]string // their IDs, by today's owner
	lost           map[string][]string // their IDs, by the owner that they were counted for
	pixelTransfers map[string]bool     // owners that gave away or got pixels

	// Renamed packages and pixels: today's name, by ID.
	packages map[string]string
	pixels   map[string]string
}

// NewNames finds the names that have changed. The first argument maps each subject as recorded in rows to the same subject today.
// The second maps each recorded owner name to today's name.
func NewNames(today map[Subject]Subject, owners map[string]string) *Names {
	n := &Names{
		owners:         map[string]string{},
		former:         map[string][]string{},
		transferred:    map[string]string{},
		gained:         map[string][]string{},
		lost:           map[string][]string{},
		pixelTransfers: map[string]bool{},
		packages:       map[string]string{},
		pixels:         map[string]string{},
	}

	for was, is := range owners {
		if was != is {
			n.owners[was] = is
			n.former[is] = append(n.former[is], was)
		}
	}

	for was, is := range today {
		countedFor := n.owner(was.Owner)
		if countedFor != is.Owner && was.id() != "" {
			n.addTransfer(was, countedFor, is.Owner)
		}
		if was.Package != is.Package && was.Package != "" {
			n.packages[was.PackageID] = is.Package
		}
		if was.Pixel != is.Pixel && was.Pixel != "" {
			n.pixels[was.PixelID] = is.Pixel
		}
	}

	for _, lists := range []map[string][]string{n.former, n.gained, n.lost} {
		for owner, list := range lists {
			slices.Sort(list)
			lists[owner] = slices.Compact(list)
		}
	}
	return n
}

// addTransfer notes that a package or pixel was transferred between two owners. Both owners are given by their current names.
func (n *Names) addTransfer(s Subject, from, to string) {
	n.transferred[s.id()] = to
	n.gained[to] = append(n.gained[to], s.id())
	n.lost[from] = append(n.lost[from], s.id())

	if s.PackageID == "" {
		n.pixelTransfers[from] = true
		n.pixelTransfers[to] = true
	}
}

// owner returns today's name of an owner, given the name recorded in rows.
func (n *Names) owner(recorded string) string {
	if n == nil {
		return recorded
	}
	return cmp.Or(n.owners[recorded], recorded)
}

// Owner returns today's owner of a recorded subject. It agrees with [Names.Owned].
func (n *Names) Owner(recorded Subject) string {
	if n == nil {
		return recorded.Owner
	}
	return cmp.Or(n.transferred[recorded.id()], n.owner(recorded.Owner))
}

// Package returns today's name of a package, given its ID and the name recorded in rows.
func (n *Names) Package(id, recorded string) string {
	if n == nil {
		return recorded
	}
	return cmp.Or(n.packages[id], recorded)
}

// Pixel returns today's name of a pixel, given its ID and the name recorded in rows.
func (n *Names) Pixel(id, recorded string) string {
	if n == nil {
		return recorded
	}
	return cmp.Or(n.pixels[id], recorded)
}

// hasTransfers reports whether an owner gave away or got packages or pixels that have events. Totals by recorded owner are wrong
// for such an owner.
func (n *Names) hasTransfers(owner string) bool {
	if n == nil {
		return false
	}
	return len(n.gained[owner]) > 0 || len(n.lost[owner]) > 0
}

// hasPixelTransfers reports whether an owner gave away or got pixels that have events.
func (n *Names) hasPixelTransfers(owner string) bool { return n != nil && n.pixelTransfers[owner] }

// hasSeveralOwners reports whether the rows of a query may have several owners on one day.
func (n *Names) hasSeveralOwners(q *Query) bool {
	if n == nil || q.Owner == catalog.AllMine {
		return q.Owner == catalog.AllMine
	}
	return n.transferred[q.PackageID] != "" || n.hasTransfers(q.Owner) || len(n.former[q.Owner]) > 0
}

// Owned returns an SQL condition, and its parameters, that selects the stored rows that belong to an owner today. The condition
// begins with " AND ". The parameter "subject" lists the table's ID columns, such as [RowSubject].
func (n *Names) Owned(owner, subject string) (condition string, args []any) {
	if n == nil {
		n = new(Names)
	}

	// Each call of this function appends its values to args, so the results must appear in the SQL in the order of the calls.
	in := func(values []string) string {
		args = append(args, toAny(values)...)
		return " IN (?" + strings.Repeat(", ?", len(values)-1) + ")"
	}

	names := n.former[owner]
	isFormerName := n.owners[owner] != "" // rows with this name belong to the renamed owner
	if !isFormerName {
		names = append([]string{owner}, names...)
	}

	switch len(names) {
	case 0:
		condition = "false"
	case 1:
		// Equality lets DuckDB skip parts of the table, and whole files.
		condition = "owner = ?"
		args = []any{names[0]}
	default:
		condition = "owner" + in(names)
	}

	if len(n.lost[owner]) > 0 {
		condition += " AND coalesce(" + subject + ", '') NOT" + in(n.lost[owner])
	}
	if len(n.gained[owner]) > 0 {
		condition = "(" + condition + " OR coalesce(" + subject + ", '')" + in(n.gained[owner]) + ")"
	}
	return " AND " + condition, args
}

// RowSubject lists the ID columns of events and of most rollups.
const RowSubject = "package_id, pixel_id"

// Today wraps a table, view or subquery so that it shows the current owners, and the current names of packages and pixels in the
// given columns. An empty column name means that the table has no such column.
func (n *Names) Today(table, packageColumn, pixelColumn string) string {
	if n == nil || len(n.owners)+len(n.transferred)+len(n.packages)+len(n.pixels) == 0 {
		return table
	}

	owner := replaced("r.owner", n.owners, "r.owner")

	var joins, renamed string
	if len(n.transferred) > 0 {
		joins += joinChanged("given", "coalesce(r.package_id, r.pixel_id)", n.transferred)
		owner = "coalesce(given.today, " + owner + ")"
	}
	if packageColumn != "" && len(n.packages) > 0 {
		joins += joinChanged("packages", "r.package_id", n.packages)
		renamed += ", coalesce(packages.today, r." + packageColumn + ") AS " + packageColumn
	}
	if pixelColumn != "" && len(n.pixels) > 0 {
		joins += joinChanged("pixels", "r.pixel_id", n.pixels)
		renamed += ", coalesce(pixels.today, r." + pixelColumn + ") AS " + pixelColumn
	}

	return "(SELECT r.* REPLACE (" + owner + " AS owner" + renamed + ") FROM " + table + " r" + joins + ")"
}

// joinChanged returns a LEFT JOIN with an inline table that has the given name and the columns (id, today). The map supplies the
// rows, and must not be empty. The parameter "key" is the SQL expression that id must equal.
func joinChanged(name, key string, changed map[string]string) string {
	rows := make([]string, 0, len(changed))
	for _, id := range slices.Sorted(maps.Keys(changed)) {
		rows = append(rows, "("+sqltext.Quote(id)+", "+sqltext.Quote(changed[id])+")")
	}
	return " LEFT JOIN (VALUES " + strings.Join(rows, ", ") + ") " + name + "(id, today) ON " + name + ".id = " + key
}
