// Package spool keeps a node's events on its disk until every analytics node has stored them.
// It uses one JetStream stream in an embedded NATS server on each node. The servers don't form
// a JetStream cluster, because events would be lost when a region failure breaks its quorum.
// Operators can use their own JetStream cluster ([Options.URL]); then its quorum determines
// whether events can be recorded.
//
// A stream is read by (node, incarnation, sequence). JetStream only provides the sequence,
// which restarts or repeats if the disk or the end of a file was lost. So each start of the
// server creates a new incarnation at the next sequence, whether or not anything was lost. That
// takes one entry in the stream's metadata, and ensures that a new event never has the position
// of an old one. See [status.Segment]. [History] tells readers which messages were lost.
package spool

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/metric"
)

// The reasons why a spool can't be written to.
var (
	// ErrFull is returned if the stream has reached MaxBytes, or the disk has less than MinFree
	// left. Writing resumes when readers have stored events or the disk has space.
	ErrFull = errors.New("the spool is full")
	// ErrBroken is returned if the server isn't running or doesn't respond. [Spool.Serve] restarts it, or waits for its disk.
	ErrBroken = errors.New("the spool is not working")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("the spool is closed")
)

// Options of a [Spool]. Zero values take the defaults.
type Options struct {
	Dir  string // used only by this spool; created if missing
	Node string // id of the node: letters, digits, '-' and '_'

	// MaxBytes limits the size of the stream; default 8 GiB. See retention.go for what is deleted
	// near the limit, and when writes are rejected.
	MaxBytes int64
	// MaxAge is how long the spool keeps events that every known reader has stored; default six days, at least 72 h. Other events
	// are kept longer. Deleted events are removed from the files within another day (trim.go).
	MaxAge time.Duration
	// Clock returns the time from which the age of events is measured, or an error while the clock may be wrong. The default
	// trusts the system clock.
	Clock func(now time.Time) (time.Time, error)
	// MinFree is the disk space that the stream leaves free, so that the catalog's files can still grow; default 256 MiB. To keep
	// it free, messages that readers have stored are removed, and then writes are rejected.
	MinFree int64
	Sync    Sync

	// Listen is the address at which readers on other nodes reach the server, such as "10.0.0.1:7948"; port 0 selects a free one.
	// If empty, the server can only be reached in this process. Otherwise TLS is required and must request client certificates,
	// because a client can read all events, although it can write only its own position.
	Listen string
	TLS    *tls.Config
	// Identify returns the ID of the connected node from its certificate. If it returns an error,
	// the connection is rejected. Required with Listen.
	Identify func(*tls.ConnectionState) (node string, err error)

	// URL lists the addresses of external JetStream servers to use instead of the embedded one, separated by commas. Credentials
	// is the path of a file with a user's JWT and key, if the servers require one. Replicas is the number of servers that store
	// the stream; default 1. MinFree, Sync and Listen are then ignored.
	URL         string
	Credentials string
	Replicas    int
	// Certificate and Key are the paths of a client certificate for these servers; empty: none.
	Certificate, Key string

	Logger     *slog.Logger          // nil: discarded
	Registerer prometheus.Registerer // nil: no metrics

	// Fault is called at named steps of Serve, for tests that make them panic or stall. It may be
	// nil.
	Fault func(step string)
}

// Timeouts. Publishing to a working spool takes as long as one sync.
const (
	minAge        = 72 * time.Hour
	checkInterval = time.Second
	infoTimeout   = 2 * time.Second
	dialTimeout   = 5 * time.Second
	startTimeout  = time.Minute // recovery reads about 2 GB a second
	// Within this time, a repeated publish is recognized by its ID. After that, Append checks
	// the end of the stream, so the window can be shorter than an outage.
	duplicateWindow = 2 * time.Minute
	maxPayload      = 2 << 20
	// The number of bytes that may be written between two checks of the disk. On a full disk, the
	// server stops responding.
	roomInterval = 1 << 20
)

