package api

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	catalogfile "github.com/tallygate/tallygate/cluster/catalog/document"
)

// replacedKeys maps a key to the keys that conflict with it. When a change sets the key, the conflicting keys are removed from
// the exported entry.
var replacedKeys = map[string][]string{
	"image":         {"backend_registry", "repository_name"},
	"access_tokens": {"token_hashes"},
	"all_variables": {"variables"},
	"package_id":    {"package"},
	"package":       {"package_id"},
}

// changeKeys applies changes to the exported keys of an object. A key that is set to null gets its default.
func changeKeys(object any, keys, changes map[string]any) error {
	for name := range changes {
		for _, replaced := range replacedKeys[name] {
			delete(keys, replaced)
		}
	}

	routes, hasRoutes := keys["routes"].([]any)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		value, into := changes[name], keys
		identifies := name == "id" || name == "owner" || name == "type" && keys[name] != nil
		switch {
		case identifies && fmt.Sprint(value) != fmt.Sprint(keys[name]):
			return invalid(catalog.CodeFieldNotForType, name, "can't be changed by this request; leave it out")
		case hasRoutes && changes["routes"] == nil && slices.Contains(catalogfile.RouteKeys, name):
			if len(routes) != 1 {
				return invalid(catalog.CodeFieldNotForType, name, fmt.Sprintf("belongs to a route, and the package has %d; create or update a route, or set routes", len(routes)))
			}
			into, _ = routes[0].(map[string]any)
			if name == "always_proxy" && value == nil { // it stays if a route omits it
				value = false
			}
		}

		if into[name] = value; value == nil {
			delete(into, name)
		}
	}

	resetKeys(object, keys, changes)
	return nil
}

// resetKeys states the default of each key that the changes set to null, because some keys stay if an entry merely omits them.
func resetKeys(object any, keys, changes map[string]any) {
	setsTokens := changes["access_tokens"] != nil || changes["token_hashes"] != nil
	if !setsTokens && fmt.Sprint(changes["restricted"]) == "false" {
		delete(keys, "token_hashes")
	}

	for name, value := range changes {
		isTokens := name == "access_tokens" || name == "token_hashes"
		switch {
		case value != nil, isTokens && setsTokens:
		case isTokens:
			catalogfile.ResetKey(object, keys, "token_hashes")
		default:
			catalogfile.ResetKey(object, keys, name)
		}
	}
}

// keepPublishedName preserves the name under which a package is published, unless the changes set public_name or project. By the
// rules for catalog files, the published name would otherwise follow the repository or the package's name.
func keepPublishedName(doc *catalogfile.Document, was *catalog.Package, changes map[string]any) {
	_, namesImage := changes["public_name"]
	_, namesProject := changes["project"]
	if namesImage || namesProject {
		return
	}

	for _, p := range doc.Packages {
		p.SetPublishedName(was.PublishedName())
	}
}
