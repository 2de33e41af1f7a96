package catalog

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Changed returns Before and After with their lists reduced to the changed elements, even if the entry was stored before
// [AuditListsFormat].
func (e *AuditEntry) Changed() (before, after string) {
	if e.Action() != "update" {
		return e.Before, e.After
	}

	b, a := reduce([]byte(e.Before), []byte(e.After))
	return string(b), string(a)
}

// auditField is a field of an object as encoding/json wrote it.
type auditField struct {
	name  string
	value []byte
}

// auditFields returns an object's fields as JSON, sorted by name, or nil if o is nil. It omits secrets. It also omits the ID, the
// timestamps and the version, for which an [AuditEntry] has fields of its own.
func auditFields(o object) []auditField {
	if o == nil {
		return nil
	}

	v := reflect.ValueOf(o).Elem()
	if secretsOf(v.Type()).any {
		v = withoutSecrets(v)
	}
	b, err := json.Marshal(v.Addr().Interface())
	if err != nil {
		panic("catalog: audit: " + err.Error()) // impossible for strings, numbers and times that Apply has checked
	}

	fields := slices.DeleteFunc(fieldsOf(b), func(f auditField) bool {
		return f.name == "id" || f.name == "created_at" || f.name == "updated_at" || f.name == "version"
	})
	slices.SortFunc(fields, func(a, b auditField) int { return strings.Compare(a.name, b.name) })
	return fields
}

// fieldsOf splits a compact JSON object, as written by json.Marshal, into its fields. Apply
// does this for every change on every node, and json.Unmarshal into a map would take longer
// than everything else in it.
func fieldsOf(b []byte) []auditField {
	fields := make([]auditField, 0, 10)
	for i := 1; i < len(b)-1; i++ { // past { or a comma
		name := b[i+1 : endOfString(b, i)]
		from := i + len(name) + 3 // quotes and colon
		i = endOfValue(b, from)
		fields = append(fields, auditField{string(name), b[from:i]})
	}
	return fields
}

// elementsOf splits a compact JSON array into its elements.
func elementsOf(b []byte) (elements []string) {
	for i := 1; i < len(b)-1; i++ { // past [ or a comma
		from := i
		i = endOfValue(b, from)
		elements = append(elements, string(b[from:i]))
	}
	return elements
}

// endOfValue returns the position after the value that starts at i, inside an object or an array.
func endOfValue(b []byte, i int) int {
	for depth := 0; ; i++ {
		isDelimiter := b[i] == ',' || b[i] == '}' || b[i] == ']'
		if isDelimiter && depth == 0 {
			return i
		}

		switch b[i] {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case '"':
			i = endOfString(b, i)
		}
	}
}

// endOfString returns the position of the closing quote of the string that starts at i.
func endOfString(b []byte, i int) int {
	for i++; b[i] != '"'; i++ {
		if b[i] == '\\' {
			i++
		}
	}
	return i
}

// differing returns the fields that differ. Both lists are sorted by name.
func differing(b, a []auditField) (before, after []auditField) {
	before, after = b[:0], a[:0]
	for len(b) > 0 && len(a) > 0 {
		order := strings.Compare(b[0].name, a[0].name)
		switch {
		case order < 0:
			before = append(before, b[0])
			b = b[1:]
		case order > 0:
			after = append(after, a[0])
			a = a[1:]
		default:
			if string(b[0].value) != string(a[0].value) {
				before = append(before, b[0])
				after = append(after, a[0])
			}
			b, a = b[1:], a[1:]
		}
	}
	return append(before, b...), append(after, a...)
}

// reduce returns two versions of a JSON value, with only the changed elements in their lists of
// objects. Lists of strings are short, and stay whole.
func reduce(before, after []byte) (b, a []byte) {
	switch {
	case before[0] == '{' && after[0] == '{':
		was, is := fieldsOf(before), fieldsOf(after)
		reduceFields(was, is)
		return objectOf(was), objectOf(is)
	case before[0] == '[' && after[0] == '[' && before[1] == '{':
		was, is := changedElements(elementsOf(before), elementsOf(after))
		return []byte("[" + strings.Join(was, ",") + "]"), []byte("[" + strings.Join(is, ",") + "]")
	}
	return before, after
}

// reduceFields reduces the values of the fields that both versions of an object have.
func reduceFields(before, after []auditField) {
	positions := make(map[string]int, len(after))
	for i, f := range after {
		positions[f.name] = i
	}

	for i, f := range before {
		if j, ok := positions[f.name]; ok {
			before[i].value, after[j].value = reduce(f.value, after[j].value)
		}
	}
}

// changedElements returns the elements that occur in only one of two lists. Order matters, so if shared elements were reordered,
// it also returns all elements from the first that moved to the last that moved.
func changedElements(before, after []string) (b, a []string) {
	// Both lists of positions have the same length.
	inBefore, inAfter := sharedWith(before, after), sharedWith(after, before)

	// Empty the shared elements that have kept their order, from the start and from the end.
	for len(inBefore) > 0 && before[inBefore[0]] == after[inAfter[0]] {
		before[inBefore[0]], after[inAfter[0]] = "", ""
		inBefore, inAfter = inBefore[1:], inAfter[1:]
	}
	for n := len(inBefore) - 1; n >= 0 && before[inBefore[n]] == after[inAfter[n]]; n-- {
		before[inBefore[n]], after[inAfter[n]] = "", ""
	}

	unchanged := func(element string) bool { return element == "" }
	return slices.DeleteFunc(before, unchanged), slices.DeleteFunc(after, unchanged)
}

// sharedWith returns the positions of the elements in list that also occur in other. A repeated element counts
// as often as it occurs in both lists.
func sharedWith(list, other []string) (positions []int) {
	left := make(map[string]int, len(other))
	for _, element := range other {
		left[element]++
	}

	for i, element := range list {
		if left[element] > 0 {
			left[element]--
			positions = append(positions, i)
		}
	}
	return positions
}

// auditJSON returns fields as an object of at most MaxAuditValueBytes, or "" for nil.
func auditJSON(fields []auditField, format int) string {
	if fields == nil {
		return ""
	}

	b := objectOf(fields)
	omitted := 0
	for len(b) > MaxAuditValueBytes {
		if format < AuditListsFormat {
			fields = nil
			omitted = len(b)
		} else {
			longest := slices.MaxFunc(fields, func(x, y auditField) int { return cmp.Compare(len(x.value), len(y.value)) })
			fields = slices.DeleteFunc(fields, func(f auditField) bool { return f.name == longest.name })
			omitted += len(longest.value)
		}
		b = objectOf(append(fields, auditField{"omitted_bytes", []byte(strconv.Itoa(omitted))}))
	}
	return string(b)
}

// objectOf is the inverse of fieldsOf.
func objectOf(fields []auditField) []byte {
	size := 2
	for _, f := range fields {
		size += len(f.name) + len(f.value) + 4
	}

	b := append(make([]byte, 0, size), '{')
	for i, f := range fields {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, '"')
		b = append(b, f.name...)
		b = append(b, '"', ':')
		b = append(b, f.value...)
	}
	return append(b, '}')
}
