package certificates

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddyserver/certmagic"
	"github.com/mholt/acmez/v3/acme"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/metric"
)

// IssuerOptions configure an [Issuer].
type IssuerOptions struct {
	// Directories are the URLs of the issuers (RFC 8555, section 7.1.1). If one fails, the next is
	// used. If empty, this node orders no certificates.
	Directories []string
	LetsEncrypt string              // used if Directories is empty and the operator accepted Let's Encrypt's terms for the gateway's address
	Email       string              // contact address for the issuers, or empty
	Bindings    map[string]acme.EAB // external accounts by directory, or nil

	Self   string        // this node's id
	Leader func() string // returns the leader's ID, or ""

	// ProposeAs commits a command while this node leads in the term.
	ProposeAs func(ctx context.Context, term uint64, cmd *catalog.Command) (catalog.Result, error)
	// Call asks another node. See [rpc.Client.Call].
	Call func(ctx context.Context, node, path string, in, out any) error

	// ByDNS reports whether the nodes are the name servers of the base domain, so that one
	// certificate can cover all owners' hosts (DNS-01). If nil, they aren't.
	ByDNS func() bool
	// Answered waits until all reachable nodes return a TXT record, or gives up after a while.
	Answered  func(ctx context.Context, name, value string)
	Hook      string   // program that sets DNS records at another provider instead; see [hook]
	Resolvers []string // HOST:PORT, to check the records; default: the system's

	// CheckSwitch starts checking whether a domain in the state [catalog.Ready] points to the gateway yet. It returns a channel
	// that is closed when the check ends. CheckSwitch limits its own rate, and may be nil.
	CheckSwitch func(*catalog.Domain) <-chan struct{}

	Client  *http.Client  // for requests to the issuers; default: a new one
	Orders  rate.Limit    // maximum rate of orders per second; 0: 1
	Burst   int           // orders at once; 0: 10
	Workers int           // maximum number of concurrent orders; 0: 8
	Pause   time.Duration // after a first failure; doubles to maxPause; 0: 1 minute
	Scan    time.Duration // interval between checks for due certificates; default: 10 s
}

// Times and limits for issuing certificates.
const (
	maxPause      = 12 * time.Hour
	jobTime       = 5 * time.Minute
	leaderTimeout = 8 * time.Second // how long a handshake waits for the leader
	obsoleteTime  = 7 * 24 * time.Hour
)

// Issuer orders certificates by ACME. As one of its duties, the leader orders them for all
// nodes: for each served name when it becomes active, or when a handshake on any node needs it
// (hosts under the base domain). It renews them when their issuer suggests it. Every node
// responds to the issuers' challenges.
type Issuer struct {
	opts   issuerOptions
	store  *Store
	client *http.Client
	orders *rate.Limiter

	questions *rate.Limiter // requests to the leader for DNS records

	pending pending
	read    atomic.Pointer[account]
	wake    chan struct{}

	mu      sync.Mutex       // guards what follows
	term    *term            // while this node leads
	waiting map[string]*wait // certificate requests that this node's handshakes wait for, by name

	metrics issuerMetrics
}

type issuerOptions struct {
	IssuerOptions
	now func() time.Time
}

type issuerMetrics struct {
	issued     *prometheus.CounterVec
	challenges *prometheus.CounterVec
}

// NewIssuer returns an issuer for a store, and makes the store request missing certificates from it.
// Call it before the store is used.
func NewIssuer(store *Store, opts IssuerOptions) *Issuer {
	if opts.Orders == 0 {
		opts.Orders = 1
	}
	if opts.Burst == 0 {
		opts.Burst = 10
	}
	if opts.Workers == 0 {
		opts.Workers = 8
	}
	if opts.Pause == 0 {
		opts.Pause = time.Minute
	}
	if opts.Scan == 0 {
		opts.Scan = 10 * time.Second
	}
	if opts.Client == nil {
		opts.Client = &http.Client{Timeout: requestTime}
	}

	client := *opts.Client
	client.Transport = observer{cmp.Or(client.Transport, http.DefaultTransport)}
	i := &Issuer{
		opts:      issuerOptions{opts, store.opts.Now},
		store:     store,
		client:    &client,
		orders:    rate.NewLimiter(opts.Orders, opts.Burst),
		questions: rate.NewLimiter(20, 20),
		wake:      make(chan struct{}, 1),
		waiting:   make(map[string]*wait),
	}

	set := metric.NewSet("certificates")
	i.metrics.issued = set.CounterVec("orders_total", "Certificates ordered by this node as the leader, by result: issued, renewed or failed.", "result")
	i.metrics.challenges = set.CounterVec("challenges_total", "ACME challenges answered by this node, by type.", "type")
	set.MustRegister(store.opts.Registerer)

	store.issuer = i
	return i
}

