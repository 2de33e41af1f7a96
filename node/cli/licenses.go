package cli

import (
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/tallygate/tallygate/node/licenses"
)

type licensesCommand struct{}

func (licensesCommand) Run(env *environment) error { return printLongText(env, licenses.Text) }

// printLongText writes a text to standard output.
func printLongText(env *environment, text string) error {
	// A reader that stops early, such as head, is no failure. Unless SIGPIPE is caught, it ends the process.
	pipes := make(chan os.Signal, 1)
	signal.Notify(pipes, syscall.SIGPIPE)
	defer signal.Stop(pipes)

	_, err := io.WriteString(raw(env.stdout), text)
	if errors.Is(err, syscall.EPIPE) {
		return nil
	}
	return err
}
