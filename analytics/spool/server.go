package spool

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

func (s *Spool) storeDir() string { return filepath.Join(s.opts.Dir, "nats") }

// start runs the server and opens the stream. The caller holds s.lifecycle.
func (s *Spool) start(ctx context.Context) (err error) {
	if s.closed {
		return ErrClosed
	}
	if err := s.checkSpace(s.minStartSpace()); err != nil {
		s.block(err)
		return err
	}
	run := &session{incarnation: uuid.NewString()}
	defer func() {
		if err != nil {
			s.running.Store(nil)
			s.stopSession(run)
			s.block(fmt.Errorf("%w: %w", ErrBroken, err))
		}
	}()
	run.servers = s.opts.URL
	if s.opts.URL == "" {
		if err := s.startServer(run); err != nil {
			return err
		}
	}
	// Start the timeout only now, because the server may take a long time to read the files of a large stream.
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := s.connect(run); err != nil {
		return err
	}
	state, err := s.openStream(ctx, run)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.state = state
	s.clampReaders(state.LastSeq)
	s.mu.Unlock()
	s.last.Store(state.LastSeq)
	s.opened.Store(true)
	if err := s.receivePositions(run); err != nil {
		return err
	}
	s.running.Store(run)
	if err := s.inspect(ctx, run); err != nil && !run.waitsForDisk(err) {
		return err
	}
	s.failures = 0
	s.log.Debug("spool open", "stream", s.stream, "incarnation", run.incarnation, "messages", state.Msgs, "sequence", state.LastSeq)
	return nil
}

func (s *Spool) startServer(run *session) error {
	opts := &server.Options{
		ServerName: "tallygate-" + s.opts.Node,
		DontListen: true, // only reachable in this process
		NoSigs:     true,
		JetStream:  true,
		StoreDir:   s.storeDir(),
		MaxPayload: maxPayload,
		// Make the server's limit huge, so that only the stream's limit applies. A server can't open a stream whose limit exceeds
		// its own.
		JetStreamMaxStore:  math.MaxInt64 / 2,
		JetStreamMaxMemory: 64 << 20,
		SyncAlways:         s.opts.Sync.always(),
		SyncInterval:       s.opts.Sync.Interval,
	}
	if s.opts.Listen != "" {
		if err := s.listen(opts); err != nil {
			return err
		}
	}
	if err := s.dropDoubtfulIndex(); err != nil {
		return err
	}

	srv, err := server.NewServer(opts)
	if err != nil {
		return fmt.Errorf("create server: %w", err)
	}
	run.server = srv
	if opts.SyncAlways {
		run.blocks = s.newBlocks()
	}
	if p, ok := opts.CustomClientAuthentication.(*authenticator); ok {
		p.server = srv
	}
	log := newServerLog(s.log)
	run.log = log
	srv.SetLoggerV2(log, false, false, false)
	srv.Start()
	// A server that has given up, for example because the disk is read-only, never becomes ready.
	if why := log.gaveUp.Load(); why != nil {
		return *why
	}
	log.runs.Store(true)
	if !srv.ReadyForConnections(startTimeout) || !srv.JetStreamEnabled() {
		return errors.New("the server did not start in time")
	}
	return nil
}

// connect opens the connection for publishing.
func (s *Spool) connect(run *session) (err error) {
	run.conn, err = s.dial(run, "recorder",
		nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond), nats.ReconnectJitter(0, 0),
		// Without a connection, messages must fail instead of waiting in a buffer.
		nats.ReconnectBufSize(-1))
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	if version := run.conn.ConnectedServerVersion(); run.server == nil && !supported(version) {
		return fmt.Errorf("the NATS server at %s has version %s; it needs %d.%d or later, which stores the metadata of streams", run.conn.ConnectedUrlRedacted(), version, leastMajor, leastMinor)
	}
	if limit := run.conn.MaxPayload(); limit < 1e6 {
		s.log.Warn("the NATS server refuses large batches of events; set its max_payload to 1MB or more", "max_payload", limit)
	}
	run.js, err = jetstream.New(run.conn)
	return err
}

// The oldest supported version of external servers. Older servers drop the metadata of streams without an error, so analytics
// nodes would read all events again.
const leastMajor, leastMinor = 2, 10

// supported reports whether an external server's version is new enough.
func supported(version string) bool {
	var major, minor int
	_, _ = fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d", &major, &minor) // an unparsable version counts as too old
	return major > leastMajor || major == leastMajor && minor >= leastMinor
}

