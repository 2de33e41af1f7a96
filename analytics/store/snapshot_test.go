package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/routing/event"
)

// someMessages returns messages of two streams with pulls and unique ids.
func someMessages(dice *rand.Rand, n int) []Message {
	base := time.Now().Add(-30 * time.Minute)
	sequences := map[string]uint64{}
	var list []Message
	for i := range n {
		node := fmt.Sprintf("n%d", 1+dice.IntN(2))
		sequences[node]++
		m := Message{Node: node, Incarnation: [16]byte{node[1]}, Sequence: sequences[node]}
		for j := range 1 + dice.IntN(3) {
			e := &event.Event{
				ID: event.NewID(base.Add(time.Duration(i) * time.Second)), Time: base.Add(time.Duration(dice.IntN(1200)) * time.Second),
				Type: event.ManifestFetch, Owner: "acme", PackageID: "p1", SourceID: [16]byte{byte(1 + dice.IntN(4))}, Countable: true,
				Path: fmt.Sprint(i, ".", j), Variables: []event.Variable{{Name: "a", Value: fmt.Sprint(i)}},
			}
			if dice.IntN(4) == 0 {
				e.Type, e.UniqueID = event.Custom, fmt.Sprint(dice.IntN(20))
			}
			m.Events = append(m.Events, e)
		}
		list = append(list, m)
	}
	return list
}

func mustHash(t *testing.T, s *Store) string {
	t.Helper()
	h, err := s.Hash(t.Context())
	require.NoError(t, err)
	return h
}

func TestRestoredStoresContinueFromTheSnapshot(t *testing.T) {
	messages := someMessages(rand.New(rand.NewPCG(1, 2)), 400)
	from, to := open(t, Options{}), open(t, Options{})
	mustWrite(t, from, messages[:300]...)
	mustWrite(t, to, messages[:10]...) // Restore replaces it
	path, contents, err := from.Snapshot(t.Context())
	require.NoError(t, err)
	mustWrite(t, from, messages[300:]...) // not in the copy
	file, err := os.Open(path)
	require.NoError(t, err)
	defer file.Close()
	received, err := to.Receive(file)
	require.NoError(t, err)
	positions, err := to.Verify(t.Context(), received, contents)
	require.NoError(t, err)
	require.Len(t, positions, 2, "positions of streams in the copy")
	require.EqualValues(t, 300, positions[0].Sequence+positions[1].Sequence, "messages in the copy, by the positions %v", positions)

	refused := errors.New("not now")
	assert.ErrorIs(t, to.Restore(t.Context(), received, func() error { return refused }), refused, "a restore that the caller refuses")
	require.NoError(t, to.Restore(t.Context(), received, func() error { return nil }))
	if _, err := os.Stat(to.IncomingDir()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the directory for copies is left: %v", err)
	}
	if got := mustHash(t, to); got != contents.Hash {
		t.Errorf("hash %s, want %s", got, contents.Hash)
	}
	mustWrite(t, to, messages...) // the first 300 are already stored
	if got, want := mustHash(t, to), mustHash(t, from); got != want {
		t.Errorf("hash %s, want %s", got, want)
	}
	if got, want := mustHash(t, restart(t, to)), mustHash(t, from); got != want {
		t.Errorf("after a restart: hash %s, want %s", got, want)
	}
}

// replaceBy replaces the database by a copy of another one.
func replaceBy(t *testing.T, s, other *Store) {
	t.Helper()
	path, contents, err := other.Snapshot(t.Context())
	require.NoError(t, err)
	file, err := os.Open(path)
	require.NoError(t, err)
	defer file.Close()
	received, err := s.Receive(file)
	if err == nil {
		_, err = s.Verify(t.Context(), received, contents)
	}
	if err == nil {
		err = s.Restore(t.Context(), received, func() error { return nil })
	}
	require.NoError(t, err)
}

// The copy may have more events of a day than the earlier database, and older totals.
func TestDaysOfACopyHaveChanged(t *testing.T) {
	other := open(t, Options{})
	at := time.Now().Add(-5 * 24 * time.Hour)
	mustWrite(t, other, message(1, pullOf("img", 1, at)))
	repeat(t, other.Roll, time.Now())
	mustExec(t, other, `UPDATE rolled_days SET built = built - INTERVAL 1 DAY`)
	s, before := open(t, Options{}), time.Now().Truncate(time.Microsecond)
	replaceBy(t, s, other)
	days, err := s.RecentDays(t.Context())
	require.NoError(t, err)
	require.Len(t, days, 1, "recent days")
	assert.False(t, days[0].Changed.Before(before), "the day changed at %v, before the copy was installed at %v", days[0].Changed, before)
}

