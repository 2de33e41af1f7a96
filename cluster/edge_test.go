package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// A machine without a vote may be stolen. Members can change the configuration, but these changes
// must not let a node become a voter, add an authority or undo a removal.
func TestMemberCannotMakeItselfAVoter(t *testing.T) {
	t.Parallel()
	leader := start(t, testOptions(t, "n1"))
	edge := joinWithoutVote(t, leader, "edge")
	edge.write("acme")

	self, all := *edge.View().NodeByID(edge.opts.NodeID), *edge.View().Cluster()
	self.Voter = true
	all.Authorities = append(all.Authorities, []byte("added"))
	var key *catalog.DataKey
	for key = range edge.View().DataKeys() {
		break
	}
	for what, op := range map[string]catalog.Op{
		"become a voter":            {Node: &self},
		"add an authority":          {Cluster: &all},
		"replace a data key":        {DataKey: &catalog.DataKey{ID: key.ID, KeyGeneration: 1, Wrapped: []byte("nothing")}},
		"delete a node":             {Delete: &catalog.Ref{Kind: catalog.KindNode, ID: leader.opts.NodeID}},
		"delete the cluster object": {Delete: &catalog.Ref{Kind: catalog.KindCluster, ID: catalog.ClusterObject}},
		"delete a data key":         {Delete: &catalog.Ref{Kind: catalog.KindDataKey, ID: key.ID}},
	} {
		t.Run(what, func(t *testing.T) {
			result, err := edge.Propose(testContext(t), edge.command(op))
			require.NoError(t, err)
			require.Len(t, result.Errors, 1, "refusals")
			assert.Equal(t, catalog.CodeForbidden, result.Errors[0].Code, "code of the refusal")
		})
	}
}

// The presumed leader receives proposals of others, and its responses are trusted.
func TestOnlyVotersAreAcceptedAsLeader(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		first := start(t, testOptions(t, "n1"))
		var others []*node
		for _, name := range []string{"edge", "n2"} {
			n := joinWithoutVote(t, first, name)
			others = append(others, n)
		}
		edge, n := others[0], others[1]
		n.write("acme")
		edge.announceLead(math.MaxUint64)
		testwait.For(t, "the announcement to arrive", func() error {
			m, _ := n.gossip.Member(edge.opts.NodeID)
			if m.Extra[factLeads] == 0 {
				return errors.New("not yet")
			}
			n.learnLeader(m)
			return nil
		})
		if n.Leader() == edge.opts.NodeID {
			t.Error("a nonvoter was accepted as the leader")
		}
		n.write("later")

		// After a forged leader has failed, the true one is accepted, even in a lower term.
		var l leader
		l.learn("forged", math.MaxUint64)
		l.suspect("forged")
		l.learn("true", 7)

		id, term, _ := l.current()
		assert.Equal(t, "true", id, "leader after the forged one has failed")
		assert.EqualValues(t, 7, term, "term after the forged leader has failed")
	})
}

func TestSuspectedLeaderIsFoundAgain(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		first := start(t, testOptions(t, "n1"))
		edge := joinWithoutVote(t, first, "edge")
		edge.write("acme")
		edge.leader.suspect(first.opts.NodeID)
		testwait.For(t, "the leader to be known", func() error {
			if id := edge.Leader(); id != first.opts.NodeID {
				return fmt.Errorf("the leader is %q", id)
			}
			return nil
		})
	})
}

func TestRotationWaitsForTheLeadersOwnKey(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	_, term := n.raft.group().Leader()
	cl := *n.View().Cluster()
	cl.Rotation = &catalog.KeyRotation{Generation: 2, Stage: catalog.RotationTrust}
	if err := n.advanceRotation(t.Context(), term, &cl); err != nil {
		t.Errorf("the node stopped leading: %v", err)
	}
}

func TestCertificateAndCatalogDecideWhatAPeerMayDo(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		n := start(t, testOptions(t, "n1"))
		n.joined.mu.Lock()
		n.joined.votes = []string{"voter", "future"}
		n.joined.mu.Unlock()
		issuer, to := keystest.Cluster{Key: n.ring.Key(), Authority: n.ring.Authority()}, rpc.Peer{ID: n.ID(), Address: n.ClusterAddress()}
		for id, code := range map[string]string{"voter": "", "former": rpc.CodeForbidden, "future": rpc.CodeForbidden} {
			ring := issuer.Ring(t, id, id != "future")
			client := rpc.NewClient(rpc.ClientOptions{Keyring: ring, Dial: dial})
			defer client.Close()
			call := func() error { return client.Call(testContext(t), to, pathAuthorities, nil, nil) }
			testwait.Until(t, "the response to "+id, func() bool { err := call(); return rpc.CodeOf(err) == code && (code != "" || err == nil) })

			shown := tls.ConnectionState{PeerCertificates: []*x509.Certificate{ring.Certificate()}}
			require.NoError(t, errors.Join(n.ServerTLS().VerifyConnection(shown), n.ClientTLS(id).VerifyConnection(shown)))
			assert.ErrorContains(t, n.ClientTLS("other").VerifyConnection(shown), "instead of node other")

			result, err := n.commit(testContext(t), n.command(catalog.Op{Node: listed(id, id, catalog.NodeRemoved)}))
			require.NoError(t, errors.Join(err, result.Err()))
			assert.ErrorContains(t, n.ServerTLS().VerifyConnection(shown), errRemoved.Error())
			assert.ErrorContains(t, n.ClientTLS(id).VerifyConnection(shown), errRemoved.Error())
			testwait.Until(t, "its connection to be closed", func() bool { err := call(); return err != nil && rpc.CodeOf(err) == "" })
		}
	})
}
