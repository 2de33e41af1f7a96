package variables

import (
	"cmp"
	"slices"

	"github.com/tallygate/tallygate/cluster/lib/items"
	"github.com/tallygate/tallygate/routing/event"
)

// MaxUntrimmed is how many variables may gather before [TrimLists] must be called. Trimming after each item would make a very long
// list expensive.
const MaxUntrimmed = 2 * MaxCount

// TrimLists removes the last items of lists until the variables fit [MaxCount] and [MaxBytes]. It begins with the highest indexes,
// so a long list displaces neither a short one nor a variable that isn't an item. It keeps the order, and modifies the slice.
func TrimLists(list []event.Variable) []event.Variable {
	count, bytes := len(list), 0
	for _, v := range list {
		bytes += len(v.Name) + len(v.Value)
	}
	fits := func() bool { return count <= MaxCount && bytes <= MaxBytes }
	if fits() {
		return list
	}

	type item struct{ index, position int }
	var found []item
	for position, v := range list {
		if index, isItem := items.Index(v.Name); isItem {
			found = append(found, item{index, position})
		}
	}
	slices.SortStableFunc(found, func(a, b item) int { return cmp.Compare(a.index, b.index) })

	for _, last := range slices.Backward(found) {
		if fits() {
			break
		}
		v := &list[last.position]
		count, bytes = count-1, bytes-len(v.Name)-len(v.Value)
		*v = event.Variable{}
	}
	return slices.DeleteFunc(list, func(v event.Variable) bool { return v.Name == "" })
}
