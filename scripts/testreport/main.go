// Command testreport summarizes the events of `go test -json` for people.
//
//	testreport skipped FILE   why tests were skipped, and how to run them
//	testreport slowest FILE   the ten slowest tests
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
)

var reports = map[string]func(io.Writer, []result){
	"skipped": writeSkipped,
	"slowest": writeSlowest,
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 || reports[args[0]] == nil {
		return errors.New("usage: testreport skipped|slowest FILE")
	}
	write, path := reports[args[0]], args[1]

	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("%w; `make test` writes it", err)
	}
	defer file.Close()

	results, err := readResults(file)
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	write(os.Stdout, results)
	return nil
}