// dial connects to the embedded or external server.
func (s *Spool) dial(run *session, name string, options ...nats.Option) (*nats.Conn, error) {
	options = append(options, nats.Name(name), nats.ErrorHandler(s.asyncError))
	if run.server != nil {
		return nats.Connect("", append(options, nats.InProcessServer(run.server))...)
	}
	if s.opts.Credentials != "" {
		options = append(options, credentials(s.opts.Credentials))
	}
	if s.opts.Certificate != "" {
		options = append(options, nats.ClientCert(s.opts.Certificate, s.opts.Key))
	}
	conn, err := nats.Connect(run.servers, append(options, nats.Timeout(dialTimeout))...)
	if errors.Is(err, nats.ErrAuthorization) {
		return nil, fmt.Errorf("%w; check --nats-creds, --nats-cert, or the user and password in --nats-url", err)
	}
	if err != nil && refusedClient.MatchString(err.Error()) {
		return nil, fmt.Errorf("%w; if the NATS server requires a client certificate, set --nats-cert and --nats-key to one that it trusts", err)
	}
	return conn, err
}

// refusedClient matches the errors after a server has refused a client's certificate. With TLS 1.3, that happens after
// the client's handshake, so the connection may be reset before the alert is read.
var refusedClient = regexp.MustCompile(`remote error: tls:|after TLS handshake|broken pipe|connection reset`)

// credentials is nats.UserCredentials for a file that may have a byte order mark and any line breaks. The file is read again for each
// connection.
func credentials(path string) nats.Option {
	load := func() (o nats.Options, err error) {
		data, err := os.ReadFile(path)
		if err != nil {
			return o, err
		}
		if data, err = text.Decode(data, ""); err != nil {
			return o, fmt.Errorf("%s: %w", path, err)
		}
		return o, nats.UserCredentialBytes(data)(&o)
	}
	return nats.UserJWT(
		func() (string, error) {
			o, err := load()
			if err != nil {
				return "", err
			}
			return o.UserJWT()
		},
		func(nonce []byte) ([]byte, error) {
			o, err := load()
			if err != nil {
				return nil, err
			}
			return o.SignatureCB(nonce)
		})
}

// listen lets the server accept connections from other nodes. The TLS handshake comes before the
// protocol's first line, so that scanners get no information.
func (s *Spool) listen(opts *server.Options) error {
	host, port, err := net.SplitHostPort(s.opts.Listen)
	if err != nil {
		return fmt.Errorf("listen at %q: %w", s.opts.Listen, err)
	}
	opts.Port, err = strconv.Atoi(port)
	if err != nil {
		return fmt.Errorf("listen at %q: %w", s.opts.Listen, err)
	}
	opts.Port = cmp.Or(opts.Port, s.port, server.RANDOM_PORT)
	opts.Host, opts.DontListen = host, false
	opts.TLSConfig, opts.TLSVerify, opts.TLSHandshakeFirst = s.opts.TLS, true, true
	opts.TLSTimeout = 5
	opts.CustomClientAuthentication = &authenticator{identify: s.opts.Identify, node: s.opts.Node, log: s.log}
	return nil
}

// stop ends the current session. The caller holds s.lifecycle.
func (s *Spool) stop() {
	if run := s.running.Swap(nil); run != nil {
		s.stopSession(run)
	}
}

func (s *Spool) stopSession(run *session) {
	if err := run.stop(); err != nil {
		s.warnOfLedger(err)
	}
	if run.server != nil {
		_ = os.Remove(s.runningPath()) // if this fails, the next start only takes longer
	}
}

// Connect opens a connection for a reader. It closes when the server restarts; the reader then
// reconnects and inspects the segments again.
func (s *Spool) Connect(name string) (*nats.Conn, error) {
	s.pause.RLock()
	defer s.pause.RUnlock()

	run := s.running.Load()
	if run == nil {
		return nil, ErrBroken
	}
	return s.dial(run, name, nats.NoReconnect())
}

// asyncError logs errors that a connection can't return to a caller.
func (s *Spool) asyncError(conn *nats.Conn, _ *nats.Subscription, err error) {
	s.log.Warn("nats connection", "consumer", conn.Opts.Name, "err", err)
}

// minStartSpace returns the disk space in bytes that the server needs to run. It is less than MinFree, because only a running
// server can delete the messages that readers have stored, and deliver the rest.
func (s *Spool) minStartSpace() int64 { return min(s.opts.MinFree, 8<<20) }

// checkSpace returns an error if fewer than needed bytes are free on the spool's disk.
func (s *Spool) checkSpace(needed int64) error {
	if s.opts.URL != "" {
		return nil // external servers have their own disks
	}
	free, err := freeBytes(s.opts.Dir)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrBroken, err)
	}
	if free < needed {
		return fmt.Errorf("%w: the disk of %s has %d MiB left, and %d MiB are reserved for the rest of the node; free some space", ErrFull, s.opts.Dir, free>>20, s.opts.MinFree>>20)
	}
	return nil
}

