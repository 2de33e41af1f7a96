// Package loglimit prevents repeated lines, and those that strangers can cause, from filling the log.
package loglimit

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"
)

const (
	// Interval is the period to which the limit of lines applies.
	Interval = time.Minute
	// MaxKinds is how many kinds of lines are distinguished; lines of further kinds are
	// suppressed.
	MaxKinds = 256
)

// Logger limits the lines of each kind. It is safe for concurrent use.
type Logger struct {
	log   *slog.Logger
	limit int

	mu    sync.Mutex // guards kinds
	kinds map[string]*kind
}

type kind struct {
	since         time.Time
	written, held int // numbers of lines that were written and omitted
}

// New returns a Logger that writes at most limit lines of each kind in an [Interval].
func New(log *slog.Logger, limit int) *Logger {
	return &Logger{log: log, limit: limit, kinds: make(map[string]*kind)}
}

// Log writes a line, unless its kind has reached the limit. A written line states how many lines of its kind were omitted before it.
func (l *Logger) Log(level slog.Level, kind, message string, args ...any) {
	if !l.log.Enabled(context.Background(), level) {
		return
	}
	omitted, ok := l.allow(kind)
	if !ok {
		return
	}
	if omitted > 0 {
		args = append(args, "omitted", omitted)
	}
	l.log.Log(context.Background(), level, message, args...) //nolint:sloglint // constant at each call
}

// Warn is Log for warnings.
func (l *Logger) Warn(kind, message string, args ...any) {
	l.Log(slog.LevelWarn, kind, message, args...)
}

func (l *Logger) allow(name string) (omitted int, ok bool) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.kinds[name]
	switch {
	case k == nil:
		if !l.makeRoom(now) {
			return 0, false
		}
		k = &kind{since: now}
		l.kinds[name] = k
	case now.Sub(k.since) >= Interval:
		omitted = k.held
		*k = kind{since: now}
	}
	if k.written == l.limit {
		k.held++
		return 0, false
	}
	k.written++
	return omitted, true
}

// makeRoom reports whether there is room to track another kind of line. If necessary, it first forgets old kinds.
func (l *Logger) makeRoom(now time.Time) bool {
	if len(l.kinds) >= MaxKinds {
		maps.DeleteFunc(l.kinds, func(_ string, k *kind) bool { return now.Sub(k.since) >= Interval })
	}
	return len(l.kinds) < MaxKinds
}
