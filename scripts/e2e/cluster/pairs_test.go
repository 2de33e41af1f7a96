package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

var onlyPair = flag.Int("pair", 0, "TestPairsOfOperations: try only this pair of the seed; 0: all 20")

// action is what happens to a node, by accident or by an operator.
type action struct {
	name string
	down bool // whether it can also be done to a node that is down
	// do may start a command that is still running when the next action begins.
	do func(c *chaos, m *member)
	// heal does what docs/reference/operations.md says. It can be repeated, and does nothing if the node is well.
	heal func(c *chaos, m *member) error
}

var actions = []action{
	{"crash", false, func(c *chaos, m *member) { c.lose(m); m.Kill() }, (*chaos).start},
	{"freeze", false, func(c *chaos, m *member) { c.lose(m); m.Pause() }, (*chaos).start},
	{"leave", false, func(c *chaos, m *member) { c.depart(m, m, "leave") }, func(c *chaos, m *member) error {
		if c.departed(m, "leave") {
			m.AwaitExit(0, 1, -1) // the other action may have removed or killed it
		}
		return c.start(m)
	}},
	{"remove", true, func(c *chaos, m *member) { c.depart(m, c.other(m), "remove", m.name) }, func(c *chaos, m *member) error {
		if c.departed(m, "remove") {
			m.Kill()
			c.replaceDisk(m)
		}
		return c.start(m)
	}},
	{"replaced disk", false, func(c *chaos, m *member) {
		c.lose(m)
		m.Kill()
		c.excuseEvents(m)
		c.replaceDisk(m)
		c.start(m)
	}, (*chaos).recoverVoters},
	{"new address", false, func(c *chaos, m *member) {
		c.stop(m)
		c.dns.Lock()
		c.moves++
		c.wan.Move(m.host, byte(20+c.moves))
		c.dns.Unlock()
		c.start(m)
	}, (*chaos).start},
	{"key rotate", false, func(c *chaos, m *member) { c.command(m, "key", "rotate") }, (*chaos).start},
	{"key rotate --force", false, func(c *chaos, m *member) { c.command(m, "key", "rotate", "--force") }, (*chaos).copyNewKey},
	{"restore", false, (*chaos).restore, (*chaos).start},
	{"step back", false, (*chaos).stepBack, (*chaos).start},
	{"clock", false, func(c *chaos, m *member) { m.StepClock(c.t, time.Duration(2*c.random.IntN(2)-1)*time.Hour) }, func(c *chaos, m *member) error {
		if m.Running() {
			m.StepClock(c.t, 0)
		}
		return c.start(m)
	}},
}

// upgrade is the first action in a cluster of which one node still runs the previous release.
var upgrade = action{"upgrade", false, (*chaos).upgrade, (*chaos).start}

// TestPairsOfOperations does one operation and up to ten seconds later another, again and again in
// the same cluster. While most voters are healthy, there must be a leader. In the end, each node can
// be healed as documented, and every acknowledged change and event is there exactly once.
func TestPairsOfOperations(t *testing.T) {
	if !*long {
		t.Skip("runs in make chaos: it takes minutes")
	}
	number := randomSeed(t)
	t.Setenv("TALLYGATE_PASSPHRASE", "correct horse battery")
	c := startChaos(t, number)
	var what string
	defer func() {
		if t.Failed() {
			c.explain(fmt.Sprintf("-seed %d, %s", number, what))
		}
	}()
	for pair := 1; pair <= 20; pair++ {
		if *onlyPair != 0 && pair != *onlyPair {
			continue
		}
		c.random = rand.New(rand.NewPCG(number, uint64(pair)))
		first, one := actions[c.random.IntN(len(actions))], c.nodes[c.random.IntN(len(c.nodes))]
		second, two := actions[c.random.IntN(len(actions))], c.nodes[c.random.IntN(len(c.nodes))]
		if last := c.nodes[len(c.nodes)-1]; last.Options().Binary != "" { // pair 1
			first, one = upgrade, last
		}
		pause := time.Duration(c.random.IntN(100)*c.random.IntN(100)) * time.Millisecond // up to ten seconds, mostly short
		what = fmt.Sprintf("pair %d: %s %s, %v later %s %s", pair, first.name, one.name, pause, second.name, two.name)
		t.Log(what)
		begun := time.Now()
		stop := c.startClients(pair)
		first.do(c, one)
		time.Sleep(pause)
		if second.down || two.Running() {
			second.do(c, two)
		} else {
			t.Logf("%s is down, so the second operation is impossible", two.name)
		}
		if !c.leaderless {
			c.awaitLeader()
		}
		for attempt := 1; ; attempt++ { // the effect of one operation may prevent that the other one is healed
			err := errors.Join(second.heal(c, two), first.heal(c, one), c.awaitReady())
			if err == nil {
				break
			}
			if t.Logf("attempt %d to heal all nodes: %v", attempt, err); attempt == 3 {
				t.FailNow()
			}
		}
		healed := time.Now()
		c.check(stop)
		t.Logf("healed after %v, checked after %v", healed.Sub(begun).Round(time.Second), time.Since(begun).Round(time.Second))
	}
}