// Spool is a node's stream. It is safe for concurrent use. However, repeated batches are only
// recognized if there is one caller that appends one batch after the other.
type Spool struct {
	opts    Options
	log     *slog.Logger
	metrics *metrics
	lock    *os.File
	stream  string
	subject string

	running atomic.Pointer[session] // nil while the server doesn't run
	fault   atomic.Pointer[error]   // why writes are rejected, or nil
	last    atomic.Uint64           // last sequence that we know of
	opened  atomic.Bool             // the stream was opened at least once
	written atomic.Int64            // bytes since the disk was checked
	check   chan struct{}           // capacity 1; check the health now

	// pause is held while the server is stopped on purpose, so that its users wait instead of failing. It is locked before the
	// lifecycle mutex.
	pause sync.RWMutex

	lifecycle sync.Mutex // guards starting and stopping the server
	closed    bool
	failures  int // starts in a row that failed
	port      int // the server's port before a deliberate stop; reused, because other nodes know it

	// Used by Serve alone:
	aged        time.Time // when messages were last removed by age
	trimChecked time.Time // when the first file was last checked for deleted messages
	inspected   time.Time // when the stream was last inspected, or zero if that found a problem

	mu        sync.Mutex // guards the fields below
	readers   map[string]*reader
	forgotten map[string]bool // readers whose positions are ignored
	unsaved   bool            // readers have changed since they were saved
	saved     time.Time
	state     jetstream.StreamState
	oldest    time.Time // time of the oldest message that no reader has stored, or zero
	oldestOf  uint64    // sequence of that message
	uncertain string    // batch whose last publish may or may not have succeeded
}

// Open starts the spool in o.Dir. With a full disk or damaged files, it returns no error: the spool
// isn't [Spool.Writable], and [Spool.Serve] repairs what it can. If another process uses the
// directory, Open returns an error.
func Open(o Options) (*Spool, error) {
	if o.Dir == "" || !validNode(o.Node) {
		return nil, fmt.Errorf("open spool: directory %q or node %q not usable", o.Dir, o.Node)
	}
	o.MaxBytes = cmp.Or(o.MaxBytes, 8<<30)
	o.MaxAge = cmp.Or(o.MaxAge, 6*24*time.Hour)
	o.MaxAge = max(o.MaxAge, minAge)
	if o.Clock == nil {
		o.Clock = func(now time.Time) (time.Time, error) { return now, nil }
	}
	o.MinFree = cmp.Or(o.MinFree, 256<<20)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Fault == nil {
		o.Fault = func(string) {}
	}
	if o.URL != "" {
		o.Listen = ""
	}
	o.Replicas = cmp.Or(o.Replicas, 1)
	if o.Listen != "" && (!verifies(o.TLS) || o.Identify == nil) {
		return nil, errors.New("open spool: to listen, TLS with client certificates that name a node is required")
	}
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("open spool: %w", err)
	}
	lock, err := durable.Lock(filepath.Join(o.Dir, "lock"))
	if err != nil {
		return nil, fmt.Errorf("open spool %q: %w", o.Dir, err)
	}
	s := &Spool{
		opts:    o,
		log:     o.Logger.With("component", "spool"),
		lock:    lock,
		stream:  StreamName(o.Node),
		subject: subjectOf(o.Node),
		check:   make(chan struct{}, 1),
		readers: map[string]*reader{}, forgotten: map[string]bool{},
	}
	if _, err := os.Stat(s.storeDir()); err == nil && o.URL != "" {
		s.log.Warn("the spool has events from before --nats-url was set, which are ignored; to store them, start without --nats-url until `tallygate status` shows 0 not stored yet, then delete the folder",
			"path", s.storeDir())
	}
	if err := os.RemoveAll(s.discardedDir()); err != nil {
		s.log.Warn("cannot delete events that a restore has discarded; delete the folder", "path", s.discardedDir(), "err", err)
	}
	s.loadReaders()
	s.metrics = newMetrics(o.Registerer, s)
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	if err := s.start(context.Background()); err != nil {
		s.log.Error("cannot start the spool; retrying", "err", err)
	}
	return s, nil
}

