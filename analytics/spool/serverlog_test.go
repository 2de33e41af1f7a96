package spool

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestServerLogOmitsAddressesAndRepetitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := newServerLog(slog.New(slog.NewTextHandler(&out, nil)))
		logHandshakeError := func(id string) {
			// The same format as client.Errorf of the server.
			l.Errorf("203.0.113.9:4711 - cid:"+id+" - TLS handshake error: %v", errors.New("read tcp 10.1.0.1:7948->203.0.113.9:4711: EOF"))
		}
		for _, id := range []string{"7", "8", "9"} {
			logHandshakeError(id)
		}
		l.Errorf("Address %q can not be resolved properly", "::")
		l.Errorf("JetStream failed: %v", "[2001:db8::9]:99 is gone")

		got := out.String()
		assert.Equal(t, 2, strings.Count(got, "\n"), "lines in the log:\n%s", got)
		assert.NotContains(t, got, "203.0")
		assert.NotContains(t, got, "2001:")
		assert.Contains(t, got, "level=WARN")
		assert.Contains(t, got, "level=ERROR")

		time.Sleep(quietInterval)
		out.Reset()
		logHandshakeError("10")
		assert.Contains(t, out.String(), "omitted=2")
	})
}
