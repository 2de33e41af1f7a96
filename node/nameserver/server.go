// Package nameserver is a node's authoritative DNS server for the base domain. Its responses
// send clients to the nearest region with available gateways.
//
// It uses only data on this node, so that it also works without a leader. No data about clients
// is logged, counted or kept: an address is used to look up its country, and hashed to limit
// the responses to it.
package nameserver

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/lib/metric"
	"github.com/tallygate/tallygate/cluster/lib/stacktrace"
)

// Options configure a [Server].
type Options struct {
	Address string        // HOST:PORT, for UDP and TCP
	Base    string        // the base domain, in lower case without the trailing dot
	TTL     time.Duration // of the gateways' addresses
	Limit   int           // responses by UDP per second and network; 0: no limit
	CAA     []string      // issuers that may issue certificates (RFC 8659); any if empty

	Region   string           // this node's region
	Regions  Regions          // the operator's settings
	Gateways func() []Gateway // returns the current gateways

	Country func(netip.Addr) string // ISO 3166-1 code, or ""
	Serves  func(host string) bool  // whether a host of the base domain is served
	Parent  func(host string) bool  // whether a name has such hosts below it
	Serial  func() uint32           // of the zone

	// Challenges returns the records that a certificate issuer expects for a host (RFC 8555,
	// section 8.4), or an error if they are unknown. It may be nil.
	Challenges func(ctx context.Context, host string) ([]string, error)

	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// Limits on requests by anonymous clients.
const (
	answerTime    = 2 * time.Second        // timeout for data from another node
	idleTime      = 5 * time.Second        // timeout of idle connections
	lookEvery     = 250 * time.Millisecond // interval of updates of the gateways, from memory
	receiveBuffer = 4 << 20                // bytes; the system may allow less
)

// Server responds to DNS queries for the base domain. Call Bind, then let a supervisor run
// Serve.
type Server struct {
	opts    Options
	zone    atomic.Pointer[string] // Base with a dot at its end
	ttl     uint32
	cookies *cookies
	limit   *limiter
	queries *prometheus.CounterVec
	results map[string]prometheus.Counter
	plan    atomic.Pointer[plan]

	mu      sync.Mutex // guards what follows
	packets net.PacketConn
	streams net.Listener
	address string
}

// SetBase replaces the base domain.
func (s *Server) SetBase(base string) { s.zone.Store(new(base + ".")) }

// New returns a server that is not bound yet.
func New(opts Options) *Server {
	s := &Server{
		opts: opts, ttl: uint32(opts.TTL / time.Second), address: opts.Address,
		cookies: newCookies(), limit: newLimiter(opts.Limit), results: make(map[string]prometheus.Counter),
	}
	s.SetBase(opts.Base)
	set := metric.NewSet("dns")
	s.queries = set.CounterVec("queries_total",
		"DNS queries by result: answered, nodata, nxdomain, refused (other domains), failed or malformed. Limited ones are also counted as limited.", "result")
	for _, result := range []string{"answered", "nodata", "nxdomain", "refused", "failed", "malformed", "limited"} {
		s.results[result] = s.queries.WithLabelValues(result)
	}
	set.MustRegister(opts.Registerer)
	return s
}

func (s *Server) count(result string) { s.results[result].Inc() }

// String returns the actor's name for the supervisor's log.
func (s *Server) String() string { return "name server" }

// Address returns the address where the server listens.
func (s *Server) Address() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.address
}

// Bind opens the UDP and TCP listeners.
func (s *Server) Bind() error {
	s.refresh()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bind()
}

func (s *Server) bind() error {
	// With port 0, choose a TCP port first, because fewer of them are free.
	streams, err := net.Listen("tcp", s.address)
	if err != nil {
		return fmt.Errorf("listen for DNS: %w", err)
	}
	address := streams.Addr().String()
	packets, err := net.ListenPacket("udp", address)
	if err != nil {
		streams.Close()
		return fmt.Errorf("listen for DNS: %w", err)
	}
	packets.(*net.UDPConn).SetReadBuffer(receiveBuffer) //nolint:errcheck // use as much as the system allows
	s.packets, s.streams, s.address = packets, newStreams(streams), address
	return nil
}

