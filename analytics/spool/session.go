package spool

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// session is one run of the embedded server, or one connection to external servers.
type session struct {
	server      *server.Server // nil for external servers
	log         *serverLog     // the embedded server's log
	servers     string         // the URL of the external servers
	conn        *nats.Conn
	js          jetstream.JetStream
	incarnation string

	ledger *ledger // nil for external servers, or if it can't be written
	blocks *blocks // nil unless the embedded server syncs each message

	timeouts atomic.Int32          // publishes in a row that got no response
	failed   atomic.Pointer[error] // why the session must end, or nil

	acknowledging sync.Mutex // guards the fields below, and writes to the ledger
	stopped       bool
	ledgerFails   bool // the last write failed
}

// Damage that the embedded server can't recover from while it runs.
var (
	errCut         = errors.New("it has lost its last messages")
	errFileMissing = errors.New("one of its files is missing")
)

// fail marks the session for a restart. It returns the cause, wrapped in [ErrBroken].
func (run *session) fail(cause error) error {
	err := fmt.Errorf("%w: %w", ErrBroken, cause)
	run.failed.Store(&err)
	return err
}

// failure returns why the session must end, or nil. It doesn't wait for the disk.
func (run *session) failure() error {
	if err := run.failed.Load(); err != nil {
		return *err
	}

	switch {
	case run.server == nil:
	case !run.server.JetStreamEnabled():
		return run.fail(errors.New("JetStream has stopped"))
	case run.log.lacksFile.Load():
		return run.fail(errFileMissing)
	}
	return nil
}

// writeError returns the error of a write or sync that has failed in the embedded server. After such a failure, the server
// responds to no publish until it is restarted, even if the disk works again.
func (run *session) writeError(stream string) error {
	if run.server == nil {
		return nil
	}

	health := run.server.Healthz(&server.HealthzOptions{Account: server.DEFAULT_GLOBAL_ACCOUNT, Stream: stream})
	if health.Error != "" {
		return errors.New(health.Error)
	}
	return nil
}

// waitsForDisk reports whether an error only means that the embedded server is busy. It answers no
// request about the stream during a sync.
func (run *session) waitsForDisk(err error) bool {
	return run.server != nil && errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, ErrBroken)
}

// stop ends the session. It returns an error only if closing the ledger fails.
func (run *session) stop() error {
	if run.conn != nil {
		run.conn.Close()
	}
	if run.server != nil {
		run.server.Shutdown()
		run.server.WaitForShutdown()
	}

	run.acknowledging.Lock()
	defer run.acknowledging.Unlock()
	run.stopped = true
	return run.ledger.close()
}
