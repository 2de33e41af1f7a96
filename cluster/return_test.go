package cluster

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// expireCertificates replaces the certificates of stopped nodes by ones that the voter's
// authority signed some time ago.
func expireCertificates(t *testing.T, voter *node, ago time.Duration, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		csr, err := n.ring.CSR()
		require.NoError(t, err)
		id := n.ring.Identity()
		der, err := voter.ring.Authority().Sign(csr, id, id.Voter, time.Now().Add(-ago))
		require.NoError(t, err)
		path := filepath.Join(n.opts.Dir, "keys", "node.crt")
		require.NoError(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	}
}

func stopAll(nodes ...*node) {
	for _, n := range nodes {
		n.stop()
	}
}

const fortyDays = 40 * 24 * time.Hour

func TestClusterRestartsAfterFortyDays(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us", "ap")
		opts := joinOptions(t, nodes[0], "edge", "eu")
		opts.NeverVote = true
		nodes = append(nodes, start(t, opts))
		awaitStable(t, nodes, 3)
		stopAll(nodes...)
		expireCertificates(t, nodes[0], fortyDays, nodes...)
		for i := range nodes {
			nodes[i] = nodes[i].restart(nil)
		}
		awaitStable(t, nodes, 3)
		for _, n := range nodes {
			n.write("after-" + n.opts.Name)
			if n.ring.Expired(time.Now()) {
				t.Errorf("%s still has its expired certificate", n.opts.Name)
			}
		}
	})
}

// A removed voter still has the authority's key, so it can sign a certificate for itself.
func TestRemovedVoterCannotReturnWithItsOwnCertificate(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		gone, rest := nodes[2], nodes[:2]
		gone.stop()
		_, _, err := rest[0].Remove(testContext(t), gone.opts.Name, false)
		require.NoError(t, err)
		awaitStable(t, rest, 1)
		stopAll(rest...)
		expireCertificates(t, gone, fortyDays, nodes...)
		back := gone.restart(nil) // starts before the others
		testwait.For(t, "the removed node to replace its certificate", func() error {
			if back.ring.Expired(time.Now()) {
				return errors.New("the certificate is expired")
			}
			return nil
		})
		for i := range rest {
			rest[i] = rest[i].restart(nil)
		}
		var refused *member.Refusal
		err = awaitFailure(t, back)
		require.ErrorAs(t, err, &refused, "why the removed node stopped")
		assert.Contains(t, refused.Reason, "was permanently removed", "why the removed node stopped")

		awaitStable(t, rest, 1)
		rest[1].write("later")
	})
}

func TestVoterThatMissedARotationReturnsWithTheNewKey(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		away := nodes[2]
		away.stop()
		expireCertificates(t, away, fortyDays, away)
		testwait.Until(t, "the voter to be reported as missing", nodes[0].missesMembers)
		require.NoError(t, nodes[0].RotateKey(testContext(t), true))
		stopAll(nodes[:2]...)
		expireCertificates(t, nodes[0], fortyDays, nodes[:2]...)
		nodes[0], nodes[1] = nodes[0].restart(nil), nodes[1].restart(nil)
		nodes[2] = away.restart(func(o *Options) { o.KeyFile = filepath.Join(nodes[0].opts.Dir, keyFileName) })
		awaitStable(t, nodes, 3)
		nodes[2].write("with-the-new-key")
		testwait.For(t, "the returned voter to be able to issue certificates", func() error {
			csr, err := nodes[0].ring.CSR()
			if err != nil {
				return err
			}
			_, err = nodes[2].issueCertificate(nodes[0].opts.NodeID, csr)
			return err
		})
		nodes[2].stop()
		nodes[2] = nodes[2].restart(func(o *Options) { o.KeyFile = "" })
		if !slices.Equal(nodes[2].ring.Key().Generations, nodes[0].ring.Key().Generations) {
			t.Error("the voter doesn't keep the new key")
		}
		awaitStable(t, nodes, 3)
	})
}

