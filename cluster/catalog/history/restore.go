package history

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// restorer works out the values that fields had before one change of a package.
//
// That is hard only for lists of objects. The log has their changed elements, but not their positions among the others. If the
// second of three routes was removed, or was edited and moved at once, the entry doesn't tell where it stood.
type restorer struct {
	earlier          []change // newest first
	routesAreOrdered bool     // the restored package has first_match; otherwise paths and ages rank its routes
}

// value returns the earlier value at a path, such as index.files, or nil if it wasn't set. before and after are from the log.
// ok is false if the value is unknown, or if the current value isn't the one that the change left.
func (r restorer) value(path []string, current, before, after json.RawMessage) (_ json.RawMessage, ok bool) {
	if bytes.Equal(current, after) {
		return before, true // the log has left nothing out
	}

	start := func(value json.RawMessage) string { return string(value[:min(1, len(value))]) }
	switch start(current) + start(before) + start(after) {
	case "{{{":
		return r.object(path, objectOf(current), objectOf(before), objectOf(after))
	case "[[[":
		elements, ok := r.list(path, elementsOf(current), elementsOf(before), elementsOf(after))
		return json.RawMessage("[" + strings.Join(elements, ",") + "]"), ok
	}
	return nil, false
}

func (r restorer) object(path []string, current, before, after object) (_ json.RawMessage, ok bool) {
	restored := object{}
	for _, name := range namesIn(current, before) {
		restored[name], ok = r.value(append(slices.Clip(path), name), current[name], before[name], after[name])
		if !ok {
			return nil, false
		}
	}
	return encode(restored), true
}

// list restores a list of which before and after have only the changed elements. It changes current.
func (r restorer) list(path, current, before, after []string) (_ []string, ok bool) {
	places, ok := placesOf(after, current)
	if !ok {
		return nil, false
	}

	// The previous entry has the whole list if it created the package, or changed all elements.
	previous := r.previous(path)
	if len(previous) == len(current)-len(after)+len(before) {
		return previous, true
	}

	onlyAdded := len(before) == 0
	onlyMoved := slices.Equal(slices.Sorted(slices.Values(before)), slices.Sorted(slices.Values(after)))
	isExact := onlyAdded || onlyMoved
	if !isExact && r.isOrdered(path) {
		return nil, false
	}

	if len(before) == len(after) {
		for i, place := range places {
			current[place] = before[i]
		}
		return current, true
	}

	for _, place := range slices.Backward(places) {
		current = slices.Delete(current, place, place+1)
	}
	return r.insertByAge(path, current, before), true
}

// isOrdered reports whether the order of a list decides where clients are sent.
func (r restorer) isOrdered(path []string) bool {
	name := path[len(path)-1]
	return name == "mirrors" || (name == "routes" && r.routesAreOrdered)
}

// previous returns the elements that the log has for the previous change of a list, or nil if that change is unknown.
func (r restorer) previous(path []string) []string {
	i := slices.IndexFunc(r.earlier, func(c change) bool { return c.touches(path[0]) || c.isIncomplete() })
	if i < 0 {
		return nil
	}
	return r.earlier[i].after.list(path)
}

// insertByAge puts each element before the first one that was added to the list after it. That is its old place, unless someone
// has sorted the list in another way.
func (r restorer) insertByAge(path, list, elements []string) []string {
	added := map[string]int{} // by identity; zero for elements that are older than the log
	for _, c := range slices.Backward(r.earlier) {
		for _, element := range c.after.list(path) {
			id := identityOf(element)
			added[id] = cmp.Or(added[id], len(added)+1)
		}
	}
	rankOf := func(element string) int { return added[identityOf(element)] }

	ranks := slicesx.Map(list, rankOf)
	for _, element := range elements {
		rank := rankOf(element)
		place := slices.IndexFunc(ranks, func(other int) bool { return other > rank })
		if place < 0 {
			place = len(list)
		}
		list, ranks = slices.Insert(list, place, element), slices.Insert(ranks, place, rank)
	}
	return list
}

// identityOf returns what stays the same when an element of a list is edited.
func identityOf(element string) string {
	o := objectOf([]byte(element))
	return cmp.Or(string(o["id"]), string(o["file_name"]), element)
}

// placesOf returns the ascending indexes of some elements in a list. ok is false if the list doesn't have them in this order. Of
// two equal elements, the log counts the later one as changed, so the search starts at the end.
func placesOf(elements, list []string) (places []int, ok bool) {
	places = make([]int, len(elements))
	missing := len(elements)
	for i, element := range slices.Backward(list) {
		if missing > 0 && element == elements[missing-1] {
			missing--
			places[missing] = i
		}
	}
	return places, missing == 0
}

// list returns the elements of the list at a path, or nil if there is none.
func (o object) list(path []string) []string {
	if len(path) > 1 {
		return objectOf(o[path[0]]).list(path[1:])
	}
	return elementsOf(o[path[0]])
}

// elementsOf returns the elements of a JSON array as JSON, and nil for any other value.
func elementsOf(value json.RawMessage) []string {
	var elements []json.RawMessage
	if json.Unmarshal(value, &elements) != nil {
		return nil
	}
	return slicesx.Map(elements, func(element json.RawMessage) string { return string(element) })
}
