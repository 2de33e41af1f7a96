package spool

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// If the server finds an index of its files, it starts without verifying them. When it later loads a file, it trusts each
// message's sequence number before it checks the checksum, and allocates memory for every sequence up to that number
// (indexCacheBuf in nats-server 2.15). So one flipped bit can exhaust the memory, again after every restart. Without the index,
// the server reads all files when it starts, and cuts off the damaged part.

// runningPath is a file that exists while the server runs, and after it has crashed.
func (s *Spool) runningPath() string { return filepath.Join(s.opts.Dir, "running") }

// dropDoubtfulIndex deletes the server's index after a crash, which a damaged sequence may have caused, or if a file that is about
// to be loaded contains an implausible sequence. Always deleting the index would delay every start of a large spool.
func (s *Spool) dropDoubtfulIndex() error {
	files := s.newBlocks()
	_, err := os.Stat(s.runningPath())
	crashed := err == nil

	if crashed || s.unreadFileIsDoubtful(files) {
		if err := os.RemoveAll(filepath.Join(files.dir, "index.db")); err != nil {
			return err
		}
	}
	return os.WriteFile(s.runningPath(), nil, 0o600)
}

// unreadFileIsDoubtful reports whether a file that the server will load is unreadable or contains an implausible sequence. It
// checks the files that a known reader still needs, and the recent files, in which the server looks for the IDs of batches.
func (s *Spool) unreadFileIsDoubtful(files *blocks) bool {
	s.mu.Lock()
	stored, _ := s.slowest()
	s.mu.Unlock()

	numbers, _ := blockNumbers(files.dir) // the server reports a directory that it can't read
	for _, number := range slices.Backward(numbers) {
		data, readErr := os.ReadFile(files.path(number))
		info, statErr := os.Stat(files.path(number))
		first, plausible := scanSequences(data)
		if readErr != nil || statErr != nil || !plausible {
			return true
		}

		earlierAreRead := first > 0 && first <= stored
		if earlierAreRead && time.Since(info.ModTime()) > duplicateWindow {
			break
		}
	}
	return false
}

// A record in a file begins with a 32-bit length and a 64-bit sequence. Both are little-endian, and their highest bits are flags.
const (
	recordHead   = 12
	lengthMask   = 1<<31 - 1
	sequenceMask = 1<<62 - 1
	// maxLeap is more than the number of messages in a file.
	maxLeap = 1 << 20
)

// scanSequences returns the first sequence in a file. plausible is false if a later sequence is more than maxLeap ahead of it.
func scanSequences(data []byte) (first uint64, plausible bool) {
	for len(data) >= recordHead {
		length := int(binary.LittleEndian.Uint32(data) & lengthMask)
		sequence := binary.LittleEndian.Uint64(data[4:]) & sequenceMask
		if length < recordHead || length > len(data) {
			break // the server detects a wrong length itself
		}

		if first == 0 {
			first = sequence
		}
		if sequence > first+maxLeap {
			return first, false
		}
		data = data[length:]
	}
	return first, true
}