// Serve answers queries until the context ends.
func (s *Server) Serve(ctx context.Context) error {
	s.mu.Lock()
	if s.packets == nil { // restarted
		if err := s.bind(); err != nil {
			s.mu.Unlock()
			return err
		}
	}
	packets, streams := s.packets, s.streams
	s.packets, s.streams = nil, nil
	s.mu.Unlock()

	common := func(server *dns.Server, udp bool) *dns.Server {
		server.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) { s.handle(ctx, w, q, udp) })
		server.UDPSize, server.IdleTimeout = maxUDP, func() time.Duration { return idleTime }
		server.MsgAcceptFunc = accept
		server.MsgInvalidFunc = func([]byte, error) { s.count("malformed") }
		if udp {
			server.DecorateWriter = func(w dns.Writer) dns.Writer { return refusals{w.(dns.ResponseWriter), s} }
		}
		return server
	}
	servers := []*dns.Server{common(&dns.Server{PacketConn: packets}, true), common(&dns.Server{Listener: streams}, false)}
	ended := make(chan error, len(servers))
	var running sync.WaitGroup
	for _, server := range servers {
		running.Go(func() { ended <- server.ActivateAndServe() })
	}
	// Close the listeners after a panic, too, because the next Serve binds again.
	defer func() {
		packets.Close() //nolint:errcheck // it may already be closed
		streams.Close()
		for _, server := range servers {
			server.Shutdown() //nolint:errcheck // it may already have stopped
		}
		running.Wait()
	}()
	return s.follow(ctx, ended)
}

// follow updates the available gateways until the context or a listener ends.
func (s *Server) follow(ctx context.Context, ended <-chan error) error {
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			s.refresh()
		case err := <-ended:
			return fmt.Errorf("DNS listener failed: %w", err)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Text returns the TXT records of a name as other resolvers get them. It queries the server itself over
// TCP.
func (s *Server) Text(ctx context.Context, name string) (values []string, err error) {
	client := dns.Client{Net: "tcp", Timeout: answerTime + time.Second}
	r, _, err := client.ExchangeContext(ctx, new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.TypeTXT), s.Address())
	if err != nil {
		return nil, err
	}
	for _, rr := range r.Answer {
		if text, ok := rr.(*dns.TXT); ok {
			values = append(values, strings.Join(text.Txt, ""))
		}
	}
	return values, nil
}

// refresh updates the gateways. It does nothing if they haven't changed.
func (s *Server) refresh() {
	gateways := s.opts.Gateways()
	if p := s.plan.Load(); p == nil || !slices.EqualFunc(p.gateways, gateways, Gateway.equal) {
		s.plan.Store(newPlan(gateways, s.opts.Regions, s.opts.Region))
	}
}

// accept passes queries to [Server.answer]. It ignores responses, because two servers could otherwise
// answer each other forever.
func accept(h dns.Header) dns.MsgAcceptAction {
	const response, most = 1 << 15, 4
	switch {
	case h.Bits&response != 0:
		return dns.MsgIgnore
	case h.Qdcount > 1, h.Ancount > 1, h.Nscount > 1, h.Arcount > most:
		return dns.MsgReject
	}
	return dns.MsgAccept
}

// handle answers one query. It recovers from panics, because a malicious query must not stop the node.
func (s *Server) handle(ctx context.Context, w dns.ResponseWriter, q *dns.Msg, udp bool) {
	defer func() {
		if p := recover(); p != nil {
			s.opts.Logger.Error("cannot answer a DNS query", "panic", fmt.Sprint(p), "stack", stacktrace.Stack())
		}
	}()
	r := s.answer(ctx, q, source(w.RemoteAddr()), udp)
	if r == nil {
		return
	}
	packet, err := r.Pack()
	if err != nil {
		s.opts.Logger.Error("cannot encode a DNS response", "err", err)
		return
	}
	w.Write(packet) //nolint:errcheck // the client asks again
}

// refusals sends the library's own responses to invalid UDP packets. They are limited too,
// because the source address may be forged.
type refusals struct {
	dns.ResponseWriter
	s *Server
}

func (r refusals) Write(packet []byte) (int, error) {
	if !r.s.limit.allow(source(r.RemoteAddr())) {
		r.s.count("limited")
		return len(packet), nil
	}
	return r.ResponseWriter.Write(packet)
}

// source returns the source address of a query.
func source(a net.Addr) netip.Addr {
	switch a := a.(type) {
	case *net.UDPAddr:
		return a.AddrPort().Addr().Unmap().WithZone("")
	case *net.TCPAddr:
		return a.AddrPort().Addr().Unmap().WithZone("")
	}
	return netip.Addr{}
}
