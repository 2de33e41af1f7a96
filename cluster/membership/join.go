package membership

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Errors of Join, for each seed.
var (
	// ErrKey is returned if a seed can't decrypt what this node sends.
	ErrKey = errors.New("it could not decrypt this node's packets; check that both have the same cluster key")
	// ErrHungUp is returned if a seed closed the connection: it belongs to another cluster, or the
	// address isn't its gossip address.
	ErrHungUp = errors.New("it closed the connection; check that this is the gossip address of a member of this cluster")
	// ErrOwnAddress is returned if a seed is this node itself.
	ErrOwnAddress = errors.New("it is the address of this node itself")
)

const (
	maxSeeds     = 64          // that are retried
	joinAtOnce   = 8           // seeds contacted at the same time
	followUp     = time.Second // a join is followed by a state sync after this delay, and another after three times the delay
	rejoinAtOnce = 3           // peers that are retried in one round
)

// Join contacts the seeds, given as host, host:port or IP (names are resolved to all their addresses), and then
// a member learned from them: immediately, and again after one and three seconds. Otherwise, nodes that join
// through different seeds at the same time would find each other only at the next state sync. It returns how
// many seeds responded. If none did, it returns an error for each seed: [ErrKey], [ErrHungUp], [ErrOwnAddress],
// or a network error. Seeds that didn't respond are retried in the background.
func (m *Membership) Join(ctx context.Context, addrs []string) (int, error) {
	var (
		mu      sync.Mutex
		reached int
		errs    []error
		met     = make(map[netip.AddrPort]bool)
		group   errgroup.Group
	)

	group.SetLimit(joinAtOnce)
	for _, addr := range addrs {
		group.Go(func() error {
			at, err := m.joinSeed(ctx, addr)

			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, fmt.Errorf("join %s: %w", addr, err))
				m.keepSeed(addr, err)
				return nil
			}
			reached++
			met[at] = true
			return nil
		})
	}
	group.Wait() //nolint:errcheck // no function returns an error

	if reached == 0 {
		if len(errs) == 0 {
			return 0, nil
		}
		return 0, errors.Join(errs...)
	}

	m.syncAgain(ctx, met)
	return reached, nil
}

// joinSeed tries the addresses of a seed, and returns the first that responded.
func (m *Membership) joinSeed(ctx context.Context, seed string) (netip.AddrPort, error) {
	addrs, err := Resolve(ctx, seed)
	if err != nil {
		return netip.AddrPort{}, err
	}

	var errs []error
	for _, at := range addrs {
		if at == m.address {
			errs = append(errs, ErrOwnAddress)
			continue
		}
		err = m.Contact(ctx, at)
		if err == nil {
			return at, nil
		}
		errs = append(errs, err)
	}
	return netip.AddrPort{}, errors.Join(errs...)
}

// Resolve returns all addresses of a seed, given as host, host:port or IP. The default port is
// [DefaultPort].
func Resolve(ctx context.Context, seed string) ([]netip.AddrPort, error) {
	if ap, err := netip.ParseAddrPort(seed); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())}, nil
	}
	if ip, err := netip.ParseAddr(seed); err == nil {
		return []netip.AddrPort{netip.AddrPortFrom(ip.Unmap(), DefaultPort)}, nil
	}

	host, port := seed, uint64(DefaultPort)
	if strings.Contains(seed, ":") {
		h, p, err := net.SplitHostPort(seed)
		if err != nil {
			return nil, err
		}
		port, err = strconv.ParseUint(p, 10, 16)
		if err != nil || port == 0 {
			return nil, fmt.Errorf("invalid port %q; use a number from 1 to 65535", p)
		}
		host = h
	}
	if host == "" {
		return nil, errors.New("missing host")
	}

	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	return slicesx.Map(ips, func(ip netip.Addr) netip.AddrPort { return netip.AddrPortFrom(ip.Unmap(), uint16(port)) }), nil
}

