package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Tests give their usual reasons for a skip in these forms. Other reasons are printed as they are.
var (
	otherTarget    = regexp.MustCompile(`^runs in (make [a-z0-9-]+)`)
	missingProgram = regexp.MustCompile(`^(\S+) is not installed`)
	missingRights  = regexp.MustCompile(`^needs root`)
)

const (
	fromE2EFull = "make e2e-full builds what is missing"
	fromConda   = "make e2e-full installs what is missing, if you have micromamba"
)

// remedies holds installation hints for tools that don't come from Debian. packages.sh prints the hints for Debian packages.
var remedies = map[string]string{
	"caddy":     fromE2EFull,
	"helm":      fromE2EFull,
	"mailpit":   fromE2EFull,
	"versitygw": fromE2EFull,

	"gitea": fromConda,

	"pwsh":               "make test-integration installs it if you have micromamba",
	"uv":                 "make test-integration installs it if you have pip or micromamba",
	"axe-core":           "make test-integration installs it if you have npm",
	"unattended-upgrade": "install unattended-upgrades only where it may upgrade the system",
}

// skipGroup is a line of the report.
type skipGroup struct {
	tests    int
	reason   string
	programs []string // the missing programs, if the tests were skipped for lack of them
	remedy   string
}

// writeSkipped prints a line for each reason, with the number of tests that were skipped for it.
func writeSkipped(w io.Writer, results []result) {
	groups := groupSkipped(results)
	if len(groups) == 0 {
		return
	}

	fmt.Fprintln(w, "Why tests were skipped:")
	for _, group := range groups {
		fmt.Fprintf(w, "%5d  %s\n", group.tests, group)
	}
}

// groupSkipped groups the skipped tests by reason, largest group first.
func groupSkipped(results []result) []skipGroup {
	byReason := map[string]skipGroup{}
	for _, r := range results {
		if !r.skipped {
			continue
		}
		reason, program := classify(r)
		remedy := remedies[program]

		group := byReason[reason+remedy]
		group.tests++
		group.reason, group.remedy = reason, remedy
		if program != "" {
			group.programs = append(group.programs, program)
		}
		byReason[reason+remedy] = group
	}

	return slices.SortedFunc(maps.Values(byReason), func(a, b skipGroup) int {
		return cmp.Or(cmp.Compare(b.tests, a.tests), cmp.Compare(a.String(), b.String()))
	})
}

// classify returns why a test was skipped, in the words that all such tests share, and the program that it lacked, if any.
func classify(r result) (reason, program string) {
	if match := otherTarget.FindStringSubmatch(r.message); match != nil {
		return "run by " + match[1], ""
	}
	if match := missingProgram.FindStringSubmatch(r.message); match != nil {
		return "not installed", match[1]
	}
	if missingRights.MatchString(r.message) {
		return "need root, with the right to mount file systems and create namespaces", ""
	}
	return r.folder + ": " + cmp.Or(r.message, r.name+" gives no reason"), ""
}

func (g skipGroup) String() string {
	line := g.reason
	if len(g.programs) > 0 {
		programs := slices.Compact(slices.Sorted(slices.Values(g.programs)))
		line += ": " + strings.Join(programs, ", ")
	}
	if g.remedy != "" {
		line += " (" + g.remedy + ")"
	}
	return line
}
