package document

import (
	"encoding/json"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// ExportEntry returns the keys of a package, pixel or collection that differ from their defaults, for encoding as JSON. Mappings
// are of type map[string]any, and lists of type []any. The caller may change them.
func ExportEntry(view *catalog.View, object any) map[string]any {
	ks := keysOf(object)
	if x, ok := object.(*catalog.Pixel); ok {
		ks = withPackageName(ks, view, x.Owner, x.PackageID)
	}
	return ks.asJSON()
}

func (ks keys) asJSON() map[string]any {
	values := make(map[string]any, len(ks))
	for _, k := range ks {
		values[k.name] = jsonValue(k.value)
	}
	return values
}

func jsonValue(value any) any {
	switch v := value.(type) {
	case word:
		var decoded any
		_ = json.Unmarshal([]byte(v), &decoded) // all words are valid JSON
		return decoded
	case ranking:
		return jsonValue([]string(v))
	case []string:
		return slicesx.Map(v, func(s string) any { return s })
	case keys:
		return v.asJSON()
	case []keys:
		return slicesx.Map(v, func(ks keys) any { return ks.asJSON() })
	}
	return value
}
