package replication

import (
	"cmp"
	"sync"
)

// The default limits of a [Log]: a node that is further behind needs a snapshot.
const (
	DefaultLogCount = 8192
	DefaultLogBytes = 32 << 20
)

// Log contains the latest deltas without a gap, for peers that miss some. It is safe for
// concurrent use.
type Log struct {
	maxCount int
	maxBytes int

	mu     sync.Mutex // guards the fields below
	deltas []*Delta   // of consecutive versions
	bytes  int
}

// NewLog returns an empty log. Zero means the default.
func NewLog(maxCount, maxBytes int) *Log {
	return &Log{maxCount: cmp.Or(maxCount, DefaultLogCount), maxBytes: cmp.Or(maxBytes, DefaultLogBytes)}
}

// add appends a delta. If versions are missing before it, the log starts again with it.
func (l *Log) add(d *Delta) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.deltas); n > 0 && d.Version != l.deltas[n-1].Version+1 {
		l.deltas, l.bytes = nil, 0
	}
	l.deltas = append(l.deltas, d)
	l.bytes += d.size()
	for len(l.deltas) > 1 && (len(l.deltas) > l.maxCount || l.bytes > l.maxBytes) {
		l.bytes -= l.deltas[0].size()
		l.deltas[0] = nil
		l.deltas = l.deltas[1:]
	}
}

// sign replaces a delta by the same one with a signature.
func (l *Log) sign(signed *Delta) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.deltas) == 0 || signed.Version < l.deltas[0].Version {
		return
	}
	i := signed.Version - l.deltas[0].Version
	if i < uint64(len(l.deltas)) && l.deltas[i].Digest == signed.Digest {
		l.deltas[i] = signed
	}
}

// reset removes all deltas.
func (l *Log) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deltas, l.bytes = nil, 0
}

// Range returns the oldest and the newest version, or zeros if the log is empty.
func (l *Log) Range() (first, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.deltas) == 0 {
		return 0, 0
	}
	return l.deltas[0].Version, l.deltas[len(l.deltas)-1].Version
}

// from returns the deltas from a version on, or none if the log doesn't contain that version.
func (l *Log) from(version uint64) []*Delta {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.deltas) == 0 || version < l.deltas[0].Version || version > l.deltas[len(l.deltas)-1].Version {
		return nil
	}
	return append([]*Delta(nil), l.deltas[version-l.deltas[0].Version:]...)
}