// chaos is a cluster that is used while it is disturbed.
type chaos struct {
	*testCluster
	logs        string
	lastRelease string // path of its binary
	moves       int    // number of addresses used

	// Of the current pair:
	random     *rand.Rand
	history    *history
	commands   sync.WaitGroup
	leaderless bool                    // whether most voters are down
	joins      map[*member]bool        // nodes with a new disk, or that left, so they need the current key
	departures map[string]func() error // wait for "leave NAME" and "remove NAME"

	dns  sync.RWMutex     // read-locked while clients send events; guards the nodes' addresses and the fields below
	away map[*member]bool // nodes that aren't in DNS

	mu     sync.Mutex        // guards events
	events map[string]string // acknowledged events: data directory of the node that received them, or "" if all have them
}

// startChaos starts three to five nodes. In most seeds, they first run the previous release
// and all but the last one are upgraded in turn.
func startChaos(t *testing.T, seed uint64) *chaos {
	t.Helper()
	specs := []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}, {"eu2", "eu"}, {"us2", "us"}}[:3+seed%3]
	c := &chaos{testCluster: newCluster(t, specs), logs: t.ArtifactDir(), events: map[string]string{}}

	c.lastRelease = harness.Released(t, harness.PreviousRelease(t))
	binary := ""
	if seed/3%4 > 0 {
		binary = c.lastRelease
	}
	for i, spec := range specs {
		m := c.newMember(i, spec)
		options := c.nodeOptions(m, spec)
		options.Binary, options.LogFile = binary, filepath.Join(c.logs, m.name+".log")
		m.Node = harness.StartNodeWith(t, options)
		c.nodes = append(c.nodes, m)
	}
	c.awaitMembers(len(specs), target(len(specs)))
	c.nodes[0].createOrganization(t)
	c.nodes[0].createEventPackage(t)
	c.awaitEqualCatalogs()
	stop := c.startClients(0)
	for i, m := range c.nodes {
		c.copyKey(m)
		if binary != "" && (i < len(c.nodes)-1 || *onlyPair > 1) {
			c.upgrade(m)
			c.awaitMembers(len(specs), target(len(specs)))
		}
	}
	c.check(stop)
	return c
}

// stop stops a node. A node that is being removed is killed instead, because it may already be exiting with an error.
func (c *chaos) stop(m *member) {
	if c.away[m] {
		m.Kill()
	} else {
		m.Stop()
	}
}

// upgrade restarts a node with the current version.
func (c *chaos) upgrade(m *member) {
	m.Stop()
	m.install("")
	c.start(m)
}

// stepBack starts the last released version on a node's data. It must refuse data of a newer format
// without harming it, so that the current version starts again.
func (c *chaos) stepBack(m *member) {
	c.lose(m)
	c.stop(m)
	m.install(c.lastRelease)
	c.t.Logf("%s with the last release: %v", m.name, c.start(m))
	m.Kill()
	m.install("")
}

// target returns the number of voters of a cluster.
func target(nodes int) int { return (nodes-1)/2*2 + 1 }

