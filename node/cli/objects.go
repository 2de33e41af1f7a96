package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

type getCommand struct {
	remote
	output
	Kind  string   `arg:"" predictor:"kind" help:"Kind of object: package, domain, route, permission, pixel, collection, note, public-count, organization, organization-note, member, invitation, package-invitation, network, exclusion, erasure, import or audit."`
	Names []string `arg:"" optional:"" help:"Owner and name of the object: OWNER[/NAME] or OWNER [NAME]. Without a name, all objects are listed."`
	Query []string `name:"query" help:"Filter for the list, such as type=docker or owner=acme. Can be repeated." placeholder:"NAME=VALUE"`
}

func (c *getCommand) Run(ctx context.Context, env *environment) error {
	t, err := parseTarget(c.Kind, c.Names, false, true)
	if err != nil {
		return err
	}
	query := url.Values{}
	for _, q := range c.Query {
		name, value, ok := strings.Cut(q, "=")
		if !ok {
			return usage("--query %q: must be NAME=VALUE, such as type=docker", q)
		}
		query.Add(name, value)
	}
	if err := c.find(ctx, &t); err != nil {
		return err
	}
	if t.one {
		value, _, err := c.object(ctx, http.MethodGet, t.path, query, nil, "")
		if err != nil {
			return t.missed(err)
		}
		if c.Output != "table" {
			if value, err = c.withEntry(ctx, t, value); err != nil {
				return err
			}
		}
		return c.printWithAddresses(ctx, c.output, env.stdout, t, value)
	}
	all, err := c.list(ctx, t.path, query)
	if err != nil {
		return t.missed(err)
	}
	return c.print(env.stdout, t.kind, all)
}

// list returns all objects of a list.
func (c *remote) list(ctx context.Context, path string, query url.Values) ([]any, error) {
	all := []any{}
	for {
		var value any
		header, err := c.askIf(ctx, "", http.MethodGet, path, query, nil, &value)
		if err != nil {
			return nil, err
		}
		page, next := pageOf(value, header)
		all = append(all, page...)
		if next == "" || path == "/v1/audit" {
			return all, nil // the log can be long; --query before=N returns older entries
		}
		at, err := url.Parse(next)
		if err != nil {
			return nil, err
		}
		query = cloneWith(query, at.Query()) // the link's path begins with that of the admin URL, which may not be the one in use
	}
}

// cloneWith returns the parameters of a query, with some of them replaced.
func cloneWith(query, replaced url.Values) url.Values {
	all := url.Values{}
	maps.Copy(all, query)
	maps.Copy(all, replaced)
	return all
}

// pageOf returns the items of a page and the URL of the next page.
func pageOf(value any, header http.Header) (items []any, next string) {
	switch v := value.(type) {
	case []any:
		if link, ok := strings.CutSuffix(header.Get("Link"), `>; rel="next"`); ok {
			next = strings.TrimPrefix(link, "<")
		}
		return v, next
	case map[string]any:
		if page, ok := v["event_imports"].([]any); ok {
			return page, afterLast(page)
		}
		items, _ = v["results"].([]any)
		links, _ := v["_links"].(map[string]any)
		next, _ = links["next"].(string)
	}
	return items, next
}

// afterLast returns the URL of the page after one of imports, which has no links. An empty page is the last.
func afterLast(page []any) string {
	if len(page) == 0 {
		return ""
	}
	return "?after=" + url.QueryEscape(cell(page[len(page)-1], "id"))
}

type createCommand struct {
	remote
	output
	File  string   `short:"f" help:"YAML or JSON file with the fields, or - for standard input." placeholder:"FILE"`
	Kind  string   `arg:"" predictor:"kind" help:"Kind of object: package, domain, route, permission, pixel, collection, note, public-count, organization, organization-note, member, invitation, package-invitation, network, exclusion or erasure."`
	Names []string `arg:"" optional:"" help:"Owner and fields of the object: OWNER[/NAME] FIELD=VALUE … Use FIELD:=JSON for values that are not text."`

	DryRun bool `env:"-" help:"Only show what an exclusion would take away."`
	Yes    bool `env:"-" help:"Erase a variable without asking. Required without a terminal."`
}