// The settings still name another node, as operations.md advises, and that one still runs.
func TestRestoredNodeStartsWithJoin(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us")
		awaitStable(t, nodes, 1)
		old := nodes[0]
		result, err := old.Propose(testContext(t), old.command(
			catalog.Op{Organization: &catalog.Organization{ID: "acme", Name: "acme"}, IfVersion: new(uint64)},
			catalog.Op{Package: &catalog.Package{
				ID: "tool", Owner: "acme", Name: "tool", Type: catalog.File, Routes: []catalog.Route{{ID: "r", IncomingPath: "/tool"}},
			}, IfVersion: new(uint64)},
		))
		err = errors.Join(err, result.Err())
		require.NoError(t, err)
		var file bytes.Buffer
		_, err = old.Backup(t.Context(), &file, BackupOptions{NoPassphrase: true})
		require.NoError(t, err)
		old.stop()
		_, err = Restore(RestoreOptions{Dir: old.opts.Dir, NodeID: old.opts.NodeID, Backup: &file, Replace: true})
		require.NoError(t, err)
		restored := old.restart(func(o *Options) { o.Join = []string{nodes[1].GossipAddress()} })
		require.NoError(t, restored.Joined(testContext(t)))
		expectToContinueAlone(t, restored)
	})
}

// A node that returns may ask twice, and become a voter before the second answer arrives.
func TestLateJoinAnswerDoesNotTakeTheVote(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		csr, err := nodes[1].ring.CSR()
		require.NoError(t, err)
		before := *nodes[0].View().NodeByID(nodes[1].opts.NodeID)
		before.Voter = false
		cert, err := nodes[0].certify(&before, csr)
		require.NoError(t, err)
		require.NoError(t, nodes[1].applyJoinAnswer(rpc.JoinAnswer{Certificate: cert, Authorities: nodes[0].ring.Authorities()}))
		if !nodes[1].ring.Identity().Voter {
			t.Error("the voter has a certificate without a vote")
		}
	})
}

func TestNodesFindEachOtherAtNewAddresses(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		back []int                           // nodes that start again
		move func(t *testing.T, o []Options) // changes the addresses and --join
	}{
		"new addresses, with all gossip ports as seeds": {[]int{0, 1, 2}, func(t *testing.T, o []Options) {
			for i := range o {
				o[i].GossipListen, o[i].ClusterListen = loopback.FreeAddress(), loopback.FreeAddress()
			}
			for i := range o {
				o[i].Join = []string{o[0].GossipListen, o[1].GossipListen, o[2].GossipListen}
			}
		}},
		"two of three nodes, with one cluster port as seed": {[]int{0, 1}, func(t *testing.T, o []Options) {
			for i := range o {
				o[i].GossipListen, o[i].ClusterListen = loopback.FreeAddress(), loopback.FreeAddress()
				o[i].Join = []string{o[0].ClusterListen}
			}
		}},
		"one unchanged address, and no seeds": {[]int{0, 1, 2}, func(t *testing.T, o []Options) {
			for i := range o[1:] {
				o[1+i].GossipListen, o[1+i].ClusterListen = loopback.FreeAddress(), loopback.FreeAddress()
			}
		}},
		"each node has the address of another one": {[]int{0, 1, 2}, func(_ *testing.T, o []Options) {
			first := o[0]
			for i := range o {
				next := first
				if i+1 < len(o) {
					next = o[i+1]
				}
				o[i].GossipListen, o[i].ClusterListen = next.GossipListen, next.ClusterListen
			}
		}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testwait.Simulate(t, func(t *testing.T) {
				nodes := threeVoters(t)
				stopAll(nodes...)
				var options []Options
				for _, i := range tt.back {
					options = append(options, nodes[i].opts)
					options[len(options)-1].Join = nil
				}
				tt.move(t, options)
				var back []*node
				for _, o := range options {
					back = append(back, start(t, o))
				}
				for _, n := range back {
					n.write("after-" + n.opts.Name)
				}
			})
		})
	}
}

func TestNodeThatJoinsItselfGetsARemedy(t *testing.T) {
	t.Parallel()
	seed := start(t, testOptions(t, "n1"))
	for name, join := range map[string]func(*Options){
		"gossip port":  func(o *Options) { o.Join = []string{o.GossipListen} },
		"cluster port": func(o *Options) { o.Join = []string{o.ClusterListen} },
		"host name": func(o *Options) {
			_, port, _ := net.SplitHostPort(o.GossipListen)
			o.GossipListen, o.Join = ":"+port, []string{"localhost:" + port}
		},
	} {
		t.Run(name, func(t *testing.T) {
			opts := joinOptions(t, seed, "n2", "eu")
			join(&opts)
			reason := awaitRefusal(t, opts)
			for _, want := range []string{"is the address of this node itself", "use the address of a member", "without --join"} {
				if !strings.Contains(reason, want) {
					t.Errorf("the reason doesn't contain %q: %s", want, reason)
				}
			}
		})
	}
}

