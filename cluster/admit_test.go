package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/rpc"
)

func TestDecideAdmission(t *testing.T) {
	t.Parallel()
	demoted := memberNamed("demoted")
	demoted.Unseated = 5
	view := newIdle(t, voterNamed("voter"), demoted, memberNamed("stopped"), listed("left", "left", catalog.NodeLeft),
		listed("removed", "stopped", catalog.NodeRemoved), listed("old", "voter", catalog.NodeLeft), listed("back", "voter-replaced-back", catalog.NodeMember)).View()

	type record struct {
		name, region string
		voter        bool
		unseated     uint64
	}
	for name, tt := range map[string]struct {
		id, name, region string
		otherKey         bool
		unshared         bool

		refusal        string // the code, or empty if the node is admitted
		advisesRemoval bool
		stored         *record // nil if the catalog stays unchanged
	}{
		"new node":                        {id: "new", name: "new", region: "us", stored: &record{name: "new", region: "us"}},
		"member":                          {id: "voter", name: "voter", region: "eu"},
		"voter with another name":         {id: "voter", name: "other", region: "eu", stored: &record{name: "other", region: "eu", voter: true}},
		"former voter in another region":  {id: "demoted", name: "demoted", region: "us", stored: &record{name: "demoted", region: "us", unseated: 5}},
		"node that left":                  {id: "left", name: "left", region: "eu", stored: &record{name: "left", region: "eu"}},
		"name of a node that left":        {id: "new", name: "left", region: "eu", stored: &record{name: "left", region: "eu"}},
		"member with another key":         {id: "voter", name: "voter", region: "eu", otherKey: true, refusal: rpc.CodeOtherKey},
		"name of a running member":        {id: "new", name: "voter", region: "eu", refusal: rpc.CodeNameTaken},
		"name of a stopped member":        {id: "new", name: "stopped", region: "eu", refusal: rpc.CodeNameTaken, advisesRemoval: true},
		"member with the name of another": {id: "demoted", name: "voter", region: "eu", unshared: true, refusal: rpc.CodeNameTaken},
		"removed node with a successor":   {id: "removed", name: "stopped", region: "eu", unshared: true, refusal: rpc.CodeRemoved},
		"replaced node":                   {id: "old", name: "voter", region: "eu", refusal: rpc.CodeNameTaken, advisesRemoval: true},
		"replaced node with events":       {id: "old", name: "voter", region: "us", unshared: true, stored: &record{name: "voter-replaced-old", region: "us"}},
		"replaced node with another key":  {id: "old", name: "voter", region: "eu", otherKey: true, unshared: true, refusal: rpc.CodeNameTaken, advisesRemoval: true},
		"replaced node that has moved":    {id: "back", name: "voter", region: "us", stored: &record{name: "voter-replaced-back", region: "us"}},
		"replaced node that is back":      {id: "back", name: "voter", region: "eu"},
	} {
		t.Run(name, func(t *testing.T) {
			key := nodeKey
			if tt.otherKey {
				key = otherNodeKey
			}
			in := rpc.JoinRequest{NodeID: tt.id, Name: tt.name, Region: tt.region, Unshared: tt.unshared}
			n, refused := decideAdmission(view, in, key, func(id string) bool { return id != "stopped" })

			if tt.refusal != "" {
				require.NotNil(t, refused, "refusal with the code %s", tt.refusal)
				assert.Equal(t, tt.refusal, refused.Code, "code of the refusal")
				assert.Equal(t, tt.advisesRemoval, strings.Contains(refused.Message, "tallygate remove"), "whether %q advises a removal", refused.Message)
				return
			}

			require.Nil(t, refused, "refusal")
			var stored *record
			if n != nil {
				stored = &record{name: n.Name, region: n.Region, voter: n.Voter, unseated: n.Unseated}
				assert.Equal(t, catalog.NodeMember, n.State, "state of the node to store")
			}
			assert.Equal(t, tt.stored, stored, "node to store")
		})
	}
}

func TestLimitsOfClocksAndFormatsOfNewNodes(t *testing.T) {
	t.Parallel()
	c := newIdle(t, listed("removed", "removed", catalog.NodeRemoved), listed("left", "left", catalog.NodeLeft))
	const f = catalog.Format
	for _, tt := range []struct {
		id       string
		offset   time.Duration
		min, max int
		code     string
	}{
		{id: "new", offset: 10 * time.Second, min: f, max: f, code: ""},
		{id: "new", offset: 10*time.Second + 1, min: f, max: f, code: rpc.CodeClockOff},
		{id: "new", offset: -10*time.Second - 1, min: f, max: f, code: rpc.CodeClockOff},
		{id: "a/b", offset: 0, min: f, max: f, code: rpc.CodeBadRequest},
		{id: "left", offset: time.Hour, min: f, max: f, code: ""},
		{id: "removed", offset: time.Hour, min: f, max: f, code: rpc.CodeClockOff},
		{id: "new", offset: 0, min: 1, max: f - 1, code: rpc.CodeVersion},
		{id: "new", offset: 0, min: f + 1, max: f + 1, code: rpc.CodeVersion},
	} {
		err := c.checkCompatible(rpc.JoinRequest{NodeID: tt.id, Formats: rpc.Formats{Min: tt.min, Max: tt.max}}, tt.offset)
		assert.Equal(t, tt.code, rpc.CodeOf(err), "node %q with clock offset %v and formats %d to %d: code of the error %v", tt.id, tt.offset, tt.min, tt.max, err)
	}
}

// Without a leader, a voter signs a certificate only for a known voter that has the current key.
func TestOnlyStrandedVotersGetACertificateWithoutALeader(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	csr, err := n.ring.CSR()
	require.NoError(t, err)
	self := n.returningMember(rpc.JoinRequest{NodeID: n.ID(), CSR: csr})
	require.NotNil(t, self, "a member must be recognized by its key")
	require.Nil(t, newIdle(t, voterNamed("a")).returningMember(rpc.JoinRequest{NodeID: "a", CSR: csr}), "a request with another key must not count as the member's")

	for _, tt := range []struct {
		stranded, voter bool
		generation      int
		want            bool
	}{
		{stranded: true, voter: true, generation: 1, want: true},
		{stranded: false, voter: true, generation: 1},
		{stranded: true, voter: false, generation: 1},
		{stranded: true, voter: true, generation: 0},
	} {
		node := *self
		node.Voter = tt.voter
		answer, ok := n.certifyStranded(rpc.JoinRequest{CSR: csr, Stranded: tt.stranded, KeyGeneration: tt.generation}, &node)
		assert.Equal(t, tt.want, ok, "whether the node gets a certificate: %+v", tt)
		assert.Equal(t, tt.want, answer.OnlyCertificate, "OnlyCertificate: %+v", tt)
	}

	left := listed("left", "left", catalog.NodeLeft)
	left.PublicKey = n.ring.PublicKey()
	c := newIdle(t, left)
	assert.Nil(t, c.returningMember(rpc.JoinRequest{NodeID: "left", CSR: csr}), "a node that left is no member")
	assert.Nil(t, c.returningMember(rpc.JoinRequest{NodeID: "unknown", CSR: csr}), "an unknown node is no member")
}