// Contact makes memberlist sync its state with the node at an address, which may not know any member yet.
func (m *Membership) Contact(ctx context.Context, at netip.AddrPort) error {
	done := make(chan error, 1)
	join := func() {
		_, err := m.list.Join([]string{at.String()})
		done <- err
	}
	if !m.spawn(join) {
		return ErrClosed
	}

	select {
	case err := <-done:
		return translateError(err)
	case <-ctx.Done():
		return ctx.Err()
	case <-m.ctx.Done():
		return ErrClosed
	}
}

// translateError translates memberlist's errors. These don't wrap other errors, so only their text
// is available.
func translateError(err error) error {
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), textUndecrypted):
		return ErrKey
	case strings.HasSuffix(strings.TrimSpace(err.Error()), io.EOF.Error()), strings.Contains(err.Error(), syscall.ECONNRESET.Error()):
		return ErrHungUp
	}

	text := strings.Join(strings.Fields(err.Error()), " ")
	if _, after, ok := strings.Cut(text, "* "); ok { // multierror's bullet
		text = after
	}
	return errors.New(text)
}

// syncAgain syncs with a member learned from the seeds, or again with a seed, and schedules two
// more state syncs.
func (m *Membership) syncAgain(ctx context.Context, met map[netip.AddrPort]bool) {
	peers := m.presentPeers()
	now := time.Now()
	m.mu.Lock()
	m.syncs = append(m.syncs, now.Add(followUp), now.Add(3*followUp))
	m.mu.Unlock()

	for _, at := range peers {
		if !met[at] && m.Contact(ctx, at) == nil {
			return
		}
		if ctx.Err() != nil {
			return
		}
	}

	for at := range met {
		m.Contact(ctx, at) //nolint:errcheck // later state syncs make up for a failure
		return
	}
}

// presentPeers returns the addresses of some present members, in random order.
func (m *Membership) presentPeers() []netip.AddrPort {
	now := time.Now()
	m.mu.Lock()
	var peers []netip.AddrPort
	for id, r := range m.table {
		if id != m.opts.NodeID && r.present && !r.suspicious(now) {
			peers = append(peers, r.addr)
		}
	}
	m.mu.Unlock()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	return peers[:min(len(peers), rejoinAtOnce)]
}

const (
	rejoinMin  = time.Second      // between two attempts in a small cluster, ± 25%
	rejoinMax  = 5 * time.Second  // the same in a cluster of fifty or more nodes, where many nodes try
	longGone   = 10 * time.Minute // a member that is gone for longer is tried every rejoinMax
	pingsFirst = 5                // one in this many attempts skips the initial ping
)

// seed is a seed that has not responded yet.
type seed struct {
	since time.Time
	next  time.Time
	trial bool // an attempt is in progress
}

// keepSeed schedules another attempt to reach a seed, unless it is this node itself.
func (m *Membership) keepSeed(addr string, err error) {
	if errors.Is(err, ErrOwnAddress) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.seeds[addr] == nil && len(m.seeds) < maxSeeds {
		now := time.Now()
		m.seeds[addr] = &seed{since: now, next: now.Add(rejoinMin)}
	}
}

// rejoin keeps trying to reach dead members. memberlist stops gossiping to them after a while, so
// the two halves of a partition would never find each other again.
func (m *Membership) rejoin() {
	for loop.Sleep(m.ctx, m.rejoinInterval()) == nil {
		m.mu.Lock()
		idle := m.leaving
		m.mu.Unlock()
		if !idle {
			m.rejoinRound(time.Now())
		}
	}
}

// rejoinInterval grows with the number of nodes, because each node tries: about twenty attempts a
// second in total are sufficient.
func (m *Membership) rejoinInterval() time.Duration {
	m.mu.Lock()
	known := len(m.table)
	m.mu.Unlock()
	interval := min(max(time.Duration(known)*50*time.Millisecond, rejoinMin), rejoinMax)
	return interval*3/4 + rand.N(interval/2+1)
}

