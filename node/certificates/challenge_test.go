package certificates

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libdns/libdns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Anyone can send a handshake that looks like an issuer's. If it waited for a leader, it would use up
// a connection that a download needs.
func TestChallengeHandshakeTimesOutWithoutALeader(t *testing.T) {
	tc := newTestCluster(t)
	synctest.Test(t, func(t *testing.T) {
		i := NewIssuer(tc.store, IssuerOptions{Self: "a", Leader: func() string { return "" }})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		begun := time.Now()
		pair, err := i.challenge(ctx, "stranger.example")
		assert.Nil(t, pair, "challenge certificate")
		assert.Error(t, err, "challenge without a leader")

		if waited := time.Since(begun); waited > leaderTimeout {
			t.Errorf("the handshake waited %s, want at most %s", waited, leaderTimeout)
		}
	})
}

func TestDNSHook(t *testing.T) {
	dir := t.TempDir()
	program, log := filepath.Join(dir, "hook"), filepath.Join(dir, "log")
	script := "#!/bin/sh\necho \"$@\" >>" + log + "\n[ \"$3\" != refused ] || { echo no such zone; exit 3; }\n"
	require.NoError(t, os.WriteFile(program, []byte(script), 0o700))
	h := hook{program}
	record := func(value string) []libdns.Record {
		return []libdns.Record{libdns.TXT{Name: "_acme-challenge.docker", Text: value}}
	}
	_, err := h.AppendRecords(t.Context(), "gw.example.org.", record("digest"))
	require.NoError(t, err)
	_, err = h.DeleteRecords(t.Context(), "gw.example.org.", record("digest"))
	require.NoError(t, err)
	got, err := os.ReadFile(log)
	require.NoError(t, err)
	const want = "present _acme-challenge.docker.gw.example.org. digest\ncleanup _acme-challenge.docker.gw.example.org. digest\n"
	assert.Equal(t, want, string(got), "calls of the hook")

	_, err = h.AppendRecords(t.Context(), "gw.example.org.", record("refused"))
	assert.ErrorContains(t, err, "no such zone", "the error must include the hook's output")
}

func TestHangingHookEndsWithTheOrder(t *testing.T) {
	dir := t.TempDir()
	program, started := filepath.Join(dir, "hook"), filepath.Join(dir, "started")
	script := "#!/bin/sh\necho contacting the provider\nsleep 3600 &\necho >" + started + "\nwait\n"
	require.NoError(t, os.WriteFile(program, []byte(script), 0o700))
	ctx, cancel := context.WithCancelCause(t.Context())
	go func() {
		for _, err := os.Stat(started); err != nil; _, err = os.Stat(started) {
			time.Sleep(time.Millisecond)
		}
		cancel(errNotLeader)
	}()
	_, err := hook{program}.AppendRecords(ctx, "gw.example.org.", []libdns.Record{libdns.TXT{Name: "_acme-challenge", Text: "digest"}})
	assert.ErrorIs(t, err, errNotLeader, "the error must say why the order ended")
	assert.ErrorContains(t, err, "contacting the provider", "the error must include the hook's output")
}
