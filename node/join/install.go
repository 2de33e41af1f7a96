//go:build unix

package join

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/shell"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/member"
)

const (
	startTimeout    = 3 * time.Minute // a node that replaces another waits for the cluster's grace period
	checkTimeout    = 30 * time.Second
	downloadTimeout = 2 * time.Minute
	requestTimeout  = 15 * time.Second
	progressEvery   = 10 * time.Second
)

// Ask sends a request to the socket in a data directory, and decodes the response to out.
type Ask func(ctx context.Context, dataDir, method, path string, out any) error

// installer carries out a plan on the new server.
type installer struct {
	plan *Plan
	send Ask
	out  io.Writer

	service       *service
	config        *configFile
	before, after []byte // the text of config.yaml
	dataDir       string
	began         time.Time
}

// Install configures and starts the service on this machine, and returns nil once its node is a member that
// others reach. It can be repeated.
func (p *Plan) Install(ctx context.Context, ask Ask, out io.Writer) error {
	in := &installer{plan: p, send: ask, out: out, began: time.Now()}
	if err := in.prepare(ctx); err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}

	if err := in.writeFiles(); err != nil {
		return err
	}
	if _, err := systemctl(ctx, "enable"); err != nil {
		return err
	}

	_, stale := in.runningNode(ctx)
	if in.config.changed || stale != nil {
		if err := in.start(ctx); err != nil {
			return err
		}
	}

	n, err := in.awaitMembership(ctx)
	if err != nil {
		return in.incomplete(ctx, err)
	}

	if p.FreeDatabases && len(n.Databases) == 0 {
		in.downloadDatabases(ctx)
	}
	in.report(n)
	return nil
}

// writeFiles writes the key, and then the settings that need it.
func (in *installer) writeFiles() error {
	// Keep the key of a node that is already a member, because the key may have been rotated since the script was printed.
	if !keys.WasMember(in.dataDir) {
		if err := in.service.writeFile(keyPath, []byte(in.plan.Key), in.service.user.Uid, 0o600); err != nil {
			return err
		}
	}
	if !in.config.changed {
		return nil
	}

	if len(in.config.replaced) > 0 {
		backup := configPath + ".before-" + time.Now().UTC().Format("20060102-150405")
		if err := in.service.writeFile(backup, in.before, 0, 0o640); err != nil {
			return err
		}
		fmt.Fprintf(in.out, "Replacing the settings %s. Their old values are in %s.\n", strings.Join(in.config.replaced, ", "), backup)
	}
	return in.service.writeFile(configPath, in.after, 0, 0o640)
}

// start starts the service, and prints its progress. systemctl blocks until the node is ready, so it needs a timeout.
func (in *installer) start(ctx context.Context) error {
	fmt.Fprintf(in.out, "Starting %s.\n", in.plan.Name)

	limited, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	done := make(chan error, 1)
	go func() {
		_, err := systemctl(limited, "restart")
		done <- err
	}()

	reason := "the node is starting"
	for {
		select {
		case <-time.After(progressEvery):
			_, err := in.runningNode(ctx)
			if err != nil && err.Error() != reason {
				reason = err.Error()
				fmt.Fprintln(in.out, "Waiting:", reason)
			}

		case err := <-done:
			if err == nil {
				return nil
			}
			if limited.Err() != nil {
				return fmt.Errorf("the join is incomplete: %s\nthe node keeps trying; %s", reason, in.howToRepeat())
			}

			return in.giveUp(ctx, fmt.Errorf("the node didn't start: %w", err))
		}
	}
}

// giveUp stops a service that systemd would restart forever, and adds the end of its log to the cause.
func (in *installer) giveUp(ctx context.Context, cause error) error {
	failed := fmt.Errorf("%w\n%s", cause, logSince(ctx, in.began))
	if keys.WasMember(in.dataDir) {
		failed = fmt.Errorf("%w\n%s", failed, in.afterRemoval())
	}

	_, err := systemctl(ctx, "stop")
	return errors.Join(failed, err)
}