// directories returns the URLs of the issuers.
func (i *Issuer) directories() []string {
	if len(i.opts.Directories) == 0 && i.opts.LetsEncrypt != "" {
		if a := i.store.opts.View().Address(); a != nil && a.LetsEncrypt {
			return []string{i.opts.LetsEncrypt}
		}
	}
	return i.opts.Directories
}

// Issues reports whether this node has an issuer.
func (i *Issuer) Issues() bool { return len(i.directories()) > 0 }

// Order requests a certificate for a name, as a handshake does. Call [Store.Of] to get the result.
func (i *Issuer) Order(ctx context.Context, name string) { _ = i.obtain(ctx, name) }

// Wake makes the leader check for due certificates, after a domain has changed.
func (i *Issuer) Wake() { loop.Wake(i.wake) }

// propose commits operations in the term, and returns once this node's catalog has them.
func (i *Issuer) propose(ctx context.Context, term uint64, ops ...catalog.Op) (catalog.Result, error) {
	actor := catalog.Actor{Kind: "node", ID: i.opts.Self, Name: "certificates", Operator: true}
	result, err := i.opts.ProposeAs(ctx, term, catalog.NewCommand(i.opts.now(), actor, ops...))
	if err != nil {
		return result, err
	}
	return result, i.awaitCatalog(ctx, func(v *catalog.View) bool { return v.Version() >= result.Version })
}