// startClients makes clients change packages and send events on every node.
func (c *chaos) startClients(pair int) (stop func()) {
	c.history, c.leaderless = &history{start: time.Now()}, false
	c.away, c.joins, c.departures = map[*member]bool{}, map[*member]bool{}, map[string]func() error{}
	ctx, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	for i, m := range c.nodes {
		done.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				if at := c.sendEvent(m); at != nil {
					c.history.write(at, i, fmt.Sprintf("key%d", (i+n)%4), fmt.Sprintf("p%d-w%d-%d", pair, i, n))
				}
				select {
				case <-ctx.Done():
				case <-time.After(100 * time.Millisecond): // limits the rate
				}
			}
		})
	}
	stop = func() { cancel(); done.Wait() }
	c.t.Cleanup(stop)
	return stop
}

// sendEvent sends an event to a node, and returns the node as it is now, or nil if it isn't in DNS.
func (c *chaos) sendEvent(m *member) *member {
	c.dns.RLock()
	defer c.dns.RUnlock()
	if c.away[m] {
		return nil
	}
	host := *m.host
	now := &member{name: m.name, host: &host, http: m.http}
	if id, err := now.sendEvent(&http.Client{Timeout: 2 * time.Second}, `{"v":1}`); err == nil {
		c.mu.Lock()
		c.events[id] = m.Dir
		c.mu.Unlock()
	}
	return now
}

// other returns a node that is up, but not m. It prefers one that has kept its data.
func (c *chaos) other(m *member) *member {
	c.t.Helper()
	for _, joins := range []bool{false, true} {
		for _, other := range c.nodes {
			if other != m && other.Running() && c.joins[other] == joins && !c.away[other] {
				return other
			}
		}
	}
	c.t.Fatal("no other node is up")
	return nil
}

// lose notes whether most voters are healthy without m. A node that leaves doesn't count.
func (c *chaos) lose(m *member) {
	c.t.Helper()
	all, err := c.other(m).members()
	require.NoError(c.t, err)
	healthy, voters := 0, 0
	for _, s := range all {
		if s.Role == "replica" {
			continue
		}
		voters++
		for _, other := range c.nodes {
			if other.id() == s.ID && other != m && other.Running() && !c.away[other] {
				healthy++
			}
		}
	}
	c.leaderless = c.leaderless || healthy <= voters/2
}

// id returns the ID in a node's data directory, or "". It changes when the disk is replaced.
func (m *member) id() string {
	id, _ := os.ReadFile(filepath.Join(m.Dir, "node.id"))
	return strings.TrimSpace(string(id))
}

// recoverVoters starts m. If all voters but one have lost their disks, it recovers the cluster there first. If
// all have, as the only voter of two nodes may, it restores the catalog of another node.
func (c *chaos) recoverVoters(m *member) error {
	if !c.leaderless {
		return c.start(m)
	}
	all, err := c.other(m).members()
	if err != nil {
		return err
	}
	var kept []*member
	var lost []string
	for _, s := range all {
		if i := slices.IndexFunc(c.nodes, func(n *member) bool { return n.id() == s.ID }); s.Role != "replica" && i >= 0 {
			kept = append(kept, c.nodes[i])
		} else if s.Role != "replica" {
			lost = append(lost, s.Name)
		}
	}
	switch {
	case len(kept) == 0:
		c.restoreOn(c.other(m), "--no-require-statistics") // it may not have copied all events yet
		c.history.forget(c.history.start)                  // changes that only voters had are gone
		c.leaderless = false
	case len(kept) == 1 && len(lost) == 1:
		// A growing cluster has two voters for a moment. The command asks to stop the node that was to become the third.
		err = c.recoverOn(kept[0], lost, c.running())
	case len(kept) == 1 && len(lost) > 1:
		err = c.recoverOn(kept[0], lost, kept)
	}
	return errors.Join(err, c.start(m))
}

// recoverOn recovers the cluster on m while some nodes are stopped, which include m.
func (c *chaos) recoverOn(m *member, lost []string, stopped []*member) error {
	for _, other := range stopped {
		other.Stop()
	}
	m.Run("recover", "--lost", strings.Join(lost, ","))

	c.joins[m] = false // it has the key, and no node may be up to give it another copy
	err := c.start(m)
	for _, other := range stopped {
		err = errors.Join(err, c.start(other))
	}
	return err
}

