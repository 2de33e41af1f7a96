package replication

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestDeltaEncodingRoundTrip(t *testing.T) {
	h := newHistory(t).add(1, 100)
	d := h.delta(2, "a")
	back, err := DecodeDelta(d.Encode())
	require.NoError(t, err)
	assert.Equal(t, d, back, "delta after a round trip")

	head, err := DecodeDelta(d.head().Encode())
	require.NoError(t, err)
	assert.Equal(t, d.head(), head, "head after a round trip")
	assert.NoError(t, head.verify(testCluster, h.view()), "signature of the decoded head")
}

func TestVerifyAcceptsOnlySignaturesOfVoters(t *testing.T) {
	h := newHistory(t, "a", "b")
	h.commit(nodeOp("edge", false))
	h.add(1, 10)
	view := h.views[2]
	require.NoError(t, h.delta(3, "a").verify(testCluster, view))
	changed := func(change func(*Delta)) *Delta {
		d := *h.delta(3, "a")
		change(&d)
		return &d
	}
	for name, c := range map[string]struct {
		delta   *Delta
		cluster string
		want    error
	}{
		"another cluster":           {h.delta(3, "a"), "other", ErrSignature},
		"another version":           {changed(func(d *Delta) { d.Version++ }), testCluster, ErrSignature},
		"another digest":            {changed(func(d *Delta) { d.Digest[0]++ }), testCluster, ErrSignature},
		"another term":              {changed(func(d *Delta) { d.Term++ }), testCluster, ErrSignature},
		"another command":           {changed(func(d *Delta) { d.Command = append(bytes.Clone(d.Command), 0) }), testCluster, ErrSignature},
		"another voter's signature": {changed(func(d *Delta) { d.Leader = "b" }), testCluster, ErrSignature},
		"no signature":              {changed(func(d *Delta) { d.Signature = nil }), testCluster, ErrSignature},
		"signed by a nonvoter":      {h.delta(3, "edge"), testCluster, ErrSigner},
		"signed by an unknown node": {h.delta(3, "mallory"), testCluster, ErrSigner},
	} {
		if err := c.delta.verify(c.cluster, view); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestDeltaFollowsOnlyThePreviousVersion(t *testing.T) {
	h := newHistory(t).add(3, 10)
	for v := range h.views {
		if got := h.delta(3, "a").follows(h.views[v]); got != (v == 2) {
			t.Errorf("follows version %d: %v", v, got)
		}
	}
}

func TestDeltaOverheadIsBounded(t *testing.T) {
	d := Delta{Version: 1<<64 - 1, Term: 1<<64 - 1, Leader: string(make([]byte, catalog.MaxIDBytes)), Command: []byte{1}, Signature: make([]byte, 64)}
	if n := len(d.Encode()); n > maxHeadBytes {
		t.Errorf("the encoding has %d bytes, want at most %d", n, maxHeadBytes)
	}
}

func TestOnlyTheLastRecordOfALogCanBeTorn(t *testing.T) {
	good := appendRecord(nil, newHistory(t).all[0].Encode())
	bad := bytes.Clone(good)
	bad[len(bad)-1]++
	for name, tt := range map[string]struct {
		log  []byte
		torn bool
	}{
		"part of a head":           {good[:recordHead-1], true},
		"wrong checksum":           {bad, true},
		"wrong checksum, and more": {slices.Concat(bad, good), false},
		"zeros, and more":          {slices.Concat(make([]byte, recordHead), good), false},
	} {
		_, _, err := readRecord(tt.log)
		if tt.torn {
			assert.ErrorIs(t, err, errTorn, name)
		} else {
			assert.Error(t, err, name)
			assert.NotErrorIs(t, err, errTorn, name)
		}
	}
}

func TestSnapshotMustMatchItsHead(t *testing.T) {
	view := newHistory(t).view()
	var file bytes.Buffer
	require.NoError(t, WriteSnapshot(&file, view))
	newer := fileHead(snapshotMagic, view)
	newer[len(snapshotMagic)]++
	for name, tt := range map[string]struct {
		head []byte
		want error
	}{
		"head of a log":  {fileHead(logMagic, view), ErrSnapshotDamaged},
		"another digest": {fileHead(snapshotMagic, newHistory(t, "b").view()), ErrSnapshotDamaged},
		"newer format":   {newer, catalog.ErrSnapshotFormat},
	} {
		if _, err := ReadSnapshot(bytes.NewReader(append(tt.head, file.Bytes()[snapshotHead:]...))); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", name, err, tt.want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	h := newHistory(f).add(1, 10)
	f.Add(h.delta(2, "a").Encode())
	f.Add(h.delta(2, "a").head().Encode())
	f.Add([]byte{0x87, 1, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		d, err := DecodeDelta(b)
		if err != nil {
			require.Nil(t, d, "delta returned with the error %v", err)
			require.ErrorIs(t, err, ErrDeltaDamaged)

			return
		}
		if again := d.Encode(); !bytes.Equal(again, b) {
			t.Fatalf("%x decoded and encoded is %x", b, again)
		}
		if d.verify(testCluster, h.view()) == nil && d.Digest != h.all[d.Version-1].Digest {
			t.Fatal("accepted a forged delta")
		}
	})
}

func FuzzReadSnapshot(f *testing.F) {
	h := newHistory(f).add(2, 10)
	var b bytes.Buffer
	require.NoError(f, WriteSnapshot(&b, h.view()))
	f.Add(b.Bytes())
	f.Add(b.Bytes()[:snapshotHead])
	f.Fuzz(func(t *testing.T, in []byte) {
		v, err := ReadSnapshot(bytes.NewReader(in))
		if err == nil && v.Digest() != h.view().Digest() && bytes.HasPrefix(in, b.Bytes()) {
			t.Fatal("got another state without an error")
		}
		if err != nil && !errors.Is(err, ErrSnapshotDamaged) && !errors.Is(err, catalog.ErrSnapshotDamaged) && !errors.Is(err, catalog.ErrSnapshotFormat) {
			t.Fatalf("got %v, want an error about a damaged snapshot or its format", err)
		}
	})
}

func FuzzReadRecords(f *testing.F) {
	h := newHistory(f).add(2, 10)
	var log []byte
	for v := uint64(1); v <= 3; v++ {
		log = appendRecord(log, h.delta(v, "a").Encode())
	}
	f.Add(log)
	f.Add(log[:len(log)-3])
	f.Add(append(bytes.Clone(log), make([]byte, 100)...))
	f.Fuzz(func(t *testing.T, in []byte) {
		for rest := in; len(rest) > 0; {
			d, size, err := readRecord(rest)
			if err != nil {
				return
			}
			if again := appendRecord(nil, d.Encode()); !bytes.Equal(rest[:size], again) {
				t.Fatalf("read %d bytes, but returned a record of %d", size, len(again))
			}
			rest = rest[size:]
		}
	})
}

// Nodes of other releases decode and verify these bytes.
func TestEncodingOfASignedDeltaIsStable(t *testing.T) {
	d := &Delta{Version: 2, Digest: [32]byte{3}, Command: []byte("command")}
	if got := fmt.Sprintf("%x", sha256.Sum256(d.signed(testCluster, "a", 4, signer("a")).Encode())); got != "c81a0e850a48e3123b6bbee773ea3b4d5204271038c9d6c58474a9f8fb1ef018" {
		t.Errorf("the encoding has the hash %s", got)
	}
}

func TestMalformedDeltasAreRefused(t *testing.T) {
	for name, change := range map[string]func(*wire){
		"no version":      func(w *wire) { w.Version = 0 },
		"short digest":    func(w *wire) { w.Digest = w.Digest[1:] },
		"long node ID":    func(w *wire) { w.Leader = strings.Repeat("a", 256) },
		"short signature": func(w *wire) { w.Signature = []byte{1} },
		"short hash":      func(w *wire) { w.Kind = wireHead },
		"no command":      func(w *wire) { w.Body = nil },
		"unknown kind":    func(w *wire) { w.Kind = 3 },
	} {
		w := wire{Kind: wireDelta, Version: 1, Digest: make([]byte, 32), Body: []byte{1}}
		change(&w)
		_, err := DecodeDelta(must(encoding.Marshal(w)))
		assert.ErrorIs(t, err, ErrDeltaDamaged, name)
	}
}
