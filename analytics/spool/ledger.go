package spool

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// ledger is a file that records what the embedded server has acknowledged. The server cuts a damaged
// file off at the damage, and then doesn't know that there was more.
//
// The first line contains the last acknowledged sequence and a checksum of the file. It is overwritten after each message, but
// synced only by [Spool.Serve], so that a message doesn't cost a second sync. After a power failure, the line may be a second
// behind. The rest of the file is a [ledgerBody].
type ledger struct {
	file     *os.File
	bodySum  uint32
	unsynced atomic.Bool
}

// ledgerBody describes the stream at the start of the server.
type ledgerBody struct {
	Stream   string            `json:"stream"`
	Metadata map[string]string `json:"metadata"`
}

func (s *Spool) ledgerPath() string { return filepath.Join(s.opts.Dir, "acknowledged") }

// ledgerHead returns the first line, which always has the same length.
func ledgerHead(acknowledged uint64, bodySum uint32) []byte {
	head := fmt.Appendf(nil, "%020d ", acknowledged)
	return fmt.Appendf(head, "%08x\n", crc32.Update(bodySum, crc32.IEEETable, head))
}

// createLedger replaces the ledger at path.
func createLedger(path, stream string, h History, acknowledged uint64) (*ledger, error) {
	body, err := json.Marshal(ledgerBody{stream, h.metadata()})
	if err != nil {
		return nil, err
	}

	l := &ledger{bodySum: crc32.ChecksumIEEE(body)}
	if err := durable.WriteFile(path, append(ledgerHead(acknowledged, l.bodySum), body...)); err != nil {
		return nil, err
	}
	if l.file, err = os.OpenFile(path, os.O_WRONLY, 0); err != nil {
		return nil, err
	}
	return l, nil
}

// readLedger returns what the ledger at path says about a stream. The error wraps [os.ErrNotExist]
// if there is no ledger for this stream.
func readLedger(path, stream string) (h History, acknowledged uint64, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return History{}, 0, err
	}
	return parseLedger(data, stream)
}

func parseLedger(data []byte, stream string) (h History, acknowledged uint64, err error) {
	number, _, _ := bytes.Cut(data, []byte(" "))
	_, text, _ := bytes.Cut(data, []byte("\n"))
	acknowledged, err = strconv.ParseUint(string(number), 10, 64)
	if err != nil || !bytes.HasPrefix(data, ledgerHead(acknowledged, crc32.ChecksumIEEE(text))) {
		return History{}, 0, errors.New("wrong checksum")
	}

	var body ledgerBody
	if err := json.Unmarshal(text, &body); err != nil {
		return History{}, 0, err
	}
	if body.Stream != stream {
		return History{}, 0, os.ErrNotExist
	}
	h, err = ReadHistory(body.Metadata, 0)
	return h, acknowledged, err
}

// record notes the last acknowledged sequence. Like the other methods, it does nothing if l is nil.
func (l *ledger) record(acknowledged uint64) error {
	if l == nil {
		return nil
	}
	_, err := l.file.WriteAt(ledgerHead(acknowledged, l.bodySum), 0)
	l.unsynced.Store(true)
	return err
}

func (l *ledger) sync() error {
	if l == nil || !l.unsynced.Swap(false) {
		return nil
	}
	return l.file.Sync()
}

func (l *ledger) close() error {
	if l == nil {
		return nil
	}
	return errors.Join(l.sync(), l.file.Close())
}
