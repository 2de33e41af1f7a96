package history

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// change is an entry about a package, with its values split into fields.
type change struct {
	*catalog.AuditEntry
	before, after object
}

func changeOf(e *catalog.AuditEntry) change {
	return change{e, objectOf([]byte(e.Before)), objectOf([]byte(e.After))}
}

// fields returns the names of the changed fields, sorted.
func (c change) fields() []string { return namesIn(c.before, c.after) }

func (c change) touches(field string) bool { return c.before[field] != nil || c.after[field] != nil }

// isIncomplete reports whether the log left out fields because of their size. It doesn't say which.
func (c change) isIncomplete() bool { return c.touches("omitted_bytes") }

// object is a JSON object that the catalog wrote. Equal values therefore have equal bytes.
type object map[string]json.RawMessage

// objectOf returns the fields of a JSON object, and nil for any other value.
func objectOf(value []byte) (o object) {
	_ = json.Unmarshal(value, &o)
	return o
}

// namesIn returns the names of the fields of two objects, sorted.
func namesIn(a, b object) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(names)
	return slices.Compact(names)
}

func (o object) only(field string) object { return object{field: o[field]} }

// partial returns a package that has only the object's fields.
func (o object) partial() *catalog.Package {
	p := new(catalog.Package)
	_ = json.Unmarshal(encode(o), p) // the fields are those of a package
	return p
}

// encode returns a package, or a part of one, as JSON.
func encode(value any) json.RawMessage {
	b, _ := json.Marshal(value) // never fails for values that the catalog has stored
	return b
}
