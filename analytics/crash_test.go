package analytics

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/event"
)

// clusterEnv and nodeEnv make the test binary run [runMember]: the directory of all nodes, and the
// node's id.
const (
	clusterEnv = "TALLYGATE_TEST_CLUSTER"
	nodeEnv    = "TALLYGATE_TEST_NODE"
	killsEnv   = "TALLYGATE_TEST_KILLS" // number of rounds with kills, instead of 10
)

// hasStore reports whether the node with this id stores events.
func hasStore(id string) bool { return strings.HasPrefix(id, "analytics") }

type noCaller struct{}

func (noCaller) Stream(context.Context, string, string, any) (io.ReadCloser, error) {
	return nil, errors.New("no calls between nodes in this test")
}

// save writes the authority to a file for the node processes.
func (a *authority) save(root string) error {
	key, err := x509.MarshalPKCS8PrivateKey(a.cert.PrivateKey)
	if err != nil {
		return err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Certificate[0]})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	return os.WriteFile(filepath.Join(root, "authority.pem"), text, 0o600)
}

func loadAuthority(root string) (*authority, error) {
	path := filepath.Join(root, "authority.pem")
	cert, err := tls.LoadX509KeyPair(path, path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AddCert(cert.Leaf)
	return &authority{cert, pool}, nil
}

// announce writes a file that tells other nodes the address of this one.
func announce(root string, p peers.Peer) error {
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	path := filepath.Join(root, p.ID+".peer")
	if err := os.WriteFile(path+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// watchPeers keeps list up to date with the files of all nodes. It never returns.
func watchPeers(root string, list *nodeList) {
	before := ""
	for ; ; time.Sleep(50 * time.Millisecond) {
		paths, _ := filepath.Glob(filepath.Join(root, "*.peer"))
		var nodes []peers.Peer
		all := ""
		for _, path := range paths {
			text, err := os.ReadFile(path)
			var p peers.Peer
			if err == nil && json.Unmarshal(text, &p) == nil {
				nodes, all = append(nodes, p), all+string(text)
			}
		}
		if all != before {
			list.Set(nodes...)
			before = all
		}
	}
}

// runMember runs one node that stores events from several goroutines until it is killed. It writes
// each event's ID to the file tried, and also to the file acked once the event is acknowledged.
func runMember(root, id string) {
	authority, err := loadAuthority(root)
	if err != nil {
		fail(err)
	}
	list := newList()
	dir := filepath.Join(root, id)
	o := Options{
		Dir: dir, NodeID: id, Store: hasStore(id), MinFree: 1, StoreMemory: storeMemory,
		Logger:  slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})).With("node", id),
		Cluster: &Cluster{Peers: list, Caller: noCaller{}, Voters: func() []string { return nil }, NATSListen: "127.0.0.1:0"},
	}
	if err := authority.secure(id, o.Cluster); err != nil {
		fail(err)
	}
	a, err := Open(o)
	if err != nil {
		fail(err)
	}
	go watchPeers(root, list)
	if err := announce(root, peers.Peer{ID: id, Analytics: o.Store, Alive: true, NATSAddress: a.NATSAddress()}); err != nil {
		fail(err)
	}
	supervise(context.Background(), a)
	tried, acked := openLog(dir, "tried"), openLog(dir, "acked")
	for range 4 {
		go func() {
			for range time.Tick(10 * time.Millisecond) { // limits the load
				var events []*event.Event
				ids := ""
				for range 1 + rand.IntN(3) {
					e := &event.Event{
						ID: event.NewID(time.Now()), Time: time.Now(), Type: event.ManifestFetch, Countable: true,
						PackageID: "p", SourceID: [16]byte{byte(1 + rand.IntN(20))},
					}
					events = append(events, e)
					ids += event.FormatID(e.ID) + "\n"
				}
				if _, err := io.WriteString(tried, ids); err != nil {
					fail(err)
				}
				if err := a.Recorder().Store(context.Background(), events); err != nil {
					continue
				}
				if _, err := io.WriteString(acked, ids); err != nil {
					fail(err)
				}
			}
		}()
	}
	select {}
}

