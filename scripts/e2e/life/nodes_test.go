package life

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const maxNodes = 3

// node is a data directory, and the settings for its next start.
type node struct {
	*harness.Node
	name       string
	gossip     string
	args       []string
	join       string   // gossip address of another node; may be empty
	archive    *archive // may be nil
	keepAll    bool     // it has --archive-retention 0
	retention  []string // flags
	analytics  bool
	debug      bool
	clockAhead time.Duration
}

// status is a part of a node's status.
type status struct {
	Catalog   struct{ Version int }
	Recording struct {
		Salt    struct{ Local bool }
		CatchUp struct{ Lacks, From string } `json:"catch_up"`
		Store   struct {
			Files        int
			MissingFiles int `json:"missing_files"`
			Retention    time.Duration

			Bucket struct {
				Updated    time.Time
				Error      string
				TableError string   `json:"table_error"`
				Unmerged   []string `json:"unmerged_months"`
			}
		}
	}
}

// newNode returns a node that isn't started, with an empty data directory.
func (w *world) newNode() *node {
	dir := w.newPath("node")
	require.NoError(w.t, os.Mkdir(dir, 0o700))

	n := &node{Node: &harness.Node{Dir: dir}, name: filepath.Base(dir), gossip: harness.FreeAddress(w.t), analytics: true}
	n.args = []string{
		"--name", n.name, "--advertise", "127.0.0.1", "--gossip-listen", n.gossip,
		"--cluster-listen", harness.FreeAddress(w.t), "--nats-listen", harness.FreeAddress(w.t),
		"--trusted-proxies", "127.0.0.0/8",
	}
	n.retention = usualRetention
	return n
}

// start starts a node, and waits until it is ready.
func (w *world) start(n *node) {
	var args []string
	if !n.analytics {
		args = append(args, "--no-analytics")
	}
	if n.debug {
		args = append(args, "--log-level", "debug")
	}
	if n.join != "" {
		args = append(args, "--join", n.join)
	}
	if n.archive != nil {
		args = append(args, "--archive-url", n.archive.dir, "--archive-passphrase-file", w.passphrase)
	}
	if n.keepAll {
		args = append(args, "--archive-retention", "0")
	}
	args = append(args, n.retention...)

	w.note("%s starts %v", n.name, args)
	n.Node = harness.StartNodeWith(w.t, harness.NodeOptions{
		Dir:        n.Dir,
		Args:       slices.Concat(n.args, args),
		Env:        []string{"GOMAXPROCS=1"}, // with so few events, more threads only cost time
		ClockAhead: n.clockAhead,
		LogFile:    filepath.Join(w.logs, n.name+".log"),
	})
	n.join = ""
	w.nodes = append(w.nodes, n)

	w.await(n.name+" to be ready", func() error {
		if code, body := n.GetAdmin("/readyz"); code != http.StatusOK {
			return errors.New(body)
		}
		return nil
	})

	// With a salt of its own, the node would take a client of another node for a new one.
	w.awaitStatus(n, "to get the cluster's salt", func(s status) bool { return !s.Recording.Salt.Local })
}

func (w *world) stop(n *node) {
	w.note("%s stops", n.name)
	n.Stop()
	w.nodes = w.nodesBut(n)
}

func (w *world) crash(n *node) {
	w.note("%s is killed", n.name)
	n.Kill()
	w.nodes = w.nodesBut(n)
}

func (w *world) restart(n *node) {
	w.stop(n)
	w.start(n)
}

func (w *world) anyNode() *node { return oneOf(w, w.nodes...) }

func (w *world) anyAnalyticsNode() *node { return oneOf(w, filter(w.nodes, hasAnalytics)...) }

func hasAnalytics(n *node) bool { return n.analytics }

// hasPeerStore reports whether another running node has analytics.
func (w *world) hasPeerStore(n *node) bool { return slices.ContainsFunc(w.nodesBut(n), hasAnalytics) }

func (w *world) nodesBut(n *node) []*node {
	return filter(w.nodes, func(other *node) bool { return other != n })
}

func (w *world) statusOf(n *node) (s status) {
	require.NoError(w.t, n.Call(http.MethodGet, "/v1/status", nil, &s))
	return s
}

// awaitLog waits until a node has logged a line with all of some texts since its start.
func (w *world) awaitLog(n *node, what string, texts ...string) {
	w.await(n.name+" "+what, func() error {
		for line := range strings.Lines(n.Log()) {
			if containsAll(line, texts) {
				return nil
			}
		}
		return fmt.Errorf("its log has no line with %q", texts)
	})
}

func containsAll(text string, parts []string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}

func (w *world) awaitStatus(n *node, what string, reached func(status) bool) {
	w.await(n.name+" "+what, func() error {
		var s status
		if err := n.Call(http.MethodGet, "/v1/status", nil, &s); err != nil || reached(s) {
			return err
		}
		return fmt.Errorf("its status is %+v", s)
	})
}

// awaitCatalog waits until all nodes have the newest catalog.
func (w *world) awaitCatalog() {
	if len(w.nodes) == 1 {
		return
	}

	w.await("all nodes to have the same catalog", func() error {
		var seen []int
		for _, n := range w.nodes {
			seen = append(seen, w.statusOf(n).Catalog.Version)
		}
		if slices.Min(seen) != slices.Max(seen) {
			return fmt.Errorf("they have the versions %v", seen)
		}
		return nil
	})
}

// kill kills a node just after events were acknowledged. The others serve downloads until it is back.
func (w *world) kill() bool {
	n := w.anyNode()
	w.telemetry()
	w.crash(n)

	if len(w.nodes) > 0 {
		w.download()
	}
	w.start(n)
	return true
}

func (w *world) join() bool {
	if len(w.nodes) >= maxNodes {
		return false
	}

	member, n := w.anyNode(), w.newNode()
	w.copyKey(member, filepath.Join(n.Dir, "cluster.key"))
	n.join, n.analytics = member.gossip, !w.oneIn(4)
	w.start(n)
	return true
}

func (w *world) copyKey(from *node, to string) {
	key, err := os.ReadFile(filepath.Join(from.Dir, "cluster.key"))
	require.NoError(w.t, err)
	require.NoError(w.t, os.WriteFile(to, key, 0o600))
}

// leave removes any node but the last one with analytics.
func (w *world) leave() bool {
	n, ok := pick(w, filter(w.nodes, w.hasPeerStore))
	if ok {
		w.remove(n)
	}
	return ok
}

// remove makes a node leave. It refuses until it knows that others have its events, and while it holds rows for an archive.
func (w *world) remove(n *node) {
	if n.sealsMonths() {
		w.stop(n)
		w.giveUpArchive(n)
		n.archive, n.keepAll = nil, false
		w.start(n)
	}

	w.note("%s leaves", n.name)
	w.await(n.name+" to leave", func() error {
		_, err := n.Try("leave")
		if err != nil && strings.Contains(err.Error(), "last copy of the daily totals") {
			w.hurryComparison(n)
		}
		return err
	})
	n.AwaitExit(0)
	w.nodes = w.nodesBut(n)
}

// hurryComparison makes the other stores compare their expired days with a node. They do that after a start, and then every ten minutes.
func (w *world) hurryComparison(with *node) {
	for _, n := range filter(w.nodesBut(with), hasAnalytics) {
		w.restart(n)
	}
}