// Background work holds a connection and needs the writer's lock. Restore holds the lock and waits
// for connections.
func TestRestoreInterruptsBackgroundWork(t *testing.T) {
	later := time.Now().Add(48 * time.Hour)
	from := open(t, Options{})
	mustWrite(t, from, message(1, pullOf("img", 1, time.Now())))
	for step, work := range map[string]func(context.Context, *Store) (bool, error){
		"rolling":            func(ctx context.Context, s *Store) (bool, error) { return s.Roll(ctx, later) },
		"rolling month":      func(ctx context.Context, s *Store) (bool, error) { return s.RollMonth(ctx, later) },
		"month file written": func(ctx context.Context, s *Store) (bool, error) { return s.MoveMonth(ctx, later) },
	} {
		t.Run(step, func(t *testing.T) {
			path, contents, err := from.Snapshot(t.Context())
			require.NoError(t, err)
			reached, restoring := make(chan struct{}), make(chan struct{})
			to := open(t, Options{Fault: once(step, func() error { close(reached); <-restoring; return nil })})
			mustWrite(t, to, message(1, pullOf("img", 2, time.Now().AddDate(0, -8, 0))))
			if step == "rolling month" {
				repeat(t, to.Roll, later)
			}
			ended := make(chan error, 1)
			go func() {
				_, err := work(t.Context(), to)
				ended <- err
			}()
			<-reached
			assert.NoError(t, to.Restore(t.Context(), path, func() error { close(restoring); return nil }))
			if err := <-ended; err != nil {
				t.Errorf("interrupted work: %v", err)
			}
			if got := mustHash(t, to); got != contents.Hash {
				t.Errorf("hash %s, want %s", got, contents.Hash)
			}
		})
	}
}

func TestDamagedSnapshotsAreRejected(t *testing.T) {
	messages := someMessages(rand.New(rand.NewPCG(3, 4)), 100)
	from, to := open(t, Options{}), open(t, Options{})
	mustWrite(t, from, messages...)
	path, contents, err := from.Snapshot(t.Context())
	require.NoError(t, err)
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	for name, c := range map[string]struct {
		data []byte
		want status.Contents
	}{
		"truncated":       {whole[:len(whole)/2], contents},
		"empty":           {nil, contents},
		"other data":      {bytes.Repeat([]byte("x"), len(whole)), contents},
		"other row count": {whole, status.Contents{Rows: contents.Rows + 1, Hash: contents.Hash}},
		"other hash":      {whole, status.Contents{Rows: contents.Rows, Hash: "0-0-0"}},
	} {
		received, err := to.Receive(bytes.NewReader(c.data))
		require.NoError(t, err)
		_, err = to.Verify(t.Context(), received, c.want)
		assert.ErrorIs(t, err, ErrSnapshot, name)
	}

	_, err = to.Receive(io.MultiReader(bytes.NewReader(whole), iotest.ErrReader(fail())))
	assert.Error(t, err, "an interrupted copy")
	assert.Zero(t, dirSize(to.IncomingDir()), "bytes left of an interrupted copy")
}

func TestHashDependsOnRowsButNotOnTheirOrder(t *testing.T) {
	dice := rand.New(rand.NewPCG(5, 6))
	messages := someMessages(dice, 150)
	a, b := open(t, Options{}), open(t, Options{})
	mustWrite(t, a, messages...)
	// Write the streams one after the other. Each stays in order.
	for _, node := range []string{"n2", "n1"} {
		var own []Message
		for _, m := range messages {
			if m.Node == node {
				own = append(own, m)
			}
		}
		for len(own) > 0 {
			n := min(1+dice.IntN(50), len(own))
			mustWrite(t, b, own[:n]...)
			own = own[n:]
		}
	}
	before := mustHash(t, a)
	if got := mustHash(t, b); got != before {
		t.Errorf("hash %s after writing in another order, want %s", got, before)
	}
	mustWrite(t, a, Message{Node: "n3", Incarnation: [16]byte{3}, Sequence: 1, Events: []*event.Event{{Path: "one more", Time: time.Now()}}})
	if mustHash(t, a) == before {
		t.Error("another row doesn't change the hash")
	}
	if mustExec(t, b, `UPDATE events_raw SET counted = NOT counted WHERE path = '0.0'`); mustHash(t, b) == before {
		t.Error("another value doesn't change the hash")
	}
}