// command runs an operator's command on a node in the background. The cluster may refuse it.
func (c *chaos) command(m *member, args ...string) (wait func() error) {
	at := *m.Node
	result := make(chan struct{})
	var err error
	c.commands.Go(func() {
		defer close(result)
		_, err = at.Try(args...)
		c.t.Logf("%s: tallygate %s: %v", m.name, strings.Join(args, " "), err)
	})
	return func() error { <-result; return err }
}

// depart takes a node out of DNS, and then out of the cluster with a command on another node.
func (c *chaos) depart(m, on *member, args ...string) {
	c.dns.Lock()
	c.away[m] = true
	c.dns.Unlock()
	c.departures[args[0]+" "+m.name] = c.command(on, args...)
}

// departed reports, once, whether a command to take a node out of the cluster succeeded.
func (c *chaos) departed(m *member, command string) bool {
	wait := c.departures[command+" "+m.name]
	delete(c.departures, command+" "+m.name)
	if wait == nil || wait() != nil {
		return false
	}
	c.joins[m] = true
	return true
}

// start starts or resumes a node that isn't running.
func (c *chaos) start(m *member) error {
	if m.Resume(); m.Running() {
		return nil
	}
	c.departed(m, "leave") // the new process won't exit because of that
	if c.joins[m] {
		c.copyKey(m)
	}
	var seeds []string
	for _, other := range c.nodes {
		if other != m {
			seeds = append(seeds, other.host.Address)
		}
	}
	m.ChangeOptions(func(o *harness.NodeOptions) {
		o.Dir = m.Dir
		o.Args = append(m.listenArgs(), "--join", strings.Join(seeds, ","), "--cluster-key-file", c.keyFile(m))
	})
	if err := m.TryStart(); err != nil {
		return fmt.Errorf("start %s: %s", m.name, lastLine(m.Log()))
	}
	return nil
}

func (c *chaos) keyFile(m *member) string { return filepath.Join(c.logs, m.name+".key") }

// copyKey gives the operator of a node a copy of the cluster's current key.
func (c *chaos) copyKey(m *member) {
	c.t.Helper()
	require.NoError(c.t, os.WriteFile(c.keyFile(m), []byte(keyOf(c.t, c.other(m))), 0o600))
}

// replaceDisk gives a stopped node an empty data directory.
func (c *chaos) replaceDisk(m *member) {
	c.t.Helper()
	c.dns.Lock()
	defer c.dns.Unlock()
	m.Dir = c.t.TempDir()
	c.joins[m] = true
}

