package spool

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDeletedMessagesLeaveTheirFile(t *testing.T) {
	s := open(t, Options{})
	value := func(n uint64) []byte { return fmt.Appendf(nil, "<phone %d>", n) }
	appendValues := func(from, to uint64) {
		for n := from; n <= to; n++ {
			got, err := s.Append(t.Context(), fmt.Sprint(n), value(n))
			assert.NoError(t, err, "appending message %d", n)
			assert.Equal(t, n, got, "sequence")
		}
	}
	onDisk := func(n uint64) bool {
		data, _ := os.ReadFile(s.newBlocks().path(1))
		return bytes.Contains(data, value(n))
	}
	maintainAfter := func(age time.Duration) {
		s.opts.Clock = func(now time.Time) (time.Time, error) { return now.Add(age), nil }
		s.aged, s.inspected, s.trimChecked = time.Time{}, time.Time{}, time.Time{}
		assert.NoError(t, errors.Join(s.inspect(t.Context(), s.running.Load()), s.trim(t.Context(), s.running.Load())))
	}

	appendValues(1, 5)
	last := uint64(5)
	for _, read := range []uint64{2, 11} {
		s.SetPosition("reader", read)
		maintainAfter(s.opts.MaxAge + time.Hour)
		if !onDisk(read) {
			t.Error("the server was stopped before it was due")
		}

		var appending sync.WaitGroup
		appending.Go(func() { appendValues(last+1, last+30) })
		maintainAfter(7*24*time.Hour - 2*ageInterval)
		appending.Wait()
		last += 30
		assert.False(t, onDisk(read), "after seven days, the deleted message %d is still in the file", read)
		assert.True(t, onDisk(read+1), "after seven days, the unread message %d is missing from the file", read+1)

		for _, when := range []string{"afterwards", "after a crash"} {
			stream := mustStream(t, s)
			state := stream.CachedInfo().State
			assert.Equal(t, read+1, state.FirstSeq, "%s: FirstSeq", when)
			assert.Equal(t, last-read, state.Msgs, "%s: Msgs", when)

			for n := read + 1; n <= last; n++ {
				msg, err := stream.GetMsg(t.Context(), n)
				require.NoError(t, err, "%s: message %d", when, n)
				require.Equal(t, value(n), msg.Data, "%s: message %d", when, n)
			}

			s.Close(t.Context())
			os.WriteFile(s.runningPath(), nil, 0o600)
			s = open(t, Options{Dir: s.opts.Dir})
		}
	}
}

func TestReadersFindTheServerAtItsAddressAfterATrim(t *testing.T) {
	identify := func(*tls.ConnectionState) (string, error) { return "r1", nil }
	s := open(t, Options{Listen: "127.0.0.1:0", TLS: serverTLS(t, new(issue(t, nil))), Identify: identify})
	address := s.Addr()

	for _, outcome := range []error{nil, errors.New("disk full")} {
		err := s.whileStopped(t.Context(), s.running.Load(), func() error { return outcome })
		require.ErrorIs(t, err, outcome)
		require.Equal(t, address, s.Addr(), "address after a trim that returned %v", outcome)
	}

	run := s.running.Load()
	s.Close(t.Context())
	err := s.whileStopped(t.Context(), run, func() error { return errors.New("trimmed") })
	require.NoError(t, err, "a closed spool")
	assert.Empty(t, s.Addr(), "a closed spool: Addr")
}

// recordsOf returns a file with an empty record for each sequence, whose time is its index in seconds.
func recordsOf(sequences ...uint64) (data []byte) {
	for i, sequence := range sequences {
		data = binary.LittleEndian.AppendUint32(data, timedHead)
		data = binary.LittleEndian.AppendUint64(data, sequence)
		data = binary.LittleEndian.AppendUint64(data, uint64(i)*uint64(time.Second))
	}
	return data
}

func TestOnlyAnIntactHeadOfDeletedMessagesIsCut(t *testing.T) {
	const first = 3
	for name, c := range map[string]struct {
		file    []byte
		records int
		oldest  time.Time
	}{
		"two are deleted":            {recordsOf(1, 2, 3), 2, time.Unix(0, 0)},
		"a marker has no age":        {recordsOf(1|markerBits, 2, 3, 4), 2, time.Unix(1, 0)},
		"none is deleted":            {file: recordsOf(3, 4)},
		"only a marker comes before": {file: recordsOf(2|markerBits, 3)},
		"the first is missing":       {file: recordsOf(1, 2)},
		"a later one comes before":   {file: recordsOf(1, 4, 3)},
		"a record is zeroed":         {file: append(make([]byte, timedHead), recordsOf(2, 3)...)},
	} {
		size, oldest := deletedHead(c.file, first)
		assert.Equal(t, c.records*timedHead, size, "%s: bytes to cut, for %d records", name, c.records)
		assert.WithinDuration(t, c.oldest, oldest, 0, "%s: time of the oldest deleted message", name)
	}
}

func TestATrimRemovesTheCopyThatACrashHasLeft(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"1.blk", "2.blk", ".1.blk.4711"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), recordsOf(1, 2), 0o600))
	}

	require.NoError(t, trimFile(filepath.Join(dir, "1.blk"), 2))

	left, _ := os.ReadDir(dir)
	require.Len(t, left, 2, "only the two files of the stream may be left")
	assert.Equal(t, "1.blk", left[0].Name(), "first file")
}

func FuzzDeletedHead(f *testing.F) {
	record := func(sequence byte) []byte { return []byte{0: timedHead, 4: sequence, timedHead - 1: 0} }
	f.Add(append(record(1), record(2)...), uint64(2))
	f.Fuzz(func(t *testing.T, data []byte, first uint64) {
		size, _ := deletedHead(data, first)
		if size > 0 && binary.LittleEndian.Uint64(data[size+4:]) != first {
			t.Errorf("the rest doesn't begin with message %d", first)
		}
	})
}
