package main

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

var (
	// testResult matches the line of a test in the output of `go test -v`. All steps list their tests in this way.
	testResult = regexp.MustCompile(`(?m)^\s*--- (PASS|FAIL|SKIP): (\S+) \(`)

	// skipNotice matches the lines in which scripts and the Makefile say what they leave out.
	skipNotice = regexp.MustCompile(`(?m)^(govulncheck skipped|cannot install |guard: \S+ was not compared).*$`)
)

// skipped returns the notices in the outputs of all steps, and the tests that none of them ran.
func skipped(outputs []string) []string {
	all := strings.Join(outputs, "\n")

	ran := map[string]bool{}
	for _, match := range testResult.FindAllStringSubmatch(all, -1) {
		result, test := match[1], match[2]
		ran[test] = ran[test] || result != "SKIP"
	}
	maps.DeleteFunc(ran, func(_ string, ran bool) bool { return ran })

	notices := skipNotice.FindAllString(all, -1)
	slices.Sort(notices)
	return append(slices.Compact(notices), slices.Sorted(maps.Keys(ran))...)
}
