package imports

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// sharedBatches returns the number of batches that [Manager.ShareAll] stores.
func (n *node) sharedBatches(want error) int {
	n.t.Helper()
	before := len(n.batches)
	if err := n.ShareAll(n.t.Context()); !errors.Is(err, want) {
		n.t.Fatalf("got error %v, want %v", err, want)
	}
	return len(n.batches) - before
}

// setSharing decides whether the node shares the states of imports. A test node begins without that.
func (n *node) setSharing(on bool) {
	n.opts.CountImported = nil
	if on {
		n.opts.CountImported = func(context.Context, string) (map[string]int64, error) { return map[string]int64{}, nil }
	}
}

func TestAStateIsSharedUntilTheSpoolTakesIt(t *testing.T) {
	n := newNode(t, Options{})
	n.send(keyed("mine"), body(3), nil, 3)

	full := errors.New("the spool is full")
	n.setSharing(true)
	n.stored = func() error { return full }
	n.sharedBatches(full)

	n.stored = nil
	assert.Equal(t, 1, n.sharedBatches(nil), "batches stored once the spool has room")
	assert.Zero(t, n.sharedBatches(nil), "batches stored in the round after that")
}

func TestAnImportThatContinuesWhileItsStateIsSharedIsSharedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, Options{})
		n.send(keyed("mine"), body(3), ErrBody, 3)

		time.Sleep(time.Minute)
		n.setSharing(true)
		n.stored = func() error {
			n.setSharing(false)
			n.stored = nil
			_, err := n.Run(t.Context(), keyed("mine"), lines(body(5)), n.decoder)
			return err
		}
		n.sharedBatches(nil)

		n.setSharing(true)
		if got := n.sharedBatches(nil); got != 1 {
			t.Errorf("the next round stored %d batches, want the final state", got)
		}
	})
}
