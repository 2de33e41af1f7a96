package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"
)

// errNeedsPerson is returned for a change that a node accepts only through its socket.
var errNeedsPerson = errors.New("a token can't do this, because it may be stolen; use the package's page, or run the command on a machine with a node, without --addr")

// agrees asks a question, and reports whether the answer is yes.
func agrees(ctx context.Context, env *environment, question string) bool {
	fmt.Fprint(env.stderr, question, " [y/N] ")

	answer := make(chan string, 1)
	go func() { // reading can't be interrupted
		line, _ := bufio.NewReader(env.stdin).ReadString('\n')
		answer <- line
	}()

	var line string
	select {
	case line = <-answer:
	case <-ctx.Done():
	}
	if !strings.HasSuffix(line, "\n") { // after Ctrl-C or Ctrl-D
		fmt.Fprintln(env.stderr)
	}

	line = strings.ToLower(strings.TrimSpace(line))
	return line == "y" || line == "yes"
}
