package cli

import (
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// objectKind is a kind of object that get, create, update and delete handle through the
// public API.
type objectKind struct {
	names   []string // the first is used in messages
	within  []string // arguments that name the parent of an object
	path    string   // of the list, with a %s for each argument in within
	item    string   // argument that names one object; empty: only lists are available
	name    string   // field that also names an object, for kinds whose API knows only IDs
	columns []string // of the table output
	brief   string   // columns on a terminal, separated by spaces; empty: the same
	section string   // of the catalog file, for kinds that have more keys there than the API has fields

	noCreate, noUpdate, noDelete bool

	createQuery url.Values // of the request that creates an object; may be nil

	namedByDomain bool // the name is a domain

	final bool // objects can't be changed or deleted
	patch bool // the API supports PATCH; other kinds are read and written as a whole
}

// objectKinds lists all kinds of objects.
var objectKinds = []objectKind{
	{names: []string{"package", "packages"}, within: []string{"OWNER"}, path: "/v2/packages/%s", item: "PACKAGE", section: "packages", columns: []string{"id", "type", "name", "website", "updated_at"}, brief: "name type address updated_at"},
	{names: []string{"domain", "domains"}, within: []string{"OWNER", "PACKAGE"}, path: "/v2/packages/%s/%s/domains", item: "ID", name: "name", columns: []string{"id", "name", "state", "verification_code"}, brief: "name state verification_code", namedByDomain: true, noUpdate: true},
	{names: []string{"route", "routes"}, within: []string{"OWNER", "PACKAGE"}, path: "/v2/packages/%s/%s/routes", item: "ID", name: "incoming_path", columns: []string{"id", "kind", "incoming_path", "outgoing_url", "counting"}, brief: "incoming_path outgoing_url kind counting"},
	{names: []string{"permission", "permissions"}, within: []string{"OWNER", "PACKAGE"}, path: "/v2/packages/%s/%s/permissions", item: "USER", columns: []string{"username", "permission_level"}, noUpdate: true},
	{names: []string{"pixel", "pixels"}, within: []string{"OWNER"}, path: "/v2/tracking-pixels/%s", item: "ID", section: "pixels", name: "name", columns: []string{"id", "name", "package.name", "updated_at"}, brief: "name package.name updated_at"},
	{names: []string{"collection", "collections"}, within: []string{"OWNER"}, path: "/v2/collections/%s", item: "ID", section: "collections", name: "pattern", columns: []string{"id", "pattern", "public_domain", "backend_domain"}, brief: "pattern public_domain backend_domain"},
	{names: []string{"organization", "organizations"}, path: "/v2/organizations", item: "NAME", columns: []string{"id", "name", "billing_email", "website"}, brief: "name billing_email website", patch: true},
	{names: []string{"member", "members"}, within: []string{"ORGANIZATION"}, path: "/v2/organizations/%s/members", item: "USER", columns: []string{"username", "role"}, createQuery: url.Values{"never_lower": {"true"}}},
	{names: []string{"note", "notes"}, within: []string{"OWNER", "PACKAGE"}, path: "/v2/packages/%s/%s/notes", item: "ID", name: "text", columns: []string{"id", "date", "text", "shared"}, brief: "date text shared id"},
	{names: []string{"public-count", "public-counts"}, within: []string{"OWNER", "PACKAGE"}, path: "/v2/packages/%s/%s/public-counts", item: "SOURCE", columns: []string{"id", "total", "read_at", "hidden", "problem", "waits_until"}, noUpdate: true},
	{names: []string{"organization-note", "organization-notes"}, within: []string{"ORGANIZATION"}, path: "/v2/organizations/%s/notes", item: "ID", name: "text", columns: []string{"id", "date", "text", "shared"}, brief: "date text shared id"},
	{names: []string{"invitation", "invitations"}, within: []string{"ORGANIZATION"}, path: "/v2/organizations/%s/invitations", item: "ID", name: "email", columns: []string{"id", "role", "email", "expires_at", "secret"}, brief: "email role expires_at secret", noUpdate: true},
	{names: []string{"package-invitation", "package-invitations"}, within: []string{"OWNER", "PACKAGE"}, path: "/v2/packages/%s/%s/invitations", item: "ID", name: "email", columns: []string{"id", "role", "email", "expires_at", "secret"}, brief: "email role expires_at secret", noUpdate: true},
	{names: []string{"network", "networks"}, path: "/v1/networks", item: "ID", columns: []string{"id", "asn", "cidr", "network_type", "company", "company_domain", "confidence"}},
	{names: []string{"exclusion", "exclusions"}, within: []string{"OWNER"}, path: "/v1/owners/%s/exclusions", item: "ID", columns: []string{"id", "query", "import", "cidr", "package", "from", "to", "reason"}, noUpdate: true},
	{names: []string{"erasure", "erasures"}, within: []string{"OWNER"}, path: "/v1/owners/%s/erasures", columns: []string{"id", "package", "variable", "created_at", "pixel"}, brief: "variable package pixel created_at", final: true},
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

// kindNamed returns the kind with a name, in the singular or the plural.
func kindNamed(name string) (*objectKind, error) {
	i := slices.IndexFunc(objectKinds, func(k objectKind) bool { return slices.Contains(k.names, name) })
	if i < 0 {
		return nil, usage("unknown kind of object %q; use one of %s", name, strings.Join(kindNames(), ", "))
	}
	return &objectKinds[i], nil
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
