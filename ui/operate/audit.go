package operate

import (
	"cmp"
	"encoding/json"
	"html/template"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/catalog/history"
	"github.com/tallygate/tallygate/cluster/lib/shell"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/tools/imagemove"
	"github.com/tallygate/tallygate/ui/page"
)

type auditPage struct {
	page.Layout
	Tabs   []page.Link
	Owner  string // empty: all
	Owners []string
	By     string
	Kind   string
	Kinds  []page.Choice
	From   string // days, UTC
	To     string
	Wrong  string // a date that can't be read
	Single bool   // only the changes of one request, each in a row
	changes
	CSV    string
	NDJSON string
	Any    bool // a filter is set
	ByHand []page.ByHand
}

// auditRow is a change as people read it.
type auditRow struct {
	*catalog.AuditEntry
	Who   string
	How   string // "with the token “release pipeline”"; empty: signed in
	Did   string // "changed"
	Verb  string // Did, or a better word for it
	Label string // the name of the object
	Thing string // "package"
	Of    string // the owner, if the object's name doesn't include it
	Gist  string // what an update was about: "website", "to ghcr.io"
	Whole string // URL of the whole entry, if values are shortened
	Undo  string // the key of the change, if the page offers to undo it

	Lines  []document.Line // the change of a package, as apply prints it
	Fields []auditField    // what Lines doesn't show
}

// auditField has a field's values before and after the change; empty: not set.
type auditField struct{ Name, Before, After string }

// Limits that keep the page below 1 MB.
const (
	auditPerPage    = 50
	auditRowBytes   = 150       // of the HTML around a change or a field
	auditValueBytes = 2000      // longer values are shortened
	auditLinesBytes = 40 << 10  // size of one change's lines as HTML; further lines are left out
	auditPageBytes  = 400 << 10 // total size of the values as HTML; the change that reaches this limit is the page's last
)

// auditKinds are the kinds of objects to choose from.
var auditKinds = []catalog.Kind{
	catalog.KindPackage, catalog.KindDomain, catalog.KindPixel, catalog.KindCollection, catalog.KindCredential,
	catalog.KindExclusion, catalog.KindErasure,
	catalog.KindOrganization, catalog.KindMembership, catalog.KindInvitation, catalog.KindPermission,
	catalog.KindUser, catalog.KindLogin, catalog.KindToken, catalog.KindSession, catalog.KindSignInLink, catalog.KindNode, catalog.KindSetup,
}

func (s *handler) audit(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	view := s.Catalog()
	v := r.URL.Query()
	data := auditPage{
		Layout: s.Layout(r, user, "Audit log", "people"), Owner: v.Get("owner"), By: strings.TrimSpace(v.Get("by")), Kind: v.Get("kind"),
		From: v.Get("from"), To: v.Get("to"),
	}
	if !user.Operator {
		data.Owners = append([]string{user.Name}, access.Organizations(view, user, catalog.RoleAdmin)...)
		data.Owner = cmp.Or(data.Owner, user.Name)
		if !slices.Contains(data.Owners, data.Owner) {
			if view.Role(user.ID, data.Owner) == "" {
				return page.ErrNotFound
			}
			return errAuditForAdmins(data.Owner)
		}
	}
	organization := ""
	if view.Organization(data.Owner) != nil {
		organization = data.Owner
	}
	data.Tabs = s.opts.AuditTabs(user, organization)
	for _, k := range auditKinds {
		data.Kinds = append(data.Kinds, page.Choice{Value: string(k), Text: display.Capital(display.Name("object", string(k)))})
	}
	before, _ := strconv.ParseUint(v.Get("before"), 10, 64) // none: from the newest
	q := catalog.AuditQuery{Owner: data.Owner, By: data.By, Kind: catalog.Kind(data.Kind), Before: before}
	q.From = data.day(data.From, 0)
	q.To = data.day(data.To, 1)
	data.Any = data.By != "" || data.Kind != "" || data.From != "" || data.To != ""
	requests := history.Requests(view.Audit(q), nil)
	first, _ := strconv.ParseUint(v.Get("first"), 10, 64) // none: to the oldest
	if data.Single = first > 0; data.Single {
		requests = func(yield func(history.Request) bool) {
			for e := range view.Audit(q) {
				if e.Number < first || !yield(history.Request{Entries: []*catalog.AuditEntry{e}, All: 1, First: e.Number, Last: e.Number}) {
					return
				}
			}
		}
	}
	data.changes = s.listChanges(view, requests, data.Owner, before, func(before string) string {
		v.Set("before", before)
		return "/audit?" + v.Encode()
	})
	data.CSV = data.address("/v1/audit/export", q, "format", "csv", "bom", "true")
	data.NDJSON = data.address("/v1/audit/export", q, "format", "ndjson")
	data.ByHand = []page.ByHand{{What: "The same list", Command: strings.TrimSpace("tallygate get audit " + data.flags(q)), API: "GET " + data.address("/v1/audit", q)}}
	return s.Render(w, r, http.StatusOK, "audit.gohtml", data)
}