func (c *createCommand) Run(ctx context.Context, env *environment) error {
	c.changing = true
	words, fields, err := readFields(c.Names, c.File, env.stdin)
	if err != nil {
		return err
	}
	if owner, ok := fields["owner"].(string); ok && len(words) == 0 { // as in a catalog file
		words = []string{owner}
	}
	t, err := parseNewTarget(c.Kind, words, fields)
	if err != nil {
		return err
	}
	if t.kind.noCreate {
		return usage("%s is read-only", t.kind.names[0])
	}

	tidyFields(t.kind, fields)
	if len(t.words) > 0 && fields["owner"] == t.words[0] {
		delete(fields, "owner")
	}
	asEntry, err := c.typed(ctx, http.MethodPost, t, fields)
	if err != nil {
		return err
	}
	if err := c.find(ctx, &t); err != nil {
		return err
	}
	if proceed, err := c.announce(ctx, env, t, fields); err != nil || !proceed {
		return err
	}

	if asEntry {
		value, err := c.writeEntry(ctx, http.MethodPost, t, fields)
		if err != nil {
			return err
		}
		return c.printWithAddresses(ctx, c.output, env.stdout, t, value)
	}
	value, _, err := c.object(ctx, http.MethodPost, t.path, nil, fields, "")
	if err != nil {
		return t.missed(err)
	}
	return c.printWithAddresses(ctx, c.output, env.stdout, t, value)
}

// parseNewTarget returns the list in which to create an object. If the arguments also name a package, pixel or
// collection, as they do for get, it adds that name to fields.
func parseNewTarget(kind string, words []string, fields map[string]any) (target, error) {
	t, err := parseTarget(kind, words, false, true)
	if err != nil || !t.one || t.kind.section == "" {
		return parseTarget(kind, words, false, false)
	}

	owner, name := t.words[0], t.words[1]
	named := map[string]string{cmp.Or(t.kind.name, "name"): name}
	if packageType, rest, ok := cutPackageType(name); ok && t.kind.section == "packages" {
		named = map[string]string{"type": packageType, "name": rest}
	}
	for _, field := range slices.Sorted(maps.Keys(named)) {
		if given, ok := fields[field]; ok && given != named[field] {
			return target{}, usage("%s/%s has the %s %q, but the field is %q; write only %[1]s before the fields", owner, name, field, named[field], fmt.Sprint(given))
		}
		fields[field] = named[field]
	}
	return parseTarget(kind, []string{owner}, false, false)
}

type updateCommand struct {
	remote
	output
	File  string   `short:"f" help:"YAML or JSON file with the fields to change, or - for standard input." placeholder:"FILE"`
	Kind  string   `arg:"" predictor:"kind" help:"Kind of object: package, route, pixel, collection, note, organization, organization-note, member or network."`
	Names []string `arg:"" help:"Object and new values of its fields: OWNER/NAME FIELD=VALUE … Use FIELD:=JSON for values that are not text."`
}

// Run updates only the given fields. It never overwrites changes that others make to the
// remaining fields at the same time.
func (c *updateCommand) Run(ctx context.Context, env *environment) error {
	c.changing = true
	words, fields, err := readFields(c.Names, c.File, env.stdin)
	if err != nil {
		return err
	}
	t, err := parseTarget(c.Kind, words, true, true)
	if err != nil {
		return err
	}
	if t.kind.noCreate {
		return usage("%s is read-only", t.kind.names[0])
	}
	if t.kind.noUpdate {
		return usage("%s objects can't be updated; delete the object and create a new one", t.kind.names[0])
	}

	tidyFields(t.kind, fields)
	if len(fields) == 0 {
		return usage("no fields to change; add FIELD=VALUE, or a file with -f")
	}
	if err := c.find(ctx, &t); err != nil {
		return err
	}
	if c.File != "" {
		if err := c.dropUnchanged(ctx, t, fields); err != nil {
			return err
		}
	}
	value, err := c.change(ctx, t, fields)
	if err != nil {
		return err
	}
	return c.print(env.stdout, t.kind, value)
}

// change sets fields of an object, and returns the object.
func (c *remote) change(ctx context.Context, t target, fields map[string]any) (any, error) {
	asEntry, err := c.typed(ctx, http.MethodPut, t, fields)
	switch {
	case err != nil:
		return nil, err
	case asEntry:
		return c.writeEntry(ctx, http.MethodPatch, t, fields)
	case t.kind.patch:
		value, _, err := c.object(ctx, http.MethodPatch, t.path, nil, fields, "")
		return value, t.missed(err)
	}

	now, tag, err := c.object(ctx, http.MethodGet, t.path, nil, nil, "")
	if err != nil {
		return nil, t.missed(err)
	}
	merged, _ := now.(map[string]any)
	if p, ok := merged["package"].(map[string]any); ok {
		merged["package_id"] = p["id"] // updates of a pixel expect package_id
	}
	maps.Copy(merged, fields)
	value, _, err := c.object(ctx, http.MethodPut, t.path, nil, merged, tag)
	return value, err
}

type deleteCommand struct {
	remote
	Kind  string   `arg:"" predictor:"kind" help:"Kind of object: package, domain, route, permission, pixel, collection, note, public-count, organization, organization-note, member, invitation, package-invitation, network or exclusion."`
	Names []string `arg:"" help:"Object to delete: OWNER/NAME."`
}