// excuseEvents forgets the events that only replaced disks had.
func (c *chaos) excuseEvents(lost ...*member) {
	c.t.Helper()
	kept, all := map[string]bool{}, true
	for _, m := range c.nodes {
		if slices.Contains(lost, m) {
			continue
		}
		all = all && c.joins[m]
		if m.Running() && !c.away[m] {
			harness.WaitFor(c.t, m.name+" to list its events", func() error {
				ids, err := m.storedEvents()
				maps.Copy(kept, ids)
				return err
			})
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	before := len(c.events)
	maps.DeleteFunc(c.events, func(id, disk string) bool {
		intact := slices.ContainsFunc(c.nodes, func(m *member) bool { return m.Dir == disk && !slices.Contains(lost, m) })
		return !kept[id] && !intact && (disk != "" || all)
	})
	c.t.Logf("%d of %d events were only on replaced disks", before-len(c.events), before)
}

// copyNewKey gives the new cluster key to the nodes that were down when it was replaced by force.
func (c *chaos) copyNewKey(m *member) error {
	for _, other := range c.nodes {
		c.joins[other] = true // from now on, start copies the key
		if other != m && !other.Running() {
			other.Kill()
		}
	}
	return c.start(m)
}

// restore is like [chaos.restoreOn], but takes another node if m is new or leaves: an operator restores where the events are.
func (c *chaos) restore(m *member) {
	c.t.Helper()
	if c.joins[m] || c.away[m] {
		m = c.other(m)
	}
	c.restoreOn(m)
}

// restoreOn replaces the cluster by one from a backup of m, which keeps its events.
func (c *chaos) restoreOn(m *member, backupFlags ...string) {
	c.t.Helper()
	backup := filepath.Join(c.t.TempDir(), "catalog.backup")
	begun := time.Now()
	m.Run(append([]string{"backup", backup}, backupFlags...)...)
	var others []*member
	for _, other := range c.nodes {
		if other == m {
			continue
		}
		others = append(others, other)
		if other.Running() {
			c.stop(other)
		}
		other.Kill()
	}
	c.excuseEvents(others...)
	m.Stop()
	m.Run("restore", backup, "--replace")
	clear(c.departures)     // they were from the old cluster
	c.history.forget(begun) // the backup may lack these changes
	c.joins[m] = false      // as in recoverOn
	require.NoError(c.t, c.start(m))
	for _, other := range others {
		c.replaceDisk(other)
		require.NoError(c.t, c.start(other))
	}
}

// awaitReady waits until all nodes are ready. It returns an error if one has exited.
func (c *chaos) awaitReady() (exited error) {
	c.t.Helper()
	for _, m := range c.nodes {
		harness.WaitFor(c.t, m.name+" to be ready or to exit", func() error {
			if !m.Running() {
				exited = errors.Join(exited, fmt.Errorf("%s exited: %s", m.name, lastLine(m.Log())))
				return nil
			}
			var status nodeStatus
			if err := m.Call(http.MethodGet, "/v1/status", nil, &status); err != nil || !status.Ready {
				return fmt.Errorf("not ready: %w", err)
			}
			return nil
		})
	}
	return exited
}

func lastLine(text string) string {
	text = strings.TrimSpace(text)
	return text[strings.LastIndexByte(text, '\n')+1:]
}

// awaitLeader waits up to ten seconds for a leader.
func (c *chaos) awaitLeader() {
	c.t.Helper()
	harness.WaitUpTo(c.t, 10*time.Second, "a leader", func() error {
		for _, m := range c.running() {
			var status nodeStatus
			if err := m.Call(http.MethodGet, "/v1/status", nil, &status); err == nil && status.Raft.State == "leader" {
				return nil
			}
		}
		return errors.New("no node leads")
	})
}

// check verifies that the healed cluster is complete, and has every acknowledged change and event.
func (c *chaos) check(stop func()) {
	c.t.Helper()
	c.awaitLeader()
	c.awaitMembers(len(c.nodes), target(len(c.nodes)))
	c.commands.Wait()
	stop()
	for i := range max(4, len(c.nodes)) {
		m := c.nodes[i%len(c.nodes)]
		if err := c.history.write(m, i, fmt.Sprintf("key%d", i%4), fmt.Sprint("last-", i)); err != nil {
			c.t.Errorf("%s accepts no change: %v", m.name, err)
		}
	}
	c.awaitEqualCatalogs()
	c.history.check(c.t, c.nodes[0].finalValues(c.t))
	ids := map[string]bool{}
	for id := range c.events {
		ids[id] = true
	}
	c.awaitStored(ids)
	if c.nodes[len(c.nodes)-1].Options().Binary != "" {
		return // the first release doesn't tell whether its store is complete
	}
	// Until a store is complete, another node answers for it.
	harness.WaitFor(c.t, "all stores to be complete", func() error {
		all, err := c.nodes[0].members()
		if err != nil || slices.ContainsFunc(all, func(s memberInfo) bool { return s.State == "alive" && s.Events != "complete" }) {
			return fmt.Errorf("%+v, %w", all, err)
		}
		return nil
	})
	c.awaitStored(ids)
	for id := range c.events {
		c.events[id] = ""
	}
	harness.WaitFor(c.t, "all nodes to have the same key", func() error {
		for _, m := range c.nodes {
			if keyOf(c.t, m) != keyOf(c.t, c.nodes[0]) {
				return errors.New(m.name + " has another one")
			}
		}
		return nil
	})
}

// explain prints what each node says.
func (c *chaos) explain(what string) {
	c.t.Logf("failed with %s; logs are in %s with -artifacts", what, c.logs)
	for _, m := range c.nodes {
		if !m.Running() {
			c.t.Logf("%s is down: %s", m.name, lastLine(m.Log()))
			continue
		}
		out, err := m.Try("members")
		c.t.Logf("%s says: %v\n%s", m.name, err, out)
	}
}