// day parses an entered date and adds a number of days to it. It returns zero for an empty or invalid date.
func (p *auditPage) day(text string, after int) time.Time {
	if text == "" {
		return time.Time{}
	}
	t, err := time.Parse(time.DateOnly, text)
	if err != nil {
		p.Wrong = text
		return time.Time{}
	}
	return t.AddDate(0, 0, after)
}

// parameters returns the query for the API.
func (p *auditPage) parameters(q catalog.AuditQuery) url.Values {
	v := url.Values{}
	set := func(name, value string) {
		if value != "" {
			v.Set(name, value)
		}
	}
	set("owner", q.Owner)
	set("by", q.By)
	set("kind", string(q.Kind))
	if !q.From.IsZero() {
		v.Set("from", q.From.Format(time.RFC3339))
	}
	if !q.To.IsZero() {
		v.Set("to", q.To.Format(time.RFC3339))
	}
	return v
}

func (p *auditPage) address(path string, q catalog.AuditQuery, more ...string) string {
	v := p.parameters(q)
	for i := 0; i+1 < len(more); i += 2 {
		v.Set(more[i], more[i+1])
	}
	if len(v) == 0 {
		return path
	}
	return path + "?" + v.Encode()
}

// flags returns the query as flags of the command line.
func (p *auditPage) flags(q catalog.AuditQuery) string {
	var flags []string
	v := p.parameters(q)
	for _, name := range slices.Sorted(maps.Keys(v)) {
		flags = append(flags, "--query "+shell.Quote(name+"="+v.Get(name)))
	}
	return strings.Join(flags, " ")
}

// prepositions go between an object's kind and its name where English needs one, as in "invitation for NAME".
var prepositions = map[catalog.Kind]string{
	catalog.KindMembership: " of", catalog.KindInvitation: " for", catalog.KindPermission: " of",
	catalog.KindLogin: " of", catalog.KindSession: " of", catalog.KindSignInLink: " for",
}

var did = map[string]string{"create": "created", "update": "changed", "delete": "deleted"}

func (s *handler) describeChange(view *catalog.View, e *catalog.AuditEntry) auditRow {
	row := auditRow{AuditEntry: e, Who: e.Actor.Name, Did: did[e.Action()], Thing: display.Name("object", string(e.Kind)) + prepositions[e.Kind]}
	row.Verb, row.Label = row.Did, e.Label
	if e.Kind == catalog.KindSecret && strings.HasPrefix(e.Label, catalog.OrganizationNotifications) {
		row.Thing, row.Label = "notification", e.ID
	}
	if e.Label != e.Owner && !strings.HasPrefix(e.Label, e.Owner+"/") {
		row.Of = e.Owner
	}
	switch e.Actor.Kind {
	case "token":
		row.How = "with a deleted token"
		if e.Actor.IsOrganizationToken() {
			row.How = "a token of the organization"
		} else if t := view.Token(e.Actor.ID); t != nil {
			row.How = "with the token “" + t.Name + "”"
		}
	case "local":
		row.Who, row.How = "Local command", "on the server"
	case "node":
		row.Who, row.How = "The gateway", ""
	}

	var inLines map[string]bool
	row.Lines, inLines = history.Lines(e)

	var changed []string // labels of all fields
	was, is := e.Changed()
	before, after := auditValues(view, e.Kind, was), auditValues(view, e.Kind, is)
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if before[name] == "" && after[name] == "" || name == "user_id" || name == "organization_id" {
			continue // a secret, or an id whose name is in the row's title
		}
		changed = append(changed, auditLabel(name))
		if !inLines[name] {
			row.Fields = append(row.Fields, auditField{Name: auditLabel(name), Before: before[name], After: after[name]})
		}
	}
	for _, name := range e.Secrets {
		changed = append(changed, auditLabel(name))
		row.Fields = append(row.Fields, auditField{Name: auditLabel(name), Before: "(secret)", After: "(new secret)"})
	}

	if direction := imagemove.Direction(e); direction != "" {
		row.Gist = "moved " + direction
	} else if e.Action() == "update" && len(changed) <= 3 {
		row.Gist = strings.ToLower(strings.Join(changed, ", "))
	}
	if e.Kind == catalog.KindSetup && after["backup_requested"] != "" {
		row.Verb, row.Thing, row.Gist = "requested", "backup of the", ""
	}
	describeSafeguard(&row)
	s.describeCorrection(view, &row)
	return row
}

// describeSafeguard sets the text of a row that changes or tests the settings for archive, mail and heartbeat.
func describeSafeguard(row *auditRow) {
	verb := "saved"
	kind, isSafeguard := strings.CutPrefix(row.Label, catalog.Safeguards)
	switch {
	case row.Kind == catalog.KindSetup:
		verb, kind = "tested", testedKind(row.AuditEntry)
	case row.Kind != catalog.KindSecret || !isSafeguard:
		return
	case row.Action() == "delete":
		verb = "removed"
	}

	if kind != "" {
		row.Verb, row.Thing, row.Label = verb, "safeguard", kind
		row.Gist, row.Fields = "", nil
	}
}

