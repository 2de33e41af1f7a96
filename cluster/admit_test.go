package cluster

import (
	"crypto/ed25519"
	"fmt"
	"strings"
	"testing"
	"time"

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
	for name, tt := range map[string]struct {
		id, name, region string
		key              ed25519.PublicKey
		unshared         bool
		want             string // the code of the refusal, or the node to store
	}{
		"new node":                        {"new", "new", "us", nodeKey, false, "new us member voter=false unseated=0"},
		"member":                          {"voter", "voter", "eu", nodeKey, false, "unchanged"},
		"voter with another name":         {"voter", "other", "eu", nodeKey, false, "other eu member voter=true unseated=0"},
		"former voter in another region":  {"demoted", "demoted", "us", nodeKey, false, "demoted us member voter=false unseated=5"},
		"node that left":                  {"left", "left", "eu", nodeKey, false, "left eu member voter=false unseated=0"},
		"name of a node that left":        {"new", "left", "eu", nodeKey, false, "left eu member voter=false unseated=0"},
		"member with another key":         {"voter", "voter", "eu", otherNodeKey, false, rpc.CodeOtherKey},
		"name of a running member":        {"new", "voter", "eu", nodeKey, false, rpc.CodeNameTaken},
		"name of a stopped member":        {"new", "stopped", "eu", nodeKey, false, rpc.CodeNameTaken + ", advised to remove it"},
		"member with the name of another": {"demoted", "voter", "eu", nodeKey, true, rpc.CodeNameTaken},
		"removed node with a successor":   {"removed", "stopped", "eu", nodeKey, true, rpc.CodeRemoved},
		"replaced node":                   {"old", "voter", "eu", nodeKey, false, rpc.CodeNameTaken + ", advised to remove it"},
		"replaced node with events":       {"old", "voter", "us", nodeKey, true, "voter-replaced-old us member voter=false unseated=0"},
		"replaced node with another key":  {"old", "voter", "eu", otherNodeKey, true, rpc.CodeNameTaken + ", advised to remove it"},
		"replaced node that has moved":    {"back", "voter", "us", nodeKey, false, "voter-replaced-back us member voter=false unseated=0"},
		"replaced node that is back":      {"back", "voter", "eu", nodeKey, false, "unchanged"},
	} {
		in := rpc.JoinRequest{NodeID: tt.id, Name: tt.name, Region: tt.region, Unshared: tt.unshared}
		n, refused := decideAdmission(view, in, tt.key, func(id string) bool { return id != "stopped" })
		got := "unchanged"
		if refused != nil {
			got = refused.Code
			if strings.Contains(refused.Message, "tallygate remove") {
				got += ", advised to remove it"
			}
		} else if n != nil {
			got = fmt.Sprintf("%s %s %s voter=%t unseated=%d", n.Name, n.Region, n.State, n.Voter, n.Unseated)
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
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
		if err := c.checkCompatible(rpc.JoinRequest{NodeID: tt.id, Formats: rpc.Formats{Min: tt.min, Max: tt.max}}, tt.offset); rpc.CodeOf(err) != tt.code {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}

// Without a leader, a voter signs a certificate only for a known voter that has the current key.
func TestOnlyStrandedVotersGetACertificateWithoutALeader(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	csr, err := n.ring.CSR()
	require.NoError(t, err)
	self := n.returningMember(rpc.JoinRequest{NodeID: n.ID(), CSR: csr})
	if self == nil || newIdle(t, voterNamed("a")).returningMember(rpc.JoinRequest{NodeID: "a", CSR: csr}) != nil {
		t.Fatal("a member isn't recognized by its key")
	}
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
		if ok != tt.want || ok != answer.OnlyCertificate {
			t.Errorf("%+v: got a certificate: %t", tt, ok)
		}
	}
	left := listed("left", "left", catalog.NodeLeft)
	left.PublicKey = n.ring.PublicKey()
	if c := newIdle(t, left); c.returningMember(rpc.JoinRequest{NodeID: "left", CSR: csr}) != nil || c.returningMember(rpc.JoinRequest{NodeID: "unknown", CSR: csr}) != nil {
		t.Error("a node that is no member counts as one")
	}
}