func TestKilledNodesNeitherLoseNorRepeatEvents(t *testing.T) {
	t.Parallel()
	rounds := 10
	if testing.Short() {
		rounds = 4
	}
	if text := os.Getenv(killsEnv); text != "" {
		var err error
		rounds, err = strconv.Atoi(text)
		require.NoError(t, err)
	}
	const seed = 20261124
	dice := rand.New(rand.NewPCG(seed, uint64(rounds)))
	root := t.TempDir()
	c := newCluster(t)
	require.NoError(t, c.authority.save(root))
	ids := []string{"analytics1", "analytics2", "gateway1", "gateway2"}
	acks := func(id string) int { return len(readIDs(filepath.Join(root, id, "acked"))) }
	running := map[string]*exec.Cmd{}
	launch := func(id string) {
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), clusterEnv+"="+root, nodeEnv+"="+id)
		cmd.Stderr = t.Output()
		require.NoError(t, cmd.Start())
		running[id] = cmd
	}
	kill := func(id string) {
		if cmd := running[id]; cmd != nil {
			delete(running, id)
			assert.NoError(t, cmd.Process.Kill())
			_ = cmd.Wait() // it was killed
		}
	}
	t.Cleanup(func() {
		for _, id := range ids {
			kill(id)
		}
	})
	for _, id := range ids {
		require.NoError(t, os.MkdirAll(filepath.Join(root, id), 0o700))
		launch(id)
	}
	killed := 0
	for range rounds {
		var victims []string
		switch dice.IntN(3) {
		case 0:
			victims = []string{ids[dice.IntN(2)]}
		case 1:
			victims = []string{ids[2+dice.IntN(2)]}
		default:
			victims = []string{ids[dice.IntN(2)], ids[2+dice.IntN(2)]}
		}
		for _, id := range victims {
			enough := acks(id) + dice.IntN(200) // so that kills hit different steps
			testwait.Until(t, id+" stores events", func() bool { return acks(id) > enough })
		}
		for _, id := range victims {
			kill(id)
			killed++
		}
		for _, id := range victims {
			launch(id)
		}
	}
	for _, id := range ids {
		before := acks(id)
		testwait.Until(t, id+" stores events", func() bool { return acks(id) > before })
	}
	for _, id := range ids {
		kill(id)
	}

	nodes := map[string]*node{}
	var all []*node
	for _, id := range ids {
		nodes[id] = c.start(id, hasStore(id), func(o *Options) {
			o.Dir = filepath.Join(root, id)
			o.Logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
		})
		all = append(all, nodes[id])
	}
	c.settled(all...)
	tried, acked := map[string]bool{}, map[string]bool{}
	for _, id := range ids {
		for _, e := range readIDs(filepath.Join(root, id, "tried")) {
			tried[e] = true
		}
		for _, e := range readIDs(filepath.Join(root, id, "acked")) {
			acked[e] = true
		}
	}
	for _, id := range ids {
		if !hasStore(id) {
			continue
		}
		stored := nodes[id].rowsBy("id")
		for e := range acked {
			if stored[e] == 0 {
				t.Errorf("%s: %s was acknowledged but isn't stored", id, e)
			}
		}
		for e, times := range stored {
			assert.LessOrEqual(t, times, 1, "%s: rows of event %s", id, e)
			assert.True(t, tried[e], "%s: event %s is stored, but was never sent", id, e)
		}
		for _, s := range nodes[id].manager.Streams() {
			if s.Lost > 0 {
				t.Errorf("%s: %d messages of %s counted as lost", id, s.Lost, s.Node)
			}
		}
		t.Logf("%s: %d tried, %d stored, %d acknowledged", id, len(tried), len(stored), len(acked))
	}
	if got, want := nodes["analytics2"].hash(), nodes["analytics1"].hash(); got != want {
		t.Errorf("hashes %s and %s", got, want)
	}
	t.Logf("%d kills in %d rounds, seed %d", killed, rounds, seed)
}

// fail ends a node's process.
func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

func openLog(dir, name string) io.Writer {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		fail(err)
	}
	return f
}

// readIDs returns the event ids in a file written by processes that were killed.
func readIDs(path string) []string {
	const size = len("01890000-0000-0000-0000-0000000000fe")
	text, _ := os.ReadFile(path) // missing: nothing yet
	list := strings.Split(string(text), "\n")
	for i, id := range list {
		if len(id) > size {
			list[i] = id[len(id)-size:] // a kill cut the line before
		}
	}
	return list[:len(list)-1] // the last line is empty or cut
}