func (c *deleteCommand) Run(ctx context.Context, _ *environment) error {
	c.changing = true
	t, err := parseTarget(c.Kind, c.Names, true, true)
	if err != nil {
		return err
	}
	if t.kind.noDelete {
		return usage("%s is read-only", t.kind.names[0])
	}
	if err := c.find(ctx, &t); err != nil {
		return err
	}
	_, _, err = c.object(ctx, http.MethodDelete, t.path, nil, nil, "")
	return t.missed(err)
}

// object sends a request to the public API. The value is nil if the response has no body.
func (c *remote) object(ctx context.Context, method, path string, query url.Values, in any, ifMatch string) (value any, etag string, err error) {
	header, err := c.askIf(ctx, ifMatch, method, path, query, in, &value)
	return value, header.Get("ETag"), err
}

// print writes an object or a list of objects.
func (o output) print(w io.Writer, k *objectKind, value any) error {
	if value == nil && o.Output == "table" {
		return nil
	}
	items, isList := value.([]any)
	if o.Output != "table" && !isList {
		return o.encode(w, value)
	}
	if !isList {
		items = []any{value}
	}
	titles := strings.ToUpper(strings.NewReplacer("_", " ", ".", " ").Replace(strings.Join(k.columns, ",")))
	return list(o, w, items, titles, func(item any) []any {
		return slicesx.Map(k.columns, func(c string) any { return cell(item, c) })
	})
}

// cell returns the text of a field. Dots separate nested fields, as in "package.name".
func cell(item any, column string) string {
	for name := range strings.SplitSeq(column, ".") {
		m, _ := item.(map[string]any)
		item = m[name]
	}
	switch v := item.(type) {
	case nil:
		return "-"
	case string:
		return oneLine(v)
	case float64:
		return fmt.Sprintf("%.0f", v)
	case map[string]any: // an actor; requests through the socket have only a kind
		if v["name"] != nil {
			return cell(v, "name")
		}
		return cell(v, "kind")
	}
	return fmt.Sprint(item)
}

// objectKind is a kind of object that get, create, update and delete handle through the
// public API.
type objectKind struct {
	names   []string // the first is used in messages
	within  []string // arguments that name the parent of an object
	path    string   // of the list, with a %s for each argument in within
	item    string   // argument that names one object; empty: only lists are available
	name    string   // field that also names an object, for kinds whose API knows only IDs
	columns []string // of the table output
	section string   // of the catalog file, for kinds that have more keys there than the API has fields

	noCreate, noUpdate, noDelete bool

	namedByDomain bool // the name is a domain

	final bool // objects can't be changed or deleted
	patch bool // the API supports PATCH; other kinds are read and written as a whole
}

