package api

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/cluster/catalog"
	catalogfile "github.com/tallygate/tallygate/cluster/catalog/document"
)

// exportedKeys returns the keys that an object has in the export of its owner.
func exportedKeys(view *catalog.View, owner, section, id string) (map[string]any, error) {
	var file bytes.Buffer
	if err := catalogfile.Export(view, &file, owner); err != nil {
		return nil, err
	}
	var sections map[string][]yaml.Node
	if err := yaml.Unmarshal(file.Bytes(), &sections); err != nil {
		return nil, fmt.Errorf("read the export of %s: %w", owner, err)
	}

	for i := range sections[section] {
		keys, _ := nodeValue(&sections[section][i]).(map[string]any)
		if fmt.Sprint(keys["id"]) == id {
			return keys, nil
		}
	}
	return nil, notFound()
}

// nodeValue returns a value of an export as JSON has it. Dates and versions stay text.
func nodeValue(n *yaml.Node) any {
	switch n.ShortTag() {
	case "!!map":
		keys := map[string]any{}
		for pair := range slices.Chunk(n.Content, 2) {
			keys[pair[0].Value] = nodeValue(pair[1])
		}
		return keys
	case "!!seq":
		list := []any{}
		for _, element := range n.Content {
			list = append(list, nodeValue(element))
		}
		return list
	case "!!null":
		return nil
	case "!!bool", "!!int":
		var value any
		if n.Decode(&value) == nil && fmt.Sprint(value) == n.Value {
			return value
		}
	}
	return n.Value
}

// replacedKeys has the keys of an export that can't stay beside another key.
var replacedKeys = map[string][]string{
	"image":         {"backend_registry", "repository_name"},
	"access_tokens": {"token_hashes"},
	"all_variables": {"variables"},
	"package_id":    {"package"},
	"package":       {"package_id"},
}

// routeKeys are the keys of a route that a package with one route can have itself.
var routeKeys = []string{"incoming_path", "outgoing_url", "kind", "failover_origins", "mirrors", "redirect_status", "counts", "latest_version"}

// changeKeys applies changes to the keys of an export.
func changeKeys(keys, changes map[string]any) error {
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
		case hasRoutes && changes["routes"] == nil && slices.Contains(routeKeys, name):
			if len(routes) != 1 {
				return invalid(catalog.CodeFieldNotForType, name, fmt.Sprintf("belongs to a route, and the package has %d; create or update a route, or set routes", len(routes)))
			}
			into, _ = routes[0].(map[string]any)
		}

		if into[name] = value; value == nil {
			delete(into, name)
		}
	}
	return nil
}
