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
		writeSuccess(p.out, p.running[folder])
		delete(p.running, folder)
	case e.Test == "" && e.Action == "fail":
		writeFailure(p.out, p.running[folder])
		p.failed = append(p.failed, folder)
		delete(p.running, folder)
	default:
		p.running[folder] = append(p.running[folder], e)
	}
}

// writeSuccess prints Go's own line about a package, which also says if the result is cached or no test has matched.
func writeSuccess(w io.Writer, events []event) {
	for _, e := range events {
		if e.Test == "" && strings.HasPrefix(e.Output, "ok ") {
			fmt.Fprint(w, strings.Replace(e.Output, module, "", 1))
		}
	}
}

// writeFailure prints the output of a failed package, without the logs of its passed and skipped tests. Go may attribute the
// stacks of a crash or a timeout to the test that passed last, so whatever follows a test's result is printed too.
func writeFailure(w io.Writer, events []event) {
	hidden := make([]bool, len(events))
	logs := map[string][]int{} // the indexes of each test's events after its last result

	for i, e := range events {
		logs[e.Test] = append(logs[e.Test], i)

		verdict, isResult := strings.CutPrefix(strings.TrimSpace(e.Output), "--- ")
		if !isResult || e.Test == "" {
			continue
		}
		for _, logged := range logs[e.Test] {
			hidden[logged] = strings.HasPrefix(verdict, "PASS: "+e.Test) || strings.HasPrefix(verdict, "SKIP: "+e.Test)
		}
		delete(logs, e.Test)
	}

	for i, e := range events {
		if !hidden[i] {
			fmt.Fprint(w, e.Output)
		}
	}
}