// startError looks for a cause of failed starts other than damaged files: a full or unwritable disk, an address that the server
// can't listen on, or files of another user. If it returns nil, the files must be damaged.
func (s *Spool) startError() error {
	if err := s.checkSpace(s.opts.MinFree); err != nil {
		return err
	}
	// Free space doesn't mean that files can be written: there are inodes, quotas and read-only mounts.
	probe := filepath.Join(s.opts.Dir, "probe")
	if err := errors.Join(os.MkdirAll(probe, 0o700), durable.WriteFile(filepath.Join(probe, "file"), make([]byte, 64<<10)), os.RemoveAll(probe)); err != nil {
		return err
	}
	if s.opts.Listen != "" {
		l, err := net.Listen("tcp", s.opts.Listen)
		if err != nil {
			return err
		}
		if err := l.Close(); err != nil {
			return err
		}
	}
	return filepath.WalkDir(s.storeDir(), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			var f *os.File
			if f, err = os.OpenFile(path, os.O_RDWR, 0); err == nil {
				err = f.Close()
			}
		}
		if errors.Is(err, fs.ErrPermission) {
			return err
		}
		return nil
	})
}

// setAside renames the directory of files that the server can't open. An operator can inspect them.
func (s *Spool) setAside() {
	to := fmt.Sprintf("%s.damaged-%s", s.storeDir(), time.Now().UTC().Format("20060102T150405"))
	if err := os.Rename(s.storeDir(), to); err != nil {
		s.log.Error("cannot move the damaged spool aside", "err", err)
		return
	}
	s.metrics.damaged.Inc()
	s.log.Error("the spool was damaged; its files were moved aside, with events that are not stored yet", "path", to)
}

func freeBytes(dir string) (int64, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return 0, fmt.Errorf("free space of %q: %w", dir, err)
	}
	return int64(st.Bavail) * int64(st.Bsize), nil
}

// authenticator decides which nodes may connect to the embedded server, and their permissions. The certificate identifies the
// node. That node may only read the stream and report its own position; it can't add or delete messages.
//
// Each reader has a separate account, which only contains the allowed requests. Permissions are not sufficient: they don't apply
// to the reply subject of a request, and an empty reply sent to the subject for purging streams would purge the stream.
type authenticator struct {
	identify func(*tls.ConnectionState) (string, error)
	node     string // owner of the server
	log      *slog.Logger

	server *server.Server // set before the server starts
	mu     sync.Mutex     // held while an account is created
}

// Check implements server.Authentication.
func (p *authenticator) Check(c server.ClientAuthentication) bool {
	state := c.GetTLSConnectionState()
	if state == nil {
		// The listener accepts only TLS, so a connection without TLS must come from this process.
		addr := c.RemoteAddress()
		return addr != nil && addr.Network() == "pipe"
	}
	id, err := p.identify(state)
	if err == nil && !validNode(id) {
		err = errors.New("not a node ID")
	}
	var account *server.Account
	if err == nil {
		account, err = p.account(id)
	}
	if err != nil {
		p.log.Warn("rejected an analytics node", "peer", id, "err", err)
		return false
	}
	c.RegisterUser(&server.User{Username: id, Account: account})
	return true
}

// account returns the account of a reader, and creates it if necessary.
func (p *authenticator) account(id string) (*server.Account, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	account, isNew := p.server.LookupOrRegisterAccount("reader-" + id)
	if !isNew {
		return account, nil
	}
	all, stream := p.server.GlobalAccount(), StreamName(p.node)
	for subject, answers := range map[string]server.ServiceRespType{
		"$JS.API.STREAM.INFO." + stream:              server.Singleton,
		"$JS.API.CONSUMER.CREATE." + stream:          server.Singleton,
		"$JS.API.CONSUMER.CREATE." + stream + ".>":   server.Singleton,
		"$JS.API.CONSUMER.INFO." + stream + ".>":     server.Singleton,
		"$JS.API.CONSUMER.DELETE." + stream + ".>":   server.Singleton,
		"$JS.API.CONSUMER.MSG.NEXT." + stream + ".>": server.Streamed,
		"$JS.API.STREAM.MSG.GET." + stream:           server.Singleton,
		PositionSubject(p.node, id):                  server.Singleton,
	} {
		if err := all.AddServiceExportWithResponse(subject, answers, nil); err != nil {
			return nil, err
		}
		if err := account.AddServiceImport(all, subject, subject); err != nil {
			return nil, err
		}
	}
	return account, nil
}

// Disconnect closes the connections of a node that may no longer read the stream.
func (s *Spool) Disconnect(node string) {
	run := s.running.Load()
	if run == nil || run.server == nil || s.opts.Listen == "" {
		return
	}
	list, err := run.server.Connz(&server.ConnzOptions{Username: true, User: node})
	if err != nil {
		s.log.Warn("cannot find the connections of a node", "peer", node, "err", err)
		return
	}
	for _, c := range list.Conns {
		if err := run.server.DisconnectClientByID(c.Cid); err != nil {
			s.log.Warn("cannot close a connection of a node", "peer", node, "err", err)
		}
	}
}
