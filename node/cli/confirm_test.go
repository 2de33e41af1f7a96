package cli

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// interruptedInput cancels a context when it is read, as Ctrl-C does, and then waits for more input.
type interruptedInput struct {
	io.Reader
	interrupt context.CancelFunc
}

func (in interruptedInput) Read(p []byte) (int, error) {
	in.interrupt()
	return in.Reader.Read(p)
}

func TestAnInterruptEndsAllQuestions(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	input, keyboard := io.Pipe()
	defer keyboard.Close()

	var shown strings.Builder
	prompt := newPrompter(&environment{stdin: interruptedInput{input, cancel}, stderr: &shown})
	for _, question := range []string{"First?", "Second?"} {
		_, ok := prompt.ask(ctx, question)
		assert.False(t, ok, question)
	}
	assert.Equal(t, "First? \n", shown.String())
}
