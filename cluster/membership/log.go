package membership

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"strings"
)

const linePrefix = "memberlist: "

// Prefixes of log lines of memberlist that we interpret, because its events include neither
// suspicion nor the node that observed a failure. A test fails if another version of memberlist
// changes them.
const (
	lineSuspect      = "Suspect "              // … has failed, no acks received
	lineFailed       = "Marking "              // … as failed, suspect timeout reached (…)
	lineUndecrypted  = "Decrypt packet failed" // UDP
	textUndecrypted  = "no installed keys could decrypt"
	lineOtherLabel   = "discarding " // packet|stream with unacceptable label
	textPlain        = "remote state is not encrypted"
	lineTCPOnly      = "Was able to connect to "
	lineRefutes      = "Refuting a"
	lineIgnoredAlive = "ignoring alive message"
	lineConflict     = "Conflicting address for"
)

// logWriter is the writer that memberlist logs to.
type logWriter struct{ m *Membership }

// Write takes one line of memberlist: [LEVEL] memberlist: text.
func (w logWriter) Write(line []byte) (int, error) {
	level, text := parseLine(line)
	if level > slog.LevelDebug || w.m.opts.Logger.Enabled(context.Background(), level) {
		w.m.logLine(level, text)
	}
	return len(line), nil
}

func parseLine(line []byte) (slog.Level, string) {
	level := slog.LevelInfo
	if rest, ok := bytes.CutPrefix(line, []byte("[")); ok {
		if name, after, ok := bytes.Cut(rest, []byte("] ")); ok {
			line = after
			switch string(name) {
			case "DEBUG":
				level = slog.LevelDebug
			case "WARN":
				level = slog.LevelWarn
			case "ERR", "ERROR":
				level = slog.LevelError
			}
		}
	}

	text := strings.TrimSpace(string(line))
	return level, strings.TrimPrefix(text, linePrefix)
}

func (m *Membership) logLine(level slog.Level, text string) {
	switch {
	case strings.HasPrefix(text, lineSuspect):
		if id, _, ok := strings.Cut(text[len(lineSuspect):], " has failed"); ok {
			m.observed(StateSuspect, id)
			m.logs.Log(slog.LevelInfo, lineSuspect+id, "member is not responding", "peer", id)
		}
	case strings.HasPrefix(text, lineFailed):
		if id, _, ok := strings.Cut(text[len(lineFailed):], " as failed"); ok {
			m.observed(StateDead, id)
			m.logs.Log(slog.LevelWarn, lineFailed+id, "member marked as dead", "peer", id)
		}
	case strings.HasPrefix(text, lineUndecrypted), strings.Contains(text, textUndecrypted), strings.Contains(text, textPlain):
		m.metrics.rejected.WithLabelValues("undecryptable").Inc()
		m.logs.Warn(lineUndecrypted, "cannot decrypt gossip packets; check that all nodes have the same cluster key", "detail", text)
		if m.opts.OnOtherKey != nil {
			m.opts.OnOtherKey()
		}
	case strings.HasPrefix(text, lineOtherLabel):
		m.metrics.rejected.WithLabelValues("other cluster").Inc()
		m.logs.Warn(lineOtherLabel, "received gossip of another cluster; check the --join addresses of its nodes", "detail", text)
	case strings.HasPrefix(text, lineTCPOnly):
		m.logs.Warn(lineTCPOnly, "a member responds over TCP but not over UDP; allow UDP on the gossip port", "detail", text)
	case strings.HasPrefix(text, lineIgnoredAlive), strings.HasPrefix(text, lineConflict):
		m.logs.Log(slog.LevelDebug, text, "memberlist", "detail", text) // already logged by NotifyAlive or NotifyConflict
	case strings.HasPrefix(text, lineRefutes):
		text, _, _ = strings.Cut(text, " meta:") // bytes of no use to a person
		m.logs.Log(slog.LevelInfo, lineRefutes, "other members considered this node dead or moved; announced that it is alive", "detail", text)
	case strings.HasSuffix(text, net.ErrClosed.Error()):
		m.logs.Log(slog.LevelDebug, kindOf(text), "memberlist", "detail", text) // expected while this node is stopping
	case level >= slog.LevelWarn:
		// Usually an unreachable peer or an unreadable packet. The first words identify the
		// kind. The effect is visible in the members' states.
		m.logs.Log(slog.LevelWarn, kindOf(text), "memberlist", "detail", text)
	default:
		m.logs.Log(level, kindOf(text), "memberlist", "detail", text)
	}
}

// kindOf returns the first words of a log line, up to the first variable part.
func kindOf(text string) string {
	if i := strings.IndexAny(text, ":'\"(0123456789"); i >= 0 {
		text = text[:i]
	}
	return text[:min(len(text), 48)]
}
