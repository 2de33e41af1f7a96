package main

import (
	"fmt"
	"io"
	"strings"
)

// follow prints each package as it ends, and then what failed, why tests were skipped, and the counts.
// A failed test is no error here: the exit code of `go test` reports it.
func follow(w io.Writer, events io.Reader) error {
	p := progress{out: w, running: map[string][]event{}}
	results, err := readResults(events, p.observe)
	if err != nil {
		return fmt.Errorf("read the output of go test -json: %w", err)
	}

	fmt.Fprintln(w)
	writeSkipped(w, results)

	var failed, skipped int
	for _, r := range results {
		switch {
		case r.failed:
			failed++
			fmt.Fprintln(w, "FAIL", r.folder, r.name)
		case r.skipped:
			skipped++
		}
	}
	fmt.Fprintf(w, "Tests: %d passed, %d skipped, %d failed.\n", len(results)-skipped-failed, skipped, failed)

	// A package also fails without a failed test, if it doesn't compile or its process ends early.
	if len(p.failed) > 0 {
		fmt.Fprintln(w, "Failed packages:", strings.Join(p.failed, ", "))
	}
	return nil
}

// progress prints the packages of one run of `go test`.
type progress struct {
	out     io.Writer
	running map[string][]event // the events of each package that hasn't ended
	failed  []string           // folders
}

func (p *progress) observe(e event) {
	if e.Action == "build-output" {
		fmt.Fprint(p.out, e.Output)
		return
	}

	folder := strings.TrimPrefix(e.Package, module)
	switch {
	case e.Test == "" && e.Action == "pass":
		fmt.Fprintf(p.out, "ok  %s (%.1f s)\n", folder, e.Elapsed)
		delete(p.running, folder)
	case e.Test == "" && e.Action == "fail":
		writeFailure(p.out, p.running[folder])
		p.failed = append(p.failed, folder)
		delete(p.running, folder)
	default:
		p.running[folder] = append(p.running[folder], e)
	}
}

// writeFailure prints the output of a failed package, without its passed and skipped tests.
// That leaves the tests that never ended, whose output has the stacks of a crash or a timeout.
func writeFailure(w io.Writer, events []event) {
	hidden := map[string]bool{}
	failed := map[string]bool{} // with -count, a test can both pass and fail
	for _, e := range events {
		switch e.Action {
		case "run":
			hidden[e.Test] = false
		case "fail":
			failed[e.Test] = true
		case "pass", "skip":
			hidden[e.Test] = !failed[e.Test]
		}
	}

	for _, e := range events {
		if !hidden[e.Test] {
			fmt.Fprint(w, e.Output)
		}
	}
}
