package node

import (
	"context"
	"fmt"
	"io"
	"log/slog"

	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/lib/trust"
	"github.com/tallygate/tallygate/node/config"
)

// NewLogger returns the process's logger.
func NewLogger(s *config.Settings, w io.Writer) *slog.Logger {
	opts := &slog.HandlerOptions{Level: s.LogLevel, ReplaceAttr: withRemedy}
	if s.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, opts))
	}
	return slog.New(slog.NewTextHandler(w, opts))
}

// withRemedy adds the remedy to errors about an unknown certificate authority, whichever part logs them.
func withRemedy(_ []string, a slog.Attr) slog.Attr {
	var text string
	if a.Value.Kind() == slog.KindString {
		text = a.Value.String()
	} else if err, ok := a.Value.Any().(error); ok {
		text = fmt.Sprint(err) // also works for nil pointers
	}

	explained := trust.Explain(text)
	if explained != text {
		return slog.String(a.Key, explained)
	}
	return a
}

// superviseLog logs failures and restarts of actors.
func superviseLog(logger *slog.Logger) suture.EventHook {
	logger = logger.With("component", "supervisor")
	return func(e suture.Event) {
		attrs := make([]any, 0, 8)
		for k, v := range e.Map() {
			attrs = append(attrs, slog.Any(k, v))
		}

		switch e.Type() {
		case suture.EventTypeServicePanic:
			logger.Error("actor panicked; restarting it", attrs...)
		case suture.EventTypeServiceTerminate:
			logger.Warn("actor ended; restarting it", attrs...)
		case suture.EventTypeBackoff:
			logger.Error("actors fail repeatedly; waiting before the next restart", attrs...)
		case suture.EventTypeResume:
			logger.Info("restarting actors", attrs...)
		case suture.EventTypeStopTimeout:
			logger.Error("actor did not stop in time", attrs...)
		}
	}
}

// peerNames is a log handler that adds the names of nodes to their IDs, because `tallygate members` doesn't
// show IDs.
type peerNames struct {
	slog.Handler
	joined *promise[cluster.Cluster]
	peer   string // ID of the node to which all lines refer; if empty, each line has its own
}

// Handle implements [slog.Handler].
func (h peerNames) Handle(ctx context.Context, r slog.Record) error {
	peer := h.peer
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "peer" {
			peer = a.Value.String()
		}
		return a.Key != "peer"
	})

	c := h.joined.get()
	if c == nil || peer == "" {
		return h.Handler.Handle(ctx, r)
	}

	if n := c.View().NodeByID(peer); n != nil {
		r = r.Clone()
		r.AddAttrs(slog.String("peer_name", n.Name))
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements [slog.Handler].
func (h peerNames) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		if a.Key == "peer" {
			h.peer = a.Value.String()
		}
	}
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

// WithGroup implements [slog.Handler].
func (h peerNames) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}
