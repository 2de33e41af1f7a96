// Command testreport summarizes the events of `go test -json` for people.
//
//	testreport follow            reads standard input: a line for each package, the output of failures, and the counts
//	testreport slowest FILE...   the ten slowest tests in the files; missing files are ignored
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 1 && args[0] == "follow":
		return follow(os.Stdout, os.Stdin)
	case len(args) > 1 && args[0] == "slowest":
		return printSlowest(args[1:])
	}
	return errors.New("usage: testreport follow | slowest FILE [FILE]")
}

func printSlowest(paths []string) error {
	var all []result
	for _, path := range paths {
		results, err := readFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("read %s: %w", path, err)
		}
		all = append(all, results...)
	}
	if len(all) == 0 {
		return errors.New("no test has run yet; run `make test` or `make test-integration` first")
	}

	writeSlowest(os.Stdout, all)
	return nil
}

func readFile(path string) ([]result, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	return readResults(file, func(event) {})
}