// incomplete returns the error for a node that has started, but whose membership couldn't be confirmed.
func (in *installer) incomplete(ctx context.Context, cause error) error {
	if err := in.ask(ctx, "GET", PathNode, &Node{}); err != nil {
		return fmt.Errorf("the node doesn't respond: %w\n%s\n%s", err, logSince(ctx, in.began), in.afterRemoval())
	}
	return fmt.Errorf("the node runs, but the join is incomplete: %w\n%s", cause, in.howToRepeat())
}

// howToRepeat returns advice on running the script again. For a wrong address it recommends a new script, because the old script
// would undo a manual correction.
func (in *installer) howToRepeat() string {
	return fmt.Sprintf("fix that, and run the script again. If %s isn't this server's address, print a new script with `tallygate add-node` instead", in.plan.Address)
}

func (in *installer) ask(ctx context.Context, method, path string, out any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return in.send(ctx, in.dataDir, method, path, out)
}

// runningNode returns this machine's node if it runs with the plan's settings.
func (in *installer) runningNode(ctx context.Context) (*Node, error) {
	var n Node
	if err := in.ask(ctx, "GET", PathNode, &n); err != nil {
		return nil, err
	}
	if n.Waiting != "" {
		return nil, errors.New(n.Waiting)
	}

	names := in.plan.differences(&n)
	if len(names) > 0 {
		return nil, fmt.Errorf("the service overrides %s; see `systemctl cat tallygate`", strings.Join(names, ", "))
	}
	return &n, nil
}

// awaitMembership repeats checkMembership until it succeeds, or the time is over.
func (in *installer) awaitMembership(ctx context.Context) (*Node, error) {
	deadline := time.Now().Add(checkTimeout)
	for {
		n, err := in.checkMembership(ctx)
		if err == nil || time.Now().After(deadline) {
			return n, err
		}
		if err := loop.Sleep(ctx, 500*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

// checkMembership returns the node if it is ready, and connections work in both directions.
func (in *installer) checkMembership(ctx context.Context) (*Node, error) {
	n, err := in.runningNode(ctx)
	if err != nil {
		return nil, err
	}
	if err := in.ask(ctx, "POST", PathCallBack, nil); err != nil {
		return nil, err
	}

	for _, m := range n.Others {
		if m.State.Present() && m.Report == nil {
			return nil, fmt.Errorf("the member %s doesn't respond at %s; open its ports to this server", m.Name, m.Cluster)
		}

		fetchesEvents := m.State.Present() && m.Analytics && n.Self.NATS != ""
		if fetchesEvents && !slices.Contains(n.Readers, m.ID) {
			return nil, fmt.Errorf("the member %s doesn't fetch this node's events from %s; open that port to it", m.Name, n.Self.NATS)
		}
	}
	if n.Self.Report == nil || !n.Self.Report.Vitals.Ready {
		return nil, errors.New("the node is not ready; `sudo tallygate status` says why")
	}
	return n, nil
}

// downloadDatabases downloads the country and network databases. A failure is only a warning, because the node can serve without
// them.
func (in *installer) downloadDatabases(ctx context.Context) {
	fmt.Fprintln(in.out, "Downloading the country and network databases.")
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()

	args := []string{"geo", "update", "--data-dir", in.dataDir}
	for _, name := range []string{"geo-country", "geo-asn"} {
		if in.setting(name) != "" {
			args = append(args, "--"+name, in.setting(name))
		}
	}
	if err := in.service.runAsUser(ctx, nil, args...); err != nil {
		fmt.Fprintf(in.out, "Warning: %v\nThis node records no countries or networks until you run `sudo -u tallygate tallygate %s`.\n",
			err, strings.Join(slicesx.Map(args, shell.Quote), " "))
	}
}

func (in *installer) report(n *Node) {
	fmt.Fprintf(in.out, "%s has joined the cluster. It is ready, and another member has reached it at %s.\n", n.Self.Name, n.Self.Cluster)
	if n.Self.Analytics && n.Self.Events != member.EventsComplete {
		fmt.Fprintln(in.out, "It doesn't have all events yet. `sudo tallygate members` shows when they are complete.")
	}
	fmt.Fprintln(in.out, in.plan.nextSteps(n))
}
