package main

import (
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"
)

const module = "github.com/tallygate/tallygate/"

// testID names a test or a subtest.
type testID struct {
	folder string
	name   string
}

// result is a test or a subtest that has ended.
type result struct {
	testID
	seconds float64 // without its parallel subtests
	skipped bool
	failed  bool
	message string // the first line of the last message that it logged; for a skipped test, the reason
}

// event is a line of `go test -json`. See `go doc test2json`.
type event struct {
	Action  string
	Package string
	Test    string
	Elapsed float64
	Output  string
}

// logged matches the first line of a message of t.Log or t.Skip.
var logged = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)

// readResults returns the tests in the order in which they ended. It passes each event to observe as soon as it arrives.
func readResults(r io.Reader, observe func(event)) ([]result, error) {
	var results []result
	messages := map[testID]string{}

	decoder := json.NewDecoder(r)
	for {
		var e event
		err := decoder.Decode(&e)
		if errors.Is(err, io.EOF) {
			return results, nil
		}
		if err != nil {
			return nil, err
		}

		observe(e)
		if e.Test == "" {
			continue // about a whole package
		}

		id := testID{folder: strings.TrimPrefix(e.Package, module), name: e.Test}
		switch e.Action {
		case "output":
			if match := logged.FindStringSubmatch(e.Output); match != nil {
				messages[id] = match[1]
			}
		case "pass", "fail", "skip":
			results = append(results, result{
				testID: id, seconds: e.Elapsed, skipped: e.Action == "skip", failed: e.Action == "fail", message: messages[id],
			})
		}
	}
}