// The operator started it without --join, like the first time.
func TestNodeThatLostItsDiskIsNotReady(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		require.NoError(t, nodes[0].gossip.Close()) // stops without leaving
		nodes[0].stop()
		opts := nodes[0].opts
		opts.Dir, opts.NodeID = t.TempDir(), catalog.NewID()
		fresh := start(t, opts)
		testwait.For(t, "the node to find out that it belongs to another cluster", func() error {
			if err := fresh.Ready(); !errors.Is(err, errLostDisk) {
				return fmt.Errorf("ready: %w", err)
			}
			return nil
		})
	})
}

func TestNodeCatchesUpAfterAllItsVotersWereReplaced(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		first := start(t, testOptions(t, "n1"))
		second := start(t, joinOptions(t, first, "n2", "eu"))
		opts := joinOptions(t, first, "edge", "eu")
		opts.NeverVote = true
		edge := start(t, opts)
		awaitStable(t, []*node{first, second, edge}, 1)
		edge.stop()
		_, err := first.Leave(testContext(t), false)
		require.NoError(t, err)
		first.stop()
		second.write("meanwhile")

		// The node runs without its services, so it doesn't ask for admission at its start. That simulates a node that was cut off.
		cutOff, err := Open(opts)
		require.NoError(t, err)
		defer cutOff.Close(t.Context())
		_, err = cutOff.gossip.Join(testContext(t), []string{second.GossipAddress()})
		require.NoError(t, err)
		testwait.For(t, "the node to ask for the current voters", func() error {
			cutOff.findLeader()
			if len(cutOff.joinAgain) == 0 {
				return errors.New("not yet")
			}
			return nil
		})
		require.NoError(t, cutOff.Close(t.Context()))

		edge = edge.restart(nil)
		awaitStable(t, []*node{second, edge}, 1)
		edge.write("back")
	})
}

func TestOutdatedCatalogDoesNotDeleteANewKey(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		first := start(t, testOptions(t, "n1"))
		opts := joinOptions(t, first, "edge", "eu")
		opts.NeverVote = true
		edge := start(t, opts)
		awaitStable(t, []*node{first, edge}, 1)
		edge.stop()
		next, _, err := first.ring.Key().Rotate()
		require.NoError(t, err)
		c, err := Open(opts) // without its services, the catalog doesn't change
		require.NoError(t, err)
		defer c.Close(t.Context())
		require.NoError(t, c.setKey(next))
		version := c.View().Version()
		for _, step := range []struct {
			name     string
			admitted uint64 // version of the leader's catalog
			keeps    bool
		}{
			{name: "before the admission", admitted: 0, keeps: true},
			{name: "behind the leader", admitted: version + 1, keeps: true},
			{name: "with the current catalog, which has lost the rotation", admitted: version, keeps: false},
		} {
			c.joined.mu.Lock()
			c.joined.needed = step.admitted
			c.joined.mu.Unlock()
			if err := c.followRotation(c.View()); err != nil {
				t.Fatalf("%s: %v", step.name, err)
			}
			if got := c.ring.Key().Holds(next.Newest()); got != step.keeps {
				t.Fatalf("%s: has the new key: %t, want %t", step.name, got, step.keeps)
			}
		}
	})
}

func TestVoterThatMissedARotationHelpsToElectALeader(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		nodes[2].stop()
		testwait.Until(t, "the voter to be reported as missing", nodes[0].missesMembers)
		require.NoError(t, nodes[0].RotateKey(testContext(t), true))
		nodes[1].stop()
		testwait.Until(t, "the leader to be lost", func() bool { return nodes[0].Leader() == "" })
		returned := nodes[2].restart(func(o *Options) { o.KeyFile = filepath.Join(nodes[0].opts.Dir, keyFileName) })
		awaitLeader(t, []*node{nodes[0], returned}).write("with-two-of-three")
	})
}
