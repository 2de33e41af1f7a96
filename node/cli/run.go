//go:build cgo && unix

package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/alecthomas/kong"
	"github.com/coreos/go-systemd/v22/journal"

	"github.com/tallygate/tallygate/cluster/lib/memory"
	"github.com/tallygate/tallygate/node"
	"github.com/tallygate/tallygate/node/config"
)

// canRunNode reports whether this build can run a node. It is false in the client-only build.
const canRunNode = true

func (c *runCommand) Run(ctx context.Context, parsed *kong.Context, env *environment) error {
	mistyped := config.MistypedVariables(parsed.Model, parsed.Selected())
	settings, err := c.Validate()
	if err != nil {
		return errors.Join(err, errors.Join(mistyped...)) // mistyped variables may be the cause
	}
	settings.Warnings = append(settings.Warnings, mistyped...)

	env.stopsItself.Store(true)
	memory.LimitHeap()
	logger := node.NewLogger(settings, env.stderr)
	defer surviveSignals(logger)()
	n, err := node.New(settings, logger, welcomeOption(settings, env))
	if err != nil {
		return err
	}

	if len(c.Proxies) > 0 {
		logger.Info("trusting the headers of proxies", "node", settings.Name, "trusted_proxies", strings.Join(c.Proxies, ","))
	}
	return n.Run(ctx)
}

// welcomeOption prints the welcome text to standard output: on a terminal at each start, and elsewhere, such as
// in a container, at the first one. JSON logs and systemd's journal get only log lines.
func welcomeOption(s *config.Settings, env *environment) node.Option {
	terminal := isTerminal(env.stdout)
	inJournal, _ := journal.StdoutIsJournalStream() // false if unknown
	wanted := s.LogFormat == "text" && s.LogLevel <= slog.LevelInfo && !inJournal
	return node.WithWelcome(func(n *node.Node) {
		w := n.Welcome()
		if !wanted || !terminal && w.Link == "" {
			return
		}
		if w.Program = os.Args[0]; filepath.Clean(s.DataDir) != "data" {
			w.DataDir = s.DataDir
		}
		fmt.Fprint(env.stdout, w.Text())
	}, wanted && terminal && isTerminal(env.stderr))
}

// surviveSignals keeps the process running, until stop is called, after signals that don't ask a server to end: SIGHUP from
// logrotate or a closed terminal, and SIGPIPE when the reader of the log has gone. They are caught instead of ignored, because
// hooks and credential helpers would inherit ignored signals.
func surviveSignals(logger *slog.Logger) (stop func()) {
	hangups, pipes := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	signal.Notify(pipes, syscall.SIGPIPE) // never read: further signals are dropped
	var logging sync.WaitGroup
	logging.Go(func() {
		for range hangups {
			logger.Info("ignoring SIGHUP; restart the node to apply changed settings")
		}
	})
	return func() {
		signal.Stop(pipes)
		signal.Stop(hangups)
		close(hangups)
		logging.Wait()
	}
}
