package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

const slowestShown = 10

// writeSlowest lists the top-level tests that took longest. The duration that Go reports for a test excludes its parallel
// subtests, so the slowest subtest's duration is used if it is longer.
func writeSlowest(w io.Writer, results []result) {
	seconds := map[testID]float64{}
	for _, r := range results {
		name, _, _ := strings.Cut(r.name, "/")
		top := testID{folder: r.folder, name: name}
		seconds[top] = max(seconds[top], r.seconds)
	}

	tests := slices.SortedFunc(maps.Keys(seconds), func(a, b testID) int {
		return cmp.Or(cmp.Compare(seconds[b], seconds[a]), cmp.Compare(a.name, b.name))
	})

	fmt.Fprintln(w, "The slowest tests, including the time that they waited:")
	for _, test := range tests[:min(len(tests), slowestShown)] {
		fmt.Fprintf(w, "%5.0f s  %s %s\n", seconds[test], test.folder, test.name)
	}
}
