package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// errNeedsPerson is returned for a change that a node accepts only through its socket.
var errNeedsPerson = errors.New("a token can't do this, because it may be stolen; use the package's page, or run the command on a machine with a node, without --addr")

// agrees asks a question, and reports whether the answer is yes.
func agrees(ctx context.Context, env *environment, question string) bool {
	answer, _ := newPrompter(env).ask(ctx, question+" [y/N]")
	return answer != "" && isYes(answer)
}

// isYes reads the answer to a question whose default is yes.
func isYes(answer string) bool {
	return slices.Contains([]string{"", "y", "yes"}, strings.ToLower(answer))
}

// prompter asks a series of questions. They share one scanner, because it reads ahead if the answers come from a pipe.
type prompter struct {
	questions io.Writer
	answers   *bufio.Scanner
}

func newPrompter(env *environment) prompter {
	return prompter{questions: env.stderr, answers: bufio.NewScanner(env.stdin)}
}

// ask prints a question and returns the answer. ok is false at the end of the input, and after Ctrl-C.
func (p prompter) ask(ctx context.Context, question string) (answer string, ok bool) {
	if ctx.Err() != nil { // an earlier question may still be reading
		return "", false
	}
	fmt.Fprint(p.questions, question, " ")

	scanned := make(chan bool, 1)
	go func() { scanned <- p.answers.Scan() }() // reading can't be interrupted

	select {
	case ok = <-scanned:
	case <-ctx.Done():
	}
	if !ok {
		fmt.Fprintln(p.questions)
		return "", false
	}
	return strings.TrimSpace(p.answers.Text()), true
}
