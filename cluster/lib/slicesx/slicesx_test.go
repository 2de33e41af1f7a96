package slicesx

import (
	"strconv"
	"testing"
)

func TestEmptyListsAndMissingItems(t *testing.T) {
	if Map(nil, strconv.Itoa) == nil {
		t.Error("Map returned nil, which is null in JSON")
	}
	if got := Join([]int{1, 2}, ", ", strconv.Itoa); got != "1, 2" {
		t.Errorf("Join: got %q, want %q", got, "1, 2")
	}
	for above, want := range map[int]int{1: 2, 3: 0} {
		if got := Find([]int{1, 2, 3}, func(n int) bool { return n > above }); got != want {
			t.Errorf("first above %d: got %d, want %d", above, got, want)
		}
	}
}
