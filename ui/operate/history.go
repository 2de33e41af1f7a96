package operate

import (
	"cmp"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/history"
	"github.com/tallygate/tallygate/routing/tools/imagemove"
	"github.com/tallygate/tallygate/ui/page"
)

// historyPage has the changes of one package, domain or person.
type historyPage struct {
	page.Layout
	Name string
	Back page.Link // unused for a package, which has its tabs
	Lead string
	changes

	OffersUndo bool // the page is about a package, and the session may change it
}

// changes are rows of the audit log.
type changes struct {
	Rows []requestRow
	Next string // URL of the page with older changes; empty: none
}

// requestRow is what one request changed.
type requestRow struct {
	auditRow            // its first change
	Summary  string     // empty: the request made only one change
	Parts    []auditRow // the first few changes
	All      int64      // number of its changes
	More     string     // URL of all its changes; empty: Parts is complete
}

// maxParts is the number of changes that the row of a request shows.
const maxParts = 20

func (s *handler) history(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	view, v := s.Catalog(), r.URL.Query()
	data, owner, here := historyPage{}, v.Get("owner"), "people"
	var about history.Subject
	var pkg *catalog.Package
	switch p, d, person := view.Package(v.Get("package")), view.Domain(v.Get("domain")), view.UserByName(v.Get("person")); {
	case p != nil && view.MaySee(user, p):
		owner, here, about = p.Owner, "packages", history.Package(view, p.ID)
		data.Name, data.Lead = p.Name, "Changes to the package and who can access it."
		pkg = p
	case d != nil && (user.Operator || view.Role(user.ID, d.Owner) != ""):
		owner, here, about = d.Owner, "domains", history.Domain(d.Name)
		data.Name, data.Lead = d.Name, "Changes to the domain and what it serves."
		data.Back = page.Link{Label: "Domains", Href: display.URL("/domains", [][2]string{{"owner", d.Owner}, {"id", d.ID}})}
	case person != nil && view.Organization(owner) != nil && (user.Operator || view.Role(user.ID, owner) != ""):
		about = history.Person(view, person)
		data.Name, data.Lead = person.Name, "What "+person.Name+" changed in "+owner+", and their roles there."
		data.Back = page.Link{Label: owner, Href: "/organizations/" + owner}
	case person != nil && (user.Operator || person.ID == user.ID):
		owner, about = person.Name, history.Person(view, person)
		data.Name, data.Back, data.Lead = person.Name, page.Link{Label: "Your account", Href: "/account"}, "Changes to your account and what you own."
		if user.Operator {
			owner, data.Back, data.Lead = "", page.Link{Label: "Users", Href: "/users"}, "What "+person.Name+" changed, and changes to their account."
		}
	default:
		return page.ErrNotFound
	}
	if !user.Operator && !view.Role(user.ID, owner).Includes(catalog.RoleAdmin) {
		return errAuditForAdmins(owner)
	}
	if user.Operator && here != "people" {
		owner = "" // include the changes made under earlier owners
	}

	if title := "History of " + data.Name; pkg != nil {
		data.Layout = s.PackageLayout(r, user, title, pkg, page.PartHistory)
	} else {
		data.Layout = s.Layout(r, user, title, here)
	}

	before, _ := strconv.ParseUint(v.Get("before"), 10, 64) // none: from the newest
	data.changes = s.listChanges(view, history.Requests(view.Audit(catalog.AuditQuery{Owner: owner}), about), owner, before, func(before string) string {
		v.Set("before", before)
		return "/history?" + v.Encode()
	})
	if pkg != nil && s.Access.May(s.Session(r), catalog.ScopeWrite) {
		data.OffersUndo = true
		data.offerUndo(history.Undos(view, pkg))
	}
	return s.Render(w, r, http.StatusOK, "history.gohtml", data)
}

// offerUndo marks the changes that can be undone.
func (c *changes) offerUndo(undos []history.Undo) {
	keys := map[uint64]string{}
	for _, u := range undos {
		keys[u.Change.Number] = history.Key(u.Change)
	}

	for _, row := range c.Rows {
		for i := range row.Parts {
			row.Parts[i].Undo = keys[row.Parts[i].Number]
		}
	}
}

func errAuditForAdmins(owner string) error {
	return &page.Error{Status: http.StatusForbidden, Title: "This log is for admins", Detail: "Ask an owner or an admin of " + owner + "."}
}

// listChanges returns one page of an owner's requests. before is the number of the previous page's last entry, or
// zero. older returns the URL for such a number.
func (s *handler) listChanges(view *catalog.View, requests iter.Seq[history.Request], owner string, before uint64, older func(before string) string) (list changes) {
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	size, last := 0, uint64(0)
	for r := range requests {
		if before > 0 && r.Last >= before {
			continue
		}
		if len(list.Rows) == auditPerPage || size >= auditPageBytes {
			list.Next = older(number(last))
			break
		}
		last = r.First
		slices.Reverse(r.Entries)
		row := requestRow{All: int64(r.All)}
		for _, e := range r.Entries[:min(len(r.Entries), maxParts)] {
			part := s.describeChange(view, e)
			bytes, shortened := part.shorten()
			if part.Of == owner {
				part.Of = ""
			}
			if shortened {
				part.Whole = display.URL("/v1/audit", [][2]string{{"before", number(e.Number + 1)}, {"owner", owner}, {"per_page", "1"}})
			}
			row.Parts = append(row.Parts, part)
			size += bytes
			if size >= auditPageBytes {
				break
			}
		}
		if row.auditRow = row.Parts[0]; len(r.Entries) > 1 {
			row.Summary = cmp.Or(savedSafeguards(r.Entries), summarize(r.Entries))
		}
		if len(row.Parts) < r.All {
			row.More = display.URL("/audit", [][2]string{{"owner", owner}, {"first", number(r.First)}, {"before", number(r.Last + 1)}})
		}
		list.Rows = append(list.Rows, row)
	}
	return list
}

// summarize describes several changes in one phrase: "Created 12 packages and changed domain get.acme.org".
func summarize(entries []*catalog.AuditEntry) string {
	if direction := imagemove.Direction(entries[0]); direction != "" {
		return "Moved " + display.Plural(int64(len(entries)), "image", "images") + " " + direction
	}
	var alike [][]*catalog.AuditEntry
	for _, e := range entries {
		i := slices.IndexFunc(alike, func(l []*catalog.AuditEntry) bool { return l[0].Kind == e.Kind && l[0].Action() == e.Action() })
		if i < 0 {
			i, alike = len(alike), append(alike, nil)
		}
		alike[i] = append(alike[i], e)
	}
	parts := make([]string, len(alike))
	for i, list := range alike {
		e := list[0]
		thing := display.Name("object", string(e.Kind))
		if parts[i] = display.Plural(int64(len(list)), thing, strings.TrimSuffix(thing, "s")+"s"); len(list) == 1 {
			parts[i] = thing + prepositions[e.Kind] + " " + e.Label
		}
		if i == 0 || alike[i-1][0].Action() != e.Action() {
			parts[i] = did[e.Action()] + " " + parts[i]
		}
	}
	return display.Capital(display.Enumerate(parts, "and"))
}
