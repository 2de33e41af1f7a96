package spool

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// A deleted message stays readable on disk for as long as its file contains a newer message. A busy node fills a file within
// hours, but a quiet node may write to the same file for years, and keep values that were erased long ago. The server can
// overwrite a message, but rewrites the whole file each time. So the spool stops the server for a moment, and cuts the deleted
// messages off the beginning of the file. The server does the same, but only once they take up megabytes.

// trimDelay is how much longer than MaxAge a deleted message may stay in its file. It is therefore also the minimum time between
// two stops of the server for trimming.
const trimDelay = 23 * time.Hour

const (
	timedHead = recordHead + 8 // the sequence of a record is followed by its time in nanoseconds
	// markerBits are set in the sequence of a record that isn't a message, but marks a deletion.
	markerBits = ^uint64(sequenceMask)
)

// deletedHead returns the size of the records that precede the message with the given sequence, and the time of the oldest
// message among them. The size is zero if that message isn't in the file, no message precedes it, or the file is damaged.
func deletedHead(data []byte, first uint64) (size int, oldest time.Time) {
	for len(data)-size >= timedHead {
		record := data[size:]
		length := int(binary.LittleEndian.Uint32(record) & lengthMask)
		sequence := binary.LittleEndian.Uint64(record[4:])
		isMessage := sequence&markerBits == 0

		if sequence == first && !oldest.IsZero() {
			return size, oldest
		}
		if length < timedHead || isMessage && sequence >= first {
			break
		}

		if isMessage && oldest.IsZero() {
			oldest = time.Unix(0, int64(binary.LittleEndian.Uint64(record[recordHead:])))
		}
		size += length
	}
	return 0, time.Time{}
}

// trim removes deleted messages from the stream's first file, once the oldest is older than MaxAge plus trimDelay. Later files
// contain no deleted messages.
func (s *Spool) trim(ctx context.Context, run *session) error {
	if run.server == nil || time.Since(s.trimChecked) < ageInterval {
		return nil
	}
	now, err := s.opts.Clock(time.Now())
	if err != nil {
		return nil // the clock may be wrong, which Options.Clock logs itself
	}
	s.trimChecked = time.Now()

	files := s.newBlocks()
	numbers, err := blockNumbers(files.dir)
	if err != nil || len(numbers) == 0 {
		return err
	}
	path := files.path(numbers[0])
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	s.mu.Lock()
	first := s.state.FirstSeq
	s.mu.Unlock()
	size, oldest := deletedHead(data, first)
	if size == 0 || now.Sub(oldest) < s.opts.MaxAge+trimDelay {
		return nil
	}
	return s.whileStopped(ctx, run, func() error { return trimFile(path, first) })
}

// trimFile rewrites a file so that it begins at the message with the given sequence. The server must be stopped.
func trimFile(path string, first uint64) error {
	leftByCrash, _ := filepath.Glob(filepath.Join(filepath.Dir(path), ".*.blk.*"))
	for _, name := range leftByCrash {
		if err := os.Remove(name); err != nil {
			return err
		}
	}

	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	size, _ := deletedHead(data, first)
	return durable.WriteFile(path, data[size:])
}

// whileStopped stops the server, calls f, and starts the server again. Appends wait meanwhile, and readers reconnect.
func (s *Spool) whileStopped(ctx context.Context, run *session, f func() error) error {
	s.pause.Lock()
	defer s.pause.Unlock()
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	if s.closed {
		return nil
	}

	if address, ok := run.server.Addr().(*net.TCPAddr); ok {
		s.port = address.Port
	}
	s.stop()
	err := f()

	// Start the server even if ctx has ended, because a node that shuts down must still append its last events.
	return errors.Join(err, s.start(context.WithoutCancel(ctx)))
}
