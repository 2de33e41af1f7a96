package spool

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// quietInterval is the minimum time between log entries of the same kind. Otherwise, port scans
// could fill the disk.
const quietInterval = time.Minute

// maxQuietKinds limits the number of kinds of log entries to remember.
const maxQuietKinds = 256

// serverLog forwards the server's log without client addresses. It logs notices only at debug level, because they don't help
// operators.
type serverLog struct {
	log    *slog.Logger
	gaveUp atomic.Pointer[error] // why the server has not started; reported by the caller
	runs   atomic.Bool           // the server has started
	// lacksFile is set once a file of messages has disappeared, which the server reports only in its log. Readers are stuck at
	// that file until the server is restarted.
	lacksFile atomic.Bool

	mu   sync.Mutex // guards the map below
	said map[string]*lineLimit
}

// lineLimit is the state of one kind of log entry.
type lineLimit struct {
	next    time.Time // earliest time for the next entry of this kind
	omitted int
}

func newServerLog(log *slog.Logger) *serverLog {
	return &serverLog{log: log, said: make(map[string]*lineLimit)}
}

func (l *serverLog) Noticef(format string, v ...any) { l.print(slog.LevelDebug, format, v) }
func (l *serverLog) Debugf(format string, v ...any)  { l.print(slog.LevelDebug, format, v) }
func (l *serverLog) Tracef(format string, v ...any)  { l.print(slog.LevelDebug, format, v) }
func (l *serverLog) Warnf(format string, v ...any)   { l.print(slog.LevelWarn, format, v) }

func (l *serverLog) Errorf(format string, v ...any) {
	if strings.HasSuffix(fmt.Sprintf(format, v...), "message block data missing") {
		l.lacksFile.Store(true)
	}
	l.print(slog.LevelError, format, v)
}

// Fatalf doesn't end the process, because a node without a spool still serves downloads.
func (l *serverLog) Fatalf(format string, v ...any) {
	if l.runs.Load() {
		l.print(slog.LevelError, format, v)
		return
	}
	why := errors.New(address.ReplaceAllString(fmt.Sprintf(format, v...), "(address)"))
	l.gaveUp.CompareAndSwap(nil, &why)
}

var (
	// aboutClient matches the beginning of an entry about one connection: its address and number,
	// and the client's name.
	aboutClient = regexp.MustCompile(`^\S+ - [a-z]id:\d+( - "[^"]*")? - `)
	address     = regexp.MustCompile(`\b\d{1,3}(\.\d{1,3}){3}(:\d+)?\b|\[[0-9a-fA-F:.%]+\](:\d+)?`)
)

func (l *serverLog) print(level slog.Level, format string, v []any) {
	switch {
	case strings.HasPrefix(format, "Clients that are not using"), // TLS comes first, which is intended
		strings.HasPrefix(format, "Address %q can not be resolved"): // the machine has no network
		level = slog.LevelDebug
	}
	client := aboutClient.FindStringIndex(format)
	if client != nil {
		format = format[client[1]:]
		level = min(level, slog.LevelWarn) // client errors don't affect the server
	}
	ctx := context.Background()
	if !l.log.Enabled(ctx, level) {
		return
	}
	omitted := 0
	if level > slog.LevelDebug {
		var due bool
		if omitted, due = l.due(format, time.Now()); !due {
			return
		}
	}
	attrs := []slog.Attr{slog.String("detail", address.ReplaceAllString(fmt.Sprintf(format, v...), "(address)"))}
	if omitted > 0 {
		attrs = append(attrs, slog.Int("omitted", omitted))
	}
	l.log.LogAttrs(ctx, level, "nats server", attrs...)
}

// due reports whether an entry with this format may be written now, and how many were omitted since
// the last one.
func (l *serverLog) due(kind string, now time.Time) (omitted int, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.said[kind]
	if s == nil {
		if len(l.said) >= maxQuietKinds {
			clear(l.said)
		}
		s = new(lineLimit)
		l.said[kind] = s
	}
	if now.Before(s.next) {
		s.omitted++
		return 0, false
	}
	omitted = s.omitted
	*s = lineLimit{next: now.Add(quietInterval)}
	return omitted, true
}
