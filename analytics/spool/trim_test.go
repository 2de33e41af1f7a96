package spool

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"
)

func TestDeletedMessagesLeaveTheirFile(t *testing.T) {
	s := open(t, Options{})
	value := func(n uint64) []byte { return fmt.Appendf(nil, "<phone %d>", n) }
	appendValues := func(from, to uint64) {
		for n := from; n <= to; n++ {
			if got, err := s.Append(t.Context(), fmt.Sprint(n), value(n)); got != n || err != nil {
				t.Errorf("message %d: sequence %d, %v", n, got, err)
			}
		}
	}
	onDisk := func(n uint64) bool {
		data, _ := os.ReadFile(s.newBlocks().path(1))
		return bytes.Contains(data, value(n))
	}
	maintainAfter := func(age time.Duration) {
		s.opts.Clock = func(now time.Time) (time.Time, error) { return now.Add(age), nil }
		s.aged, s.inspected, s.trimChecked = time.Time{}, time.Time{}, time.Time{}
		if err := errors.Join(s.inspect(t.Context(), s.running.Load()), s.trim(t.Context(), s.running.Load())); err != nil {
			t.Error(err)
		}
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
		if onDisk(read) || !onDisk(read+1) {
			t.Errorf("after seven days, the file doesn't begin with message %d", read+1)
		}

		for _, when := range []string{"afterwards", "after a crash"} {
			stream := mustStream(t, s)
			if state := stream.CachedInfo().State; state.FirstSeq != read+1 || state.Msgs != last-read {
				t.Errorf("%s: %+v", when, state)
			}
			for n := read + 1; n <= last; n++ {
				if msg, err := stream.GetMsg(t.Context(), n); err != nil || !bytes.Equal(msg.Data, value(n)) {
					t.Fatalf("%s: message %d: %v", when, n, err)
				}
			}

			s.Close(t.Context())
			os.WriteFile(s.runningPath(), nil, 0o600)
			s = open(t, Options{Dir: s.opts.Dir})
		}
	}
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
