// Command verify runs make targets on one commit, and prints a line for each. It keeps their results, so that another
// run on the same commit continues with those that haven't passed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
)

func main() {
	logs := flag.String("logs", "bin/verify", "`directory` for logs and results")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := verify(ctx, os.Stdout, *logs, flag.Args())
	stop()

	if err != nil {
		fmt.Fprintln(os.Stderr, "verify:", err)
		os.Exit(1)
	}
}

// verify runs the steps that haven't passed yet. Each step is a string of arguments for make. A failing step doesn't
// stop the others.
func verify(ctx context.Context, out io.Writer, logs string, steps []string) error {
	commit, err := cleanCommit(ctx)
	if err != nil {
		return err
	}
	dir := filepath.Join(logs, commit)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	fmt.Fprintf(out, "commit %s, logs in %s\n", commit, dir)

	var failed, outputs []string
	for _, args := range steps {
		s, err := loadStep(dir, args)
		if err != nil {
			return err
		}
		if !s.Passed {
			if err := s.run(ctx, commit); err != nil {
				return err
			}
		}

		fmt.Fprintln(out, s)
		if !s.Passed {
			failed = append(failed, s.target())
		}

		output, err := os.ReadFile(s.log())
		if err != nil {
			return err
		}
		outputs = append(outputs, string(output))
	}

	for _, what := range skipped(outputs) {
		fmt.Fprintln(out, "skipped", what)
	}
	if len(failed) > 0 {
		return fmt.Errorf("failed: %s", strings.Join(failed, ", "))
	}
	return nil
}

// cleanCommit returns the commit of the working tree, or an error if the tree differs from it.
func cleanCommit(ctx context.Context) (string, error) {
	changes, err := git(ctx, "status", "--porcelain")
	if err != nil {
		return "", err
	}
	if changes != "" {
		return "", errors.New("the results must be those of one commit; commit or remove these changes:\n" + changes)
	}
	return git(ctx, "rev-parse", "--short=12", "HEAD")
}

func git(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Stderr = os.Stderr

	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return strings.TrimRight(string(output), "\n"), nil
}
