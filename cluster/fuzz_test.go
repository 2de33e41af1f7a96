package cluster

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// panicCounter is a log handler that counts messages about panics in RPC handlers.
type panicCounter struct {
	slog.Handler
	count *atomic.Int64
}

func (p panicCounter) Enabled(context.Context, slog.Level) bool { return true }

func (p panicCounter) Handle(_ context.Context, r slog.Record) error {
	if strings.Contains(r.Message, "panic") {
		p.count.Add(1)
	}
	return nil
}

func (p panicCounter) WithAttrs([]slog.Attr) slog.Handler { return p }

// FuzzHandlers sends requests of a voter to the RPC handlers of a node. Requests may be refused,
// but must not crash the node or delete its catalog.
func FuzzHandlers(f *testing.F) {
	count := new(atomic.Int64)
	c, err := Open(Options{
		Dir: f.TempDir(), NodeID: catalog.NewID(), Name: "fuzzed", Region: "eu", Version: "test",
		GossipListen: "127.0.0.1:0", ClusterListen: "127.0.0.1:0", Logger: slog.New(panicCounter{slog.DiscardHandler, count}),
	})
	require.NoError(f, err)
	tree := suture.NewSimple("fuzz")
	for _, s := range c.Services() {
		tree.Add(s)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := tree.ServeBackground(ctx)
	f.Cleanup(func() {
		cancel()
		<-done
		assert.NoError(f, c.Close(context.Background()))
	})
	// Without the paths that end the membership or change the key on purpose.
	paths := []string{
		pathPropose, pathAdmit, pathCertificate, pathPromote, pathDemote, pathNextAuthority, pathReport,
		replication.DeltasPath,
	}
	command, err := catalog.EncodeCommand(organization("fuzzed"))
	require.NoError(f, err)
	for i, seed := range []any{
		proposals{Commands: [][]byte{command}},
		admission{Request: rpc.JoinRequest{NodeID: "n", CSR: []byte{1}, Clock: time.Unix(1, 0)}},
		certificateRequest{CSR: []byte{1}},
		voterRequest{Certificate: []byte{1}},
		voterRequest{},
		nextAuthority{Sealed: []byte{1}},
		nil,
		map[string]any{"from": uint64(1) << 63, "after": -1, "limit": 1 << 40},
	} {
		body, err := cbor.Marshal(seed)
		require.NoError(f, err)
		f.Add(uint8(i), body)
	}
	f.Fuzz(func(t *testing.T, path uint8, body []byte) {
		if cbor.Wellformed(body) != nil {
			return // package rpc refuses it before it calls a handler
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var answer cbor.RawMessage
		err := c.client.Call(ctx, rpc.Peer{ID: c.opts.NodeID, Address: c.ClusterAddress()}, paths[int(path)%len(paths)], cbor.RawMessage(body), &answer)
		require.NotErrorIs(t, err, context.DeadlineExceeded, "the handler hangs")
		require.Zero(t, count.Load(), "panics in handlers; the call returned %v", err)

		if c.View().Cluster() == nil {
			t.Fatal("the cluster object is gone")
		}
	})
}
