package event

import (
	"bytes"
	"errors"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPackBatch(t *testing.T) {
	for _, n := range []int{0, 1, 2, 5, 256} {
		events := make([]*Event, n)
		for i := range events {
			events[i] = typical()
		}
		batch := AppendBatch(nil, events)
		packed := AppendPacked([]byte("before"), batch)
		if !bytes.HasPrefix(packed, []byte("before")) {
			t.Fatalf("%d events: AppendPacked overwrote the prefix: %.20q", n, packed)
		}
		packed = packed[len("before"):]
		if n >= 5 && len(packed) > len(batch)/2 {
			t.Errorf("%d events: packed %d bytes to %d, want less than half", n, len(batch), len(packed))
		}
		got, err := AppendUnpacked([]byte("before"), packed)
		require.NoError(t, err, "%d events", n)
		assert.Equal(t, append([]byte("before"), batch...), got, "%d events: unpacked batch", n)
	}
}

func TestInvalidPackedBatches(t *testing.T) {
	batch := AppendBatch(nil, []*Event{full(t), full(t), full(t)})
	packed := AppendPacked(nil, batch)
	huge := append([]byte{packedVersion}, s2.Encode(nil, make([]byte, MaxBatchBytes+1))...) //nolint:staticcheck // as in encoding.go
	for name, b := range map[string][]byte{"only a version": {packedVersion}, "cut": packed[:len(packed)-1], "larger than MaxBatchBytes": huge} {
		if got, err := AppendUnpacked(nil, b); !errors.Is(err, ErrEncoding) {
			t.Errorf("%s: got %d bytes, %v; want ErrEncoding", name, len(got), err)
		}
	}
}

func FuzzAppendUnpacked(f *testing.F) {
	f.Add(AppendPacked(nil, AppendBatch(nil, []*Event{full(f), typical()})))
	f.Add([]byte{packedVersion, 1, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		batch, err := AppendUnpacked(nil, b)
		if err != nil || len(batch) > 0 && batch[0] == packedVersion {
			return // not a batch
		}

		again, err := AppendUnpacked(nil, AppendPacked(nil, batch))
		require.NoError(t, err)
		require.Equal(t, string(batch), string(again), "batch after a round trip")
	})
}
