package spool

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// A damaged ledger must not make up a loss.
func TestEveryWrongBitOfTheLedgerIsNoticed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ledger")
	want := History{Segments: []status.Segment{{Incarnation: uuid.NewString(), First: 3}}, Deleted: 2, Cuts: []Cut{{uuid.NewString(), 3, 9, 3}}}
	l, err := createLedger(path, "stream", want, 2)
	require.NoError(t, err)
	require.NoError(t, errors.Join(l.record(12345), l.close()))

	got, acknowledged, err := readLedger(path, "stream")
	require.NoError(t, err)
	require.EqualValues(t, 12345, acknowledged, "acknowledged sequence")
	require.Equal(t, want, got, "history in the intact ledger")

	if _, _, err := readLedger(path, "of another node"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("ledger of another stream: %v", err)
	}

	data, err := os.ReadFile(path)
	require.NoError(t, err)
	for i := range data {
		data[i] ^= 1 << (i % 8)
		if _, _, err := parseLedger(data, "stream"); err == nil {
			t.Errorf("a wrong bit in byte %d wasn't noticed", i)
		}
		data[i] ^= 1 << (i % 8)
	}
}

func FuzzLedger(f *testing.F) {
	f.Add(ledgerHead(7, 0))
	f.Fuzz(func(t *testing.T, data []byte) {
		if h, _, err := parseLedger(data, "stream"); err == nil && len(h.Segments) == 0 {
			t.Error("accepted a ledger without segments")
		}
	})
}

func TestSpoolWorksWithoutItsLedger(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "acknowledged"), 0o700))
	mustPublish(t, open(t, Options{Dir: dir}), "a")
}

func TestCutsAreKeptUntilTheMessageAfterThemIsDeleted(t *testing.T) {
	h := History{Segments: []status.Segment{{Incarnation: "a", First: 1}, {Incarnation: "b", First: 10}}, Deleted: 2}
	h.Cuts = h.cutsAfter(6, 15)
	want := []Cut{{"a", 7, 10, 7}, {"b", 10, 16, 7}}
	if got := h.begin(jetstream.StreamState{FirstSeq: 3, LastSeq: 6}, "c").Cuts; !reflect.DeepEqual(got, want) {
		t.Errorf("cuts %v, want %v", got, want)
	}

	h.Deleted = 7
	if got := h.begin(jetstream.StreamState{FirstSeq: 8, LastSeq: 9}, "c").Cuts; got != nil {
		t.Errorf("cuts %v, want none", got)
	}
}

// If the running server cuts its last file off, it uses sequences again that readers may have passed.
func TestStreamThatGoesBackGetsANewIncarnation(t *testing.T) {
	for name, publishFirst := range map[string]bool{"found by a check": false, "found by a message": true} {
		t.Run(name, func(t *testing.T) {
			s := open(t, Options{})
			mustPublish(t, s, "a")
			before := s.Status().Incarnation
			s.acknowledge(s.running.Load(), 5)
			if publishFirst {
				if _, err := publish(t, s, "b", 100); !errors.Is(err, errCut) {
					t.Errorf("error of publishing to a stream that went back: got %v, want %v", err, errCut)
				}
			}

			serve(t, s)
			testwait.Until(t, "restarted", func() bool { return s.Writable() == nil && s.Status().Incarnation != before })
			sequence := mustPublish(t, s, "b")
			msg, err := mustStream(t, s).GetMsg(t.Context(), sequence)
			require.NoError(t, err, "message %d", sequence)
			assert.NotEqual(t, before, IncarnationOf(msg.Header), "message %d is not in the new incarnation", sequence)

			h, err := ReadHistory(mustStream(t, s).CachedInfo().Config.Metadata, 1)
			require.NoError(t, err)
			require.Len(t, h.Cuts, 1, "Cuts")
			assert.Equal(t, before, h.Cuts[0].Incarnation, "incarnation of the cut")
			assert.EqualValues(t, 6, h.Cuts[0].To, "end of the cut")
		})
	}
}
