package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/node/api/wire"
)

type membersCommand struct {
	remote
	output
}

func (c *membersCommand) Run(ctx context.Context, env *environment) error {
	var s wire.ClusterStatus
	if err := c.ask(ctx, "GET", "/v1/cluster", nil, nil, &s); err != nil {
		return err
	}
	err := list(c.output, env.stdout, s.Members, "NAME,REGION,ROLE,STATE,VERSION,CATALOG,LAG,ROUND TRIP,UNSHIPPED,CERTIFICATE,CLOCK,SEEN BY,EVENTS", func(m member.Member) []any {
		name := m.Name
		if m.Self {
			name += "*"
		}
		state := string(m.State)
		version, lag, trip, unshipped, certificate, clock := "-", "-", "-", "-", "-", "-"
		if m.CatalogVersion > 0 {
			version, lag = fmt.Sprint(m.CatalogVersion), fmt.Sprint(m.CatalogLag)
		}
		if m.RoundTrip > 0 {
			trip = fmt.Sprintf("%.1f ms", m.RoundTrip)
		}
		if r := m.Report; r != nil {
			if m.State == member.StateAlive && !r.Vitals.Ready {
				state = "not ready" // `tallygate status` on that node shows why
			}
			unshipped = fmt.Sprint(r.Vitals.Unshipped)
			certificate = fmt.Sprintf("%.0f days", time.Until(r.CertificateExpires).Hours()/24)
			clock = fmt.Sprintf("%+.0f ms", r.ClockOffset)
		}
		return []any{name, m.Region, m.Role, state, m.Version, version, lag, trip, unshipped, certificate, clock, m.ObservedBy, cmp.Or(string(m.Events), "-")}
	})
	if err != nil || c.Output != "table" || s.Problem == "" {
		return err
	}
	_, err = fmt.Fprintln(env.stderr, "tallygate: "+s.Problem)
	return err
}

type drainCommand struct {
	remote
	Off bool `env:"-" help:"Undo it: accept new clients again."`
}

func (c *drainCommand) Run(ctx context.Context, env *environment) error {
	if err := c.ask(ctx, "POST", "/v1/cluster/drain", nil, map[string]bool{"off": c.Off}, &struct{}{}); err != nil {
		return err
	}
	message := "node drained: it reports that it is not ready and closes connections after each response, but keeps serving"
	if c.Off {
		message = "the node accepts new clients again"
	}
	_, err := fmt.Fprintln(env.stdout, message)
	return err
}

type leaveCommand struct {
	remote
	Force bool `env:"-" help:"Leave even if some events are stored only on this node. They remain in its data directory."`
}

func (c *leaveCommand) Run(ctx context.Context, env *environment) error {
	stop := afterAWhile(env, "waiting until another node has stored this node's events; `tallygate status` shows how many are left")
	defer stop()
	var gone struct{ Lost string }
	if err := c.ask(ctx, "POST", "/v1/cluster/leave", nil, map[string]bool{"force": c.Force}, &gone); err != nil {
		return err
	}
	warnLost(env, gone.Lost)
	_, err := fmt.Fprintln(env.stdout, "the node has left the cluster and is stopping")
	return err
}

// warnLost warns about events that were stored only on a node that has left. It does
// nothing if lost is empty.
func warnLost(env *environment, lost string) {
	if lost != "" {
		fmt.Fprintf(env.stderr, "tallygate: the cluster has lost events: %s. Keep the data directory of the node that left if you need them\n", lost)
	}
}

type removeCommand struct {
	remote
	Node  string `arg:"" help:"Name or ID of the node."`
	Force bool   `env:"-" help:"Remove the node even if some events are stored only there. They remain in its data directory."`
}

func (c *removeCommand) Run(ctx context.Context, env *environment) error {
	var gone struct{ ID, Name, Lost string }
	if err := c.ask(ctx, "POST", "/v1/cluster/remove", nil, map[string]any{"node": c.Node, "force": c.Force}, &gone); err != nil {
		return err
	}
	warnLost(env, gone.Lost)
	_, err := fmt.Fprintf(env.stdout, "permanently removed node %s (%s). It still has the cluster key; if the machine was stolen, run `tallygate key rotate`\n", gone.Name, gone.ID)
	return err
}

type keyShowCommand struct {
	DataDir string `name:"data-dir" default:"${data}" help:"Data directory of the node." placeholder:"DIR"`
}

func (c *keyShowCommand) Run(env *environment) error {
	key, err := os.ReadFile(filepath.Join(c.DataDir, "cluster.key"))
	if err != nil {
		return fmt.Errorf("read the cluster key: %w; select the data directory of a node with --data-dir", err)
	}
	_, err = raw(env.stdout).Write(key)
	return err
}

type keyRotateCommand struct {
	remote
	Force bool `env:"-" help:"Rotate the key even if members are down. They need a copy of the new cluster.key to return."`
}

func (c *keyRotateCommand) Run(ctx context.Context, env *environment) error {
	var done struct {
		KeyGeneration int `json:"key_generation"`
	}
	if err := c.ask(ctx, "POST", "/v1/cluster/key/rotate", nil, map[string]bool{"force": c.Force}, &done); err != nil {
		return err
	}
	_, err := fmt.Fprintf(env.stdout, "the cluster key is now generation %d; new nodes need the current cluster.key of a member\n", done.KeyGeneration)
	return err
}