// verifies reports whether a configuration requires client certificates and verifies them, with CAs
// or its own function.
func verifies(c *tls.Config) bool {
	if c == nil {
		return false
	}
	switch c.ClientAuth {
	case tls.RequireAndVerifyClientCert:
		return true
	case tls.RequireAnyClientCert:
		return c.VerifyConnection != nil || c.VerifyPeerCertificate != nil
	default:
		return false
	}
}

// StreamName returns the name of a node's stream.
func StreamName(node string) string { return "events-" + node }

func subjectOf(node string) string { return "events." + node }

var validNode = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,128}$`).MatchString

// Writable returns the reason why nothing can be appended now, or nil. It doesn't block.
func (s *Spool) Writable() error {
	if fault := s.fault.Load(); fault != nil {
		return *fault
	}
	return nil
}

// block rejects writes with err from now on, or allows them if err is nil.
func (s *Spool) block(err error) {
	before := s.fault.Load()
	if err == nil {
		if before != nil && s.fault.CompareAndSwap(before, nil) {
			s.log.Info("spool is working again")
		}
		return
	}
	s.fault.Store(&err)
	if before == nil {
		s.log.Error("cannot write to the spool; downloads continue, but events may be lost", "err", err)
	}
}

// Addr returns the address that the server listens on, or "".
func (s *Spool) Addr() string {
	s.pause.RLock()
	defer s.pause.RUnlock()

	run := s.running.Load()
	if run == nil || run.server == nil || s.opts.Listen == "" {
		return ""
	}
	return run.server.Addr().String()
}

// Close stops the server. Acknowledged messages are kept. Afterwards, Append and readers get
// errors.
func (s *Spool) Close(context.Context) error {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	closed := ErrClosed
	s.fault.Store(&closed)
	s.stop()
	s.saveReaders()
	return s.lock.Close()
}

type metrics struct {
	restarts prometheus.Counter
	damaged  prometheus.Counter
	dropped  prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, s *Spool) *metrics {
	set := metric.NewSet("spool")
	m := &metrics{
		restarts: set.Counter("restarts_total", "Restarts of the embedded NATS server."),
		damaged:  set.Counter("damaged_total", "Times that damaged spool files were moved aside."),
		dropped: set.Counter("dropped_untaken_messages_total",
			"Messages deleted from the full spool before an analytics node read them, counted once per node."),
	}
	set.Add(lagCollector{s})
	set.GaugeFunc("writable", "Whether events can be written to the spool (1) or not (0).", func() float64 { return metric.Bool(s.Writable() == nil) })
	set.GaugeFunc("pending_messages", "Messages not read yet by the slowest analytics node.", func() float64 { return float64(s.Pending()) })
	set.GaugeFunc("unshipped_messages", "Messages not read yet by any analytics node.", func() float64 { return float64(s.Unshipped()) })
	set.GaugeFunc("oldest_unshipped_seconds", "Age of the oldest message not read yet by any analytics node. 0 if there is none.", func() float64 {
		if oldest := s.Status().Oldest; !oldest.IsZero() {
			return time.Since(oldest).Seconds()
		}
		return 0
	})
	set.GaugeFunc("stream_bytes", "Size of the spool.", func() float64 { return float64(s.Status().Bytes) })
	set.GaugeFunc("stream_messages", "Messages in the spool.", func() float64 { return float64(s.Status().Messages) })
	set.MustRegister(reg)
	return m
}

// lagCollector is a metric for each known reader. Readers are analytics nodes, so there are only a
// few.
type lagCollector struct{ spool *Spool }

var lagDesc = prometheus.NewDesc("tallygate_spool_reader_behind_messages",
	"Messages not read yet, by analytics node.", []string{"reader"}, nil)

// Describe implements prometheus.Collector.
func (b lagCollector) Describe(c chan<- *prometheus.Desc) { c <- lagDesc }

// Collect implements prometheus.Collector.
func (b lagCollector) Collect(c chan<- prometheus.Metric) {
	for _, r := range b.spool.Status().Readers {
		c <- prometheus.MustNewConstMetric(lagDesc, prometheus.GaugeValue, float64(r.Behind), r.Node)
	}
}