// awaitCatalog waits until the condition is true for this node's catalog.
func (i *Issuer) awaitCatalog(ctx context.Context, condition func(*catalog.View) bool) error {
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for !condition(i.store.opts.View()) {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// Certifiable reports whether public issuers can issue certificates for a name.
func Certifiable(name string) bool {
	return net.ParseIP(name) == nil && !strings.HasPrefix(name, "*.") && strings.Contains(name, ".") && certmagic.SubjectQualifiesForPublicCert(name)
}

// need returns when to order a certificate for a name; the zero time means now. needed is false if the
// name isn't served, doesn't point here yet, or has another certificate.
func (i *Issuer) need(view *catalog.View, name string) (at time.Time, needed bool) {
	now := i.opts.now()
	if rest, wild := strings.CutPrefix(name, "*."); wild {
		canOrder := Certifiable(rest) && i.byDNS(name) && slices.Contains(i.store.names().wildcards(), name)
		if !canOrder {
			return time.Time{}, false
		}
	} else {
		if _, _, serves := i.store.opts.Names.Owner(view, name); !serves || !Certifiable(name) {
			return time.Time{}, false
		}
		if i.store.opts.Names.ReadyDomain(view, name) != nil {
			return time.Time{}, false
		}
		if now.Before(i.coveredUntil(view, wildcard(name))) {
			return time.Time{}, false
		}
	}

	for _, n := range covering(name) {
		f, ok := i.store.about(view, ownPrefix+n)
		hasUpload := ok && now.Before(f.handover()) && i.store.mayServe(view, f, name)
		if hasUpload {
			return time.Time{}, false
		}
	}

	f, ok := i.store.about(view, acmePrefix+name)
	if !ok {
		return time.Time{}, true
	}
	return f.renewal(), true
}

// coveredUntil returns the time from which the hosts below a wildcard need their own certificates. If the wildcard certificate
// can't be renewed, that is its usual renewal time. Otherwise, it is the time at which the renewal is overdue.
func (i *Issuer) coveredUntil(view *catalog.View, w string) time.Time {
	f, ok := i.store.about(view, acmePrefix+w)
	if !ok {
		return time.Time{}
	}
	if _, renewable := i.need(view, w); renewable {
		return f.latest()
	}
	return f.renewal()
}

// renewal returns the time after two thirds of the certificate's lifetime.
func (f facts) renewal() time.Time { return f.to.Add(-f.life() / 3) }

// latest returns the latest time to renew a certificate. It leaves a sixth of the lifetime for retries.
func (f facts) latest() time.Time { return f.to.Add(-f.life() / 6) }

// handover returns when to order a successor for an uploaded certificate. For a 90-day certificate, that is one day before it
// expires, which leaves time for retries.
func (f facts) handover() time.Time {
	return f.to.Add(-min(max(f.life()/90, 10*time.Minute), 72*time.Hour))
}

func (f facts) life() time.Duration { return f.to.Sub(f.from) }

// earlyPause is the minimum age at which a certificate may be replaced early if its predecessor was replaced early too. The pause
// doubles with each further early replacement, because Let's Encrypt issues only five certificates a week for a name.
const earlyPause = 48 * time.Hour

// earliest returns the earliest time at which a certificate may be replaced, given its scheduled renewal time. This keeps a
// wrong clock, or wrong suggestions from the issuer, from causing orders in quick succession. An issuer's first request to
// replace a new certificate is followed without delay.
func (f facts) earliest(due time.Time) time.Time {
	switch {
	case due.Sub(f.from) >= f.life()/4:
		return f.set.Add(f.life() / 4)
	case f.early > 0:
		return f.set.Add(min(f.life()/3, earlyPause<<min(f.early-1, 8)))
	}
	return due
}

// wait is a request for a certificate, shared by all handshakes for the same name.
type wait struct {
	done chan struct{}
	err  error
}

// checkSwitch starts checking a domain in the state [catalog.Ready], because a handshake may be the first sign that its DNS record
// was switched to the gateway. It returns a channel that is closed when the check ends, or nil for other names.
func (i *Issuer) checkSwitch(name string) <-chan struct{} {
	d := i.store.opts.Names.ReadyDomain(i.store.opts.View(), name)
	if d == nil || i.opts.CheckSwitch == nil {
		return nil
	}
	return i.opts.CheckSwitch(d)
}

// obtainAfter is like obtain, but first waits for a domain check to close the channel "checked". The channel may be nil.
func (i *Issuer) obtainAfter(ctx context.Context, checked <-chan struct{}, name string) error {
	if checked == nil || !i.Issues() {
		return i.obtain(ctx, name)
	}

	ctx, cancel := context.WithTimeout(ctx, leaderTimeout) // for both steps
	defer cancel()
	select {
	case <-checked:
		return i.obtain(ctx, name)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// obtain asks the leader to order a certificate for a served name, and returns once this node has it.
// Concurrent handshakes for the same name share one request.
func (i *Issuer) obtain(ctx context.Context, name string) error {
	view := i.store.opts.View()
	if _, needed := i.need(view, name); !needed || !i.Issues() {
		return errNotServed
	}
	if s, ok := i.failure(view, name); ok && s.pauses(i.opts.now()) {
		return fmt.Errorf("%w: %s", errLater, s.Error)
	}

	i.mu.Lock()
	w := i.waiting[name]
	if w == nil {
		w = &wait{done: make(chan struct{})}
		i.waiting[name] = w

		// Continue if the first client disconnects, because others may wait, too.
		ctx := context.WithoutCancel(ctx)
		go func() {
			ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
			defer cancel()
			w.err = i.ask(ctx, pathObtain, nameRequest{name, versionOf(view, acmePrefix+name)}, nil)
			if w.err == nil {
				w.err = i.awaitCatalog(ctx, func(*catalog.View) bool { return i.store.find(name).valid() })
			}

			i.mu.Lock()
			delete(i.waiting, name)
			i.mu.Unlock()
			close(w.done)
		}()
	}
	i.mu.Unlock()

	select {
	case <-w.done:
		return w.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

var (
	errNotServed = errors.New("no domain is served at this name")
	errLater     = errors.New("the next attempt is scheduled for later")
	errValid     = errors.New("the certificate is valid by the leader's clock; check the clock of this node")
	errClock     = errors.New("the newest certificate is not valid by the leader's clock; check that clock")
	errNotLeader = errors.New("this node is not the leader")
	errTooOften  = errors.New("too many certificate requests to the leader")
)

// failure returns the reason why there is no certificate, or no newer one.
func (i *Issuer) failure(view *catalog.View, name string) (s state, failed bool) {
	failed, err := unseal(view, i.store.opts.Sealer, statePrefix+name, &s)
	return s, failed && err == nil
}
