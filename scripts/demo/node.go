package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/tallygate/tallygate/node/welcome"
)

// startTimeout limits the time until a node is ready. This usually takes a second or two.
const startTimeout = 5 * time.Minute

// node is the child process.
type node struct {
	*options
	flags []string // for each start
	log   io.Writer
	cmd   *exec.Cmd
	ended chan struct{} // closed once the process has ended
}

// status is the output of `tallygate status`.
type status struct {
	Ready   bool
	Gateway string
	Admin   string

	PublicName string `json:"public_name"`
	Listeners  []welcome.Listener
}

// start starts the node with the given listen addresses and extra flags. It sets the log level to "warn", so that the node doesn't
// print its own welcome text.
func (n *node) start(at addresses, flags ...string) error {
	args := []string{
		"run", "--allow-private-origins", "--log-level", "warn",
		"--archive-after=-1", // moving the made-up year to files would delay its totals

		"--gateway-listen", at.gateway, "--admin-listen", at.admin,
		"--gossip-listen", at.gossip, "--cluster-listen", at.cluster, "--nats-listen", at.nats,
	}

	cmd := n.tool(context.Background(), slices.Concat(args, n.flags, flags)...)
	cmd.Stdout, cmd.Stderr = n.log, n.log
	// Use a new process group. Otherwise Ctrl-C in the terminal reaches the node twice, and the
	// second one stops it immediately.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the node: %w", err)
	}

	n.cmd, n.ended = cmd, make(chan struct{})
	go func() {
		n.cmd.Wait() //nolint:errcheck // see the exit code
		close(n.ended)
	}()
	return nil
}

// stop stops the node, if it is running, and waits for it.
func (n *node) stop() {
	if n.cmd == nil {
		return
	}
	n.cmd.Process.Signal(syscall.SIGTERM) //nolint:errcheck // it may have exited
	<-n.ended
}

// tool returns a command of the binary for the node in the data directory. It removes Tallygate's
// settings from the environment, as they may be for another node.
func (n *node) tool(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, n.tallygate, append(args, "--data-dir", n.dataDir)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "TALLYGATE_") })
	return cmd
}

// command runs a command of the binary and returns its output.
func (n *node) command(ctx context.Context, args ...string) (string, error) {
	out, err := n.tool(ctx, args...).Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && len(exit.Stderr) > 0 {
		err = errors.New(strings.TrimSpace(string(exit.Stderr)))
	}
	if err != nil {
		return "", fmt.Errorf("tallygate %s: %w", args[0], err)
	}
	return string(out), nil
}

func (n *node) status(ctx context.Context) (s status, err error) {
	out, err := n.command(ctx, "status", "--output", "json")
	if err == nil {
		err = json.Unmarshal([]byte(out), &s)
	}
	return s, err
}

func (n *node) waitReady(ctx context.Context) (status, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		s, err := n.status(ctx)
		if err == nil && s.Ready {
			return s, nil
		}
		select {
		case <-tick.C:
		case <-n.ended:
			return s, errors.New("the node stopped before it was ready")
		case <-ctx.Done():
			return s, fmt.Errorf("the node did not become ready: %w", errors.Join(ctx.Err(), err))
		}
	}
}

func (n *node) signInLink(ctx context.Context) (string, error) {
	out, err := n.command(ctx, "user", "sign-in-link")
	return firstLine(out), err
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(s), "\n")
	return line
}
