package nameserver

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"hash/maphash"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dchest/siphash"
)

// limiter limits the UDP responses to one network, IPv4 by /24 and IPv6 by /56, because a
// query's source address may be forged. It is a leaky bucket for each network (the generic cell
// rate algorithm, ITU-T I.371): a slot of a table of fixed size contains the time until which
// the network's budget is spent. Networks with the same slot share a budget, which at worst
// causes a truncated response. Addresses can't be derived from a slot.
type limiter struct {
	every int64 // nanoseconds of budget for each response; 0 for no limit
	begun time.Time
	seed  maphash.Seed
	spent []atomic.Int64 // nanoseconds since the start
}

// limiterSlots take 2 MB.
const limiterSlots = 1 << 18

// newLimiter returns a limiter for a number of responses per second, and for bursts of the same size.
func newLimiter(perSecond int) *limiter {
	l := &limiter{begun: time.Now(), seed: maphash.MakeSeed()}
	if perSecond > 0 {
		l.every = int64(time.Second) / int64(perSecond)
		l.spent = make([]atomic.Int64, limiterSlots)
	}
	return l
}

// networkOf returns the network whose budget applies to an address.
func networkOf(a netip.Addr) netip.Prefix {
	bits := 56
	if a = a.Unmap(); a.Is4() {
		bits = 24
	}
	network, _ := a.Prefix(bits) // empty for an invalid address
	return network
}

// allow reports whether a response is within the budget of an address's network, and if so charges the response to that budget.
func (l *limiter) allow(to netip.Addr) bool {
	if l.every == 0 {
		return true
	}
	slot := &l.spent[maphash.Comparable(l.seed, networkOf(to))%limiterSlots]
	now := int64(time.Since(l.begun))
	for {
		until := slot.Load()
		next := max(until, now) + l.every
		if next-now > int64(time.Second) {
			return false
		}
		if slot.CompareAndSwap(until, next) {
			return true
		}
	}
}

// cookies creates and checks DNS cookies (RFC 7873) in the interoperable format (RFC 9018, section 4).
// A client that returns a valid cookie has received it, so its address isn't forged.
type cookies struct {
	key [16]byte
}

// Sizes in bytes, and limits of a cookie's age (RFC 9018, section 4.3).
const (
	clientCookie  = 8
	serverCookie  = 16
	cookieLife    = time.Hour
	cookieFuture  = 5 * time.Minute
	cookieVersion = 1
)

func newCookies() *cookies {
	c := new(cookies)
	rand.Read(c.key[:])
	return c
}

// make returns the client's cookie followed by the server's.
func (c *cookies) make(client []byte, from netip.Addr) []byte {
	head := [8]byte{cookieVersion}
	binary.BigEndian.PutUint32(head[4:], uint32(time.Now().Unix()))
	return c.sign(client, head, from)
}

func (c *cookies) sign(client []byte, head [8]byte, from netip.Addr) []byte {
	cookie := append(append(make([]byte, 0, clientCookie+serverCookie+16), client[:clientCookie]...), head[:]...)
	hash := siphash.Hash(binary.LittleEndian.Uint64(c.key[:8]), binary.LittleEndian.Uint64(c.key[8:]), append(cookie, from.Unmap().AsSlice()...))
	return binary.LittleEndian.AppendUint64(cookie, hash)
}

// valid reports whether this server has recently sent the cookie to the address.
func (c *cookies) valid(cookie []byte, from netip.Addr) bool {
	if len(cookie) != clientCookie+serverCookie || cookie[clientCookie] != cookieVersion {
		return false
	}
	head := [8]byte(cookie[clientCookie : clientCookie+8])
	// Serial number arithmetic (RFC 1982): the count of seconds starts again in 2106.
	age := time.Duration(int32(uint32(time.Now().Unix())-binary.BigEndian.Uint32(head[4:]))) * time.Second
	return age <= cookieLife && age >= -cookieFuture && subtle.ConstantTimeCompare(cookie, c.sign(cookie, head, from)) == 1
}

// Limits of TCP connections.
const (
	maxConnections = 1024 // in total
	maxOfNetwork   = 128  // per network
	writeTime      = 2 * time.Second
)

// streams accepts TCP connections, up to a limit for each network. Rate-limited responses send
// resolvers here, so no client may block the others. Connections above the limit are closed
// immediately; the client retries or asks another server (RFC 7766, section 6.2.2).
type streams struct {
	net.Listener

	mu   sync.Mutex // guards what follows
	all  int
	open map[netip.Prefix]int // by network
}

func newStreams(l net.Listener) *streams {
	return &streams{Listener: l, open: make(map[netip.Prefix]int)}
}

// Accept implements [net.Listener].
func (s *streams) Accept() (net.Conn, error) {
	for {
		conn, err := s.Listener.Accept()
		if err != nil {
			return nil, err
		}
		network := networkOf(source(conn.RemoteAddr()))
		if s.enter(network) {
			return &stream{Conn: conn, leave: sync.OnceFunc(func() { s.leave(network) })}, nil
		}
		conn.Close()
	}
}

func (s *streams) enter(network netip.Prefix) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all >= maxConnections || s.open[network] >= maxOfNetwork {
		return false
	}
	s.all++
	s.open[network]++
	return true
}

func (s *streams) leave(network netip.Prefix) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all--
	if s.open[network]--; s.open[network] == 0 {
		delete(s.open, network)
	}
}

// stream is one connection. The library would wait forever for a client that doesn't read its
// responses, even when the server is stopping.
type stream struct {
	net.Conn
	leave func()
}

func (s *stream) Write(b []byte) (int, error) {
	if err := s.SetWriteDeadline(time.Now().Add(writeTime)); err != nil {
		return 0, err
	}
	return s.Conn.Write(b)
}

func (s *stream) Close() error {
	s.leave()
	return s.Conn.Close()
}
