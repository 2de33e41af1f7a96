package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"github.com/hashicorp/raft"
	raftwal "github.com/hashicorp/raft-wal"

	"github.com/tallygate/tallygate/cluster/lib/conversion"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// migrateBytes is how much of the old log is copied in one transaction.
const migrateBytes = 1 << 20

// migrateLog copies the log that 0.1.0 wrote to raft/log with raft-wal into the state file. After a crash, the
// migration runs again, because the old log is renamed only when the copy is complete.
func (f *files) migrateLog(logger *slog.Logger) error {
	old := filepath.Join(f.root, "log")
	copied := old + ".migrated"
	if _, err := os.Stat(old); errors.Is(err, fs.ErrNotExist) {
		return os.RemoveAll(copied)
	}

	conversion.Announce(logger, "raft log", old, f.path)

	log, err := raftwal.Open(old, raftwal.WithLogger(NewLogger(logger)))
	errno, ok := errors.AsType[syscall.Errno](err)
	diskFails := ok && errno != syscall.ENOENT
	if diskFails {
		return fmt.Errorf("migrate the raft log: %w", err)
	}
	if err != nil {
		return damagedError(old, err)
	}
	if err := errors.Join(f.copyLog(old, log), log.Close()); err != nil {
		return err
	}

	if err := errors.Join(os.RemoveAll(copied), os.Rename(old, copied), durable.SyncDir(f.root)); err != nil {
		return fmt.Errorf("migrate the raft log: %w", err)
	}
	logger.Info("raft log migrated to the state file")
	return errors.Join(os.RemoveAll(copied), os.RemoveAll(filepath.Join(f.root, "applied")))
}

func (f *files) copyLog(old string, log *raftwal.WAL) error {
	first, _ := log.FirstIndex() // fails only when closed
	last, _ := log.LastIndex()

	// raft-wal silently drops a damaged end of the log, so the file "bounds" has the indexes of
	// the first and the last acknowledged entry.
	bounds, err := os.ReadFile(filepath.Join(old, "bounds"))
	if err == nil && len(bounds) >= 16 {
		expectedFirst := binary.BigEndian.Uint64(bounds)
		expectedLast := binary.BigEndian.Uint64(bounds[8:])
		if last < expectedLast && expectedFirst <= expectedLast {
			return damagedError(old, fmt.Sprintf("it ends at entry %d, but should end at %d", last, expectedLast))
		}
	} else if last > 0 {
		return damagedError(old, "the file bounds is missing or incomplete")
	}

	done, err := f.store.LastIndex() // of a copy that was interrupted
	if err != nil || done > 0 {
		err = errors.Join(err, f.store.DeleteRange(0, done))
		if err != nil {
			return err
		}
	}

	var batch []*raft.Log
	size := 0
	for i := first; i <= last && i > 0; i++ {
		entry := new(raft.Log)
		if err := log.GetLog(i, entry); err != nil {
			return damagedError(old, err)
		}
		if !removeChecksum(entry) {
			return damagedError(old, fmt.Sprintf("entry %d has a wrong checksum", i))
		}

		batch = append(batch, entry)
		size += len(entry.Data)
		if size >= migrateBytes || i == last {
			if err := f.store.StoreLogs(batch); err != nil {
				return fmt.Errorf("migrate the raft log: %w", err)
			}
			batch, size = nil, 0
		}
	}
	return nil
}

// removeChecksum removes the CRC-32C at the end of the entry's extensions, and reports whether it
// is correct.
func removeChecksum(l *raft.Log) bool {
	n := len(l.Extensions) - crc32.Size
	if n < 0 {
		return false
	}
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, l.Index), l.Term)
	b = append(append(append(b, byte(l.Type)), l.Data...), l.Extensions[:n]...)
	expected := binary.BigEndian.Uint32(l.Extensions[n:])
	l.Extensions = l.Extensions[:n:n]
	return expected == crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))
}
