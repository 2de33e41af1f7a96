// Package schema describes the catalog file as a JSON Schema, with which editors complete and check it.
//
// The schema accepts every file that apply accepts. It checks keys and the types of values. Apply checks more: the syntax of
// texts, most rules between keys, and everything that depends on the catalog. A test compares the keys with those that
// package document reads.
//
// The schema uses draft 7 without extensions, because that is what most editors and validators support.
package schema

import (
	"encoding/json"
	"slices"
	"sync"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
)

// JSON returns the schema as indented JSON with a final newline.
var JSON = sync.OnceValue(func() string {
	text, err := json.MarshalIndent(file(), "", "  ")
	if err != nil {
		panic(err) // the schema contains only texts, numbers, lists and maps
	}
	return string(text) + "\n"
})

// file returns the schema of one document of a catalog file.
func file() value {
	root := mapping(fileKeys).orNull()
	root.Schema = "http://json-schema.org/draft-07/schema#"
	root.Title = "Tallygate catalog"
	root.Description = "What Tallygate serves. Apply it with tallygate apply -f FILE."
	root.PatternProperties = map[string]value{"^x-": {Description: "Ignored. Use it for YAML anchors."}}

	root.Definitions = map[string]value{
		"organization": mapping(organizationKeys),
		"user":         mapping(userKeys),
		"package":      anyPackage(),
		"domain":       mapping(domainKeys),
		"pixel":        mapping(pixelKeys),
		"collection":   mapping(collectionKeys),
		"network":      mapping(networkKeys),
		"exclusion":    mapping(exclusionKeys),
		"member":       mapping(memberKeys),
		"note":         mapping(noteKeys),
		"advisory":     mapping(advisoryKeys),
		"withdrawal":   mapping(withdrawalKeys),
		"route":        mapping(routeKeys, listedRouteKeys, recordedVariableKeys),
		"mirror":       mapping(mirrorKeys),
		"python-file":  mapping(pythonFileKeys),
	}
	for _, t := range catalog.PackageTypes() {
		root.Definitions[packageDefinition(t)] = packageOfType(t)
	}
	return root
}

// anyPackage returns the schema of a package, whose type selects its further keys. With oneOf instead of conditions, an
// editor would report a mistyped key as a mismatch with all types.
func anyPackage() value {
	v := mapping(packageKeys)
	v.AdditionalProperties = nil // the schema of each type rejects unknown keys

	for _, t := range catalog.PackageTypes() {
		hasType := value{Required: []string{"type"}, Properties: map[string]value{"type": {Enum: []any{t}}}}
		v.AllOf = append(v.AllOf, value{If: &hasType, Then: new(reference(packageDefinition(t)))})
	}
	return v
}

func packageDefinition(t catalog.PackageType) string { return string(t) + "-package" }

// packageOfType returns the schema of a package with all keys that its type allows.
func packageOfType(t catalog.PackageType) value {
	allowed := slices.DeleteFunc(slices.Concat(packageKeys, typedKeys, recordedVariableKeys), func(k key) bool { return !t.Allows(k.name) })
	v := mapping(allowed)

	if t.Allows("routes") {
		addSingleRoute(&v)
	}

	switch t {
	case catalog.Docker:
		v.AnyOf = requireOneOf("backend_registry", "image")
	case catalog.File:
		v.AnyOf = requireOneOf("routes", "incoming_path")
	}
	return v
}

// addSingleRoute allows the keys of a route directly in a package, if the package has an incoming_path.
func addSingleRoute(pkg *value) {
	route := mapping(routeKeys)
	pkg.Dependencies = map[string][]string{}

	for _, name := range document.RouteKeys {
		pkg.Properties[name] = route.Properties[name]
		if name != "incoming_path" {
			pkg.Dependencies[name] = []string{"incoming_path"}
		}
	}
}