// savedSafeguards summarizes a request that has tested and saved safeguards, or returns "".
func savedSafeguards(entries []*catalog.AuditEntry) string {
	var kinds []string
	for _, e := range entries {
		kind, ok := strings.CutPrefix(e.Label, catalog.Safeguards)
		if ok && e.Kind == catalog.KindSecret && e.Actor.Kind != "node" {
			kinds = append(kinds, kind)
		}
	}

	if len(kinds) == 0 {
		return ""
	}
	return "Saved the settings for " + display.Enumerate(kinds, "and")
}

// testedKind returns the safeguard whose test a change of the setup records, or "".
func testedKind(e *catalog.AuditEntry) string {
	var before, after catalog.Setup
	_ = json.Unmarshal([]byte(e.Before), &before) // written by the catalog, or empty
	_ = json.Unmarshal([]byte(e.After), &after)

	for kind, at := range after.Tested {
		if !at.Equal(before.Tested[kind]) {
			return kind
		}
	}
	return ""
}

// describeCorrection names an exclusion by its reason and its events instead of its ID, and describes an erasure.
func (s *handler) describeCorrection(view *catalog.View, row *auditRow) {
	if row.Kind == catalog.KindErasure {
		row.Verb, row.Thing = "erased", "variable"
	}
	if row.Kind != catalog.KindExclusion {
		return
	}

	// The audit entry of an update contains only the changed fields, so start from the stored exclusion.
	var x catalog.Exclusion
	if stored := view.Exclusion(row.ID); stored != nil && row.Action() == "update" {
		x = *stored
	}
	_ = json.Unmarshal([]byte(cmp.Or(row.After, row.Before)), &x) // written by the catalog
	x.Owner = cmp.Or(x.Owner, row.Owner)

	row.Label, row.Of = cmp.Or(x.Reason, row.ID), row.Owner
	if row.Action() != "update" {
		row.Gist = s.opts.DescribeExclusion(view, &x)
	}
}

// shorten shortens long values and long lists of lines, and returns the size of the row as HTML.
func (r *auditRow) shorten() (size int, shortened bool) {
	fit := func(texts ...*string) {
		size += auditRowBytes
		for _, text := range texts {
			if len(*text) > auditValueBytes {
				*text, shortened = strings.ToValidUTF8((*text)[:auditValueBytes], "")+"…", true
			}
			size += len(template.HTMLEscapeString(*text)) + len("#43;")*strings.Count(*text, "+") // templates also escape +
		}
	}

	for i := range r.Lines {
		if size >= auditLinesBytes {
			r.Lines, shortened = r.Lines[:i], true
			break
		}
		fit(&r.Lines[i].Field, &r.Lines[i].Value)
	}

	for i := range r.Fields {
		fit(&r.Fields[i].Before, &r.Fields[i].After)
	}
	return auditRowBytes + size, shortened
}

// auditLabel returns the label of a field of the catalog.
func auditLabel(field string) string {
	return cmp.Or(auditLabels[field], strings.TrimSuffix(display.Capital(strings.ReplaceAll(field, "_", " ")), " id"))
}

var auditLabels = map[string]string{"asn": "ASN", "cidr": "Addresses", "followed": "New company names", "pending_names": "Rename in progress"}

// auditColumns are the columns of [display.Name] for fields that hold codes.
var auditColumns = map[catalog.Kind]map[string]string{
	catalog.KindPackage: {"type": "package_type"}, catalog.KindDomain: {"state": "domain_state"}, catalog.KindNetwork: {"network_type": "network_type"},
}

// auditValues returns the fields of an object as people read them. object is JSON that the
// catalog wrote, or empty.
func auditValues(view *catalog.View, kind catalog.Kind, object string) map[string]string {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal([]byte(object), &fields)
	out := make(map[string]string, len(fields))
	for name, raw := range fields {
		var text string
		var list []string
		var objects []json.RawMessage
		switch {
		case json.Unmarshal(raw, &text) == nil:
			if t, err := time.Parse(time.RFC3339, text); err == nil {
				text = t.UTC().Format("2 Jan 2006, 15:04 UTC")
			} else if u := view.User(text); u != nil && strings.HasSuffix(name, "_by") {
				text = u.Name
			} else if p := view.Package(text); p != nil && name == "package_id" {
				text = display.PackageName(p)
			}
		case json.Unmarshal(raw, &list) == nil:
			text = strings.Join(list, ", ")
		case json.Unmarshal(raw, &objects) == nil:
			text = slicesx.Join(objects, "\n", func(object json.RawMessage) string { return string(object) })
		default:
			text = cmp.Or(display.YesOrNo[string(raw)], string(raw))
		}
		out[name] = display.Name(auditColumns[kind][name], text)
	}
	return out
}