// objectKinds lists all kinds of objects.
var objectKinds = []objectKind{
	{names: []string{"package", "packages"}, within: []string{"OWNER"}, path: "/v2/packages/%s", item: "PACKAGE", section: "packages", columns: []string{"id", "type", "name", "website", "updated_at"}},
	{names: []string{"domain", "domains"}, within: []string{"OWNER", "PACKAGE"}, path: "/v2/packages/%s/%s/domains", item: "ID", name: "name", columns: []string{"id", "name", "state", "verification_code"}, namedByDomain: true, noUpdate: true},
	{names: []string{"route", "routes"}, within: []string{"OWNER", "PACKAGE"}, path: "/v2/packages/%s/%s/routes", item: "ID", name: "incoming_path", columns: []string{"id", "kind", "incoming_path", "outgoing_url"}},
	{names: []string{"permission", "permissions"}, within: []string{"OWNER", "PACKAGE"}, path: "/v2/packages/%s/%s/permissions", item: "USER", columns: []string{"username", "permission_level"}, noUpdate: true},
	{names: []string{"pixel", "pixels"}, within: []string{"OWNER"}, path: "/v2/tracking-pixels/%s", item: "ID", section: "pixels", name: "name", columns: []string{"id", "name", "package.name", "updated_at"}},
	{names: []string{"collection", "collections"}, within: []string{"OWNER"}, path: "/v2/collections/%s", item: "ID", section: "collections", name: "pattern", columns: []string{"id", "pattern", "public_domain", "backend_domain"}},
	{names: []string{"organization", "organizations"}, path: "/v2/organizations", item: "NAME", columns: []string{"id", "name", "billing_email", "website"}, patch: true},
	{names: []string{"member", "members"}, within: []string{"ORGANIZATION"}, path: "/v2/organizations/%s/members", item: "USER", columns: []string{"username", "role"}},
	{names: []string{"note", "notes"}, within: []string{"OWNER", "PACKAGE"}, path: "/v2/packages/%s/%s/notes", item: "ID", name: "text", columns: []string{"id", "date", "text", "shared"}},
	{names: []string{"public-count", "public-counts"}, within: []string{"OWNER", "PACKAGE"}, path: "/v2/packages/%s/%s/public-counts", item: "SOURCE", columns: []string{"id", "total", "read_at", "hidden", "problem", "waits_until"}, noUpdate: true},
	{names: []string{"organization-note", "organization-notes"}, within: []string{"ORGANIZATION"}, path: "/v2/organizations/%s/notes", item: "ID", name: "text", columns: []string{"id", "date", "text", "shared"}},
	{names: []string{"invitation", "invitations"}, within: []string{"ORGANIZATION"}, path: "/v2/organizations/%s/invitations", item: "ID", name: "email", columns: []string{"id", "role", "email", "expires_at", "secret"}, noUpdate: true},
	{names: []string{"package-invitation", "package-invitations"}, within: []string{"OWNER", "PACKAGE"}, path: "/v2/packages/%s/%s/invitations", item: "ID", name: "email", columns: []string{"id", "role", "email", "expires_at", "secret"}, noUpdate: true},
	{names: []string{"network", "networks"}, path: "/v1/networks", item: "ID", columns: []string{"id", "asn", "cidr", "network_type", "company", "company_domain", "confidence"}},
	{names: []string{"exclusion", "exclusions"}, within: []string{"OWNER"}, path: "/v1/owners/%s/exclusions", item: "ID", columns: []string{"id", "query", "import", "cidr", "package", "from", "to", "reason"}, noUpdate: true},
	{names: []string{"erasure", "erasures"}, within: []string{"OWNER"}, path: "/v1/owners/%s/erasures", columns: []string{"id", "package", "variable", "created_at"}, final: true},
	{names: []string{"import", "imports"}, within: []string{"OWNER"}, path: "/v2/imports/%s", item: "ID", columns: []string{"id", "status", "events_successfully_imported", "events_failed_to_import", "updated_at"}, noCreate: true, noUpdate: true, noDelete: true},
	{names: []string{"audit"}, path: "/v1/audit", columns: []string{"number", "time", "by", "action", "kind", "owner", "name"}, noCreate: true, noUpdate: true, noDelete: true},
}

// kindNames returns the names of all kinds, for messages and shell completion.
func kindNames() []string {
	return slicesx.Map(objectKinds, func(k objectKind) string { return k.names[0] })
}

// packageWord returns the index of the argument that names a package, or -1.
func (k *objectKind) packageWord() int {
	return slices.Index(append(slices.Clone(k.within), k.item), "PACKAGE")
}

// target is the object or list that the arguments after KIND name.
type target struct {
	kind  *objectKind
	words []string
	path  string // of the object or the list
	one   bool   // a single object, not a list
}

// parseTarget parses KIND and the arguments that name an object or a list. The last
// argument, which names a single object, is required if needItem is set and allowed if
// mayItem is set.
func parseTarget(kind string, words []string, needItem, mayItem bool) (target, error) {
	i := slices.IndexFunc(objectKinds, func(k objectKind) bool { return slices.Contains(k.names, kind) })
	if i < 0 {
		return target{}, usage("unknown kind of object %q; use one of %s", kind, strings.Join(kindNames(), ", "))
	}
	k := &objectKinds[i]
	if k.final && needItem {
		return target{}, usage("%s can't be changed or undone", k.names[1])
	}
	if len(k.within) > 0 && len(words) > 0 {
		words = append(splitOwner(words[0]), words[1:]...)
	}
	if last := len(k.within); k.namedByDomain && last < len(words) {
		words[last] = spellDomainOrID(words[last])
	}

	t := target{kind: k, words: words}
	least, most := len(k.within), len(k.within)
	if mayItem && k.item != "" {
		most++
	}
	if needItem {
		least = most
	}
	if len(words) < least || len(words) > most {
		expected := strings.Join(k.within, " ")
		if most > len(k.within) {
			item := k.item
			if !needItem {
				item = "[" + item + "]"
			}
			expected = strings.TrimSpace(expected + " " + item)
		}
		expected = cmp.Or(expected, "no arguments")
		return target{}, usage("%s takes %s, but got %s", k.names[0], expected, count(len(words), "argument"))
	}
	t.path, t.one = k.at(words), len(words) > len(k.within)
	return t, nil
}

// at returns the path of the object or list that the arguments name.
func (k *objectKind) at(words []string) string {
	path := k.path
	for _, w := range words[:len(k.within)] {
		path = strings.Replace(path, "%s", url.PathEscape(w), 1)
	}
	for _, w := range words[len(k.within):] {
		path += "/" + url.PathEscape(w)
	}
	return path
}