func (m *Membership) rejoinRound(now time.Time) {
	peers, seeds, sync := m.due(now)
	for _, p := range peers {
		m.spawn(func() { m.retryPeer(p) })
	}
	for _, s := range seeds {
		m.spawn(func() { m.retrySeed(s) })
	}

	moved := m.moved.Swap(false)
	if moved || sync {
		m.spawn(func() {
			for _, at := range m.presentPeers() {
				if m.Contact(m.ctx, at) == nil && !m.moved.Load() {
					return
				}
			}
		})
	}
}

// deadPeer is a peer to retry.
type deadPeer struct {
	id    string
	addr  netip.AddrPort
	tries int
}

// due returns the peers and seeds to retry now, and whether to sync with a present member.
func (m *Membership) due(now time.Time) (peers []deadPeer, seeds []string, sync bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgetOld(now)

	taken := make(map[netip.AddrPort]bool, len(m.table))
	for _, r := range m.table {
		if r.present {
			taken[r.addr] = true
		}
	}

	for id, r := range m.table { // in random order
		if len(peers) == rejoinAtOnce {
			break
		}

		// A suspect is contacted too, so that it learns of the suspicion and refutes it before its
		// next probe.
		suspect := r.suspicious(now) && now.Sub(r.suspect) >= probeTimeout
		gone := !r.present && !r.left && !taken[r.addr]
		if !suspect && !gone {
			continue
		}
		mayTry := id != m.opts.NodeID && r.addr.IsValid() && !now.Before(r.nextTry)
		if !mayTry {
			continue
		}
		if m.opts.Refuse != nil && m.opts.Refuse(r.meta.clone()) != nil {
			continue
		}

		wait := rejoinMin / 2 // shorter than a round, so the peer is due again in the next round
		if now.Sub(r.since) > longGone {
			wait = rejoinMax
		}
		peers = append(peers, deadPeer{id, r.addr, r.tries})
		r.tries++
		r.nextTry = now.Add(wait)
	}

	for addr, s := range m.seeds {
		if now.Sub(s.since) > remember && m.present.Load() > 1 {
			delete(m.seeds, addr) // the cluster was found without it
			continue
		}
		isDue := !s.trial && !now.Before(s.next)
		if isDue && len(seeds) < rejoinAtOnce {
			s.trial = true
			seeds = append(seeds, addr)
		}
	}

	for len(m.syncs) > 0 && !now.Before(m.syncs[0]) {
		m.syncs = m.syncs[1:]
		sync = true
	}
	return peers, seeds, sync
}

// retryPeer pings a peer, and syncs with it if it responds. Every few attempts it syncs without the
// ping, in case only TCP is allowed.
func (m *Membership) retryPeer(p deadPeer) {
	ok := false
	defer func() { m.countRejoin(ok) }()

	needsPing := p.tries%pingsFirst != pingsFirst-1
	if needsPing {
		if _, err := m.list.Ping(p.id, net.UDPAddrFromAddrPort(p.addr)); err != nil {
			return
		}
	}
	if m.Contact(m.ctx, p.addr) != nil {
		return
	}
	ok = true

	// Sync a second time. In the first state sync, each node learns that the other considered it dead, and refutes that. In the
	// second, each node receives the other's refutation.
	m.Contact(m.ctx, p.addr) //nolint:errcheck // retried while the peer is dead

	m.mu.Lock()
	m.syncs = append(m.syncs, time.Now().Add(followUp))
	m.mu.Unlock()
}

func (m *Membership) retrySeed(addr string) {
	ctx, cancel := context.WithTimeout(m.ctx, streamTimeout)
	defer cancel()
	_, err := m.joinSeed(ctx, addr)
	m.countRejoin(err == nil)

	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.seeds[addr]
	switch {
	case s == nil:
	case err == nil:
		delete(m.seeds, addr)
		m.syncs = append(m.syncs, now, now.Add(followUp), now.Add(3*followUp))
	default:
		s.trial = false
		s.next = now.Add(rejoinMin + rand.N(rejoinMax-rejoinMin+1))
	}
}

func (m *Membership) countRejoin(ok bool) {
	if ok {
		m.metrics.rejoins.WithLabelValues("reached").Inc()
	} else {
		m.metrics.rejoins.WithLabelValues("failed").Inc()
	}
}
