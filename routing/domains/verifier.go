// Package domains determines who owns a domain name: it checks whether DNS records prove a
// claim and point clients to this gateway, and describes what to change.
//
// The leader performs the checks, as one of its duties. Their results are in the catalog, so
// that every node can show them and the next leader can continue.
//
// A claim is proved by a TXT record whose name contains the owner's name and whose value is unique to the claim. So a name that
// still points here because of a forgotten CNAME can't be taken over: only someone who can change its zone can claim it. The proof
// alone gets a new claim served, so that a domain in use can move here without a gap. state.go has the rules.
package domains

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/metric"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// Options configure a [Verifier].
type Options struct {
	View func() *catalog.View

	// Propose commits a command from any node. ProposeAs commits it only while this node is the leader in the given term. Shown
	// waits until this node's catalog has reached the given version.
	Propose   func(ctx context.Context, cmd *catalog.Command) (catalog.Result, error)
	ProposeAs func(ctx context.Context, term uint64, cmd *catalog.Command) (catalog.Result, error)
	Shown     func(ctx context.Context, version uint64) error

	Resolver *Resolver
	Base     string              // the node's base domain, in canonical form; see [catalog.Address.Base]
	Members  func() []netip.Addr // addresses of the cluster's nodes; if nil, only the addresses that Base resolves to count

	// Answers reports whether the cluster answers at name, which is the gateway's current or former address, even if DNS points
	// the name to a CDN or proxy. It may be nil.
	Answers func(ctx context.Context, name string) bool

	// Certificate returns the certificate of a name. It may be nil.
	Certificate func(name string) Certificate

	// Grace is how long a domain is served after its DNS records disappear.
	Grace time.Duration

	Now        func() time.Time // nil: time.Now
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// Limits of the checks.
const (
	workers      = 16               // concurrent checks
	ownerWorkers = workers / 2      // for the claims of one owner
	checkTimeout = 45 * time.Second // timeout for one name
	scanPause    = time.Minute      // maximum time between two scheduled passes
	leastScan    = 200 * time.Millisecond
)

// Verifier checks the DNS records of domains, as a duty of the leader, and provides the results
// on every node.
type Verifier struct {
	opts     Options
	wake     chan struct{}
	looks    *prometheus.CounterVec
	switches switchChecks
}

// New returns a verifier.
func New(opts Options) *Verifier {
	if opts.Now == nil {
		opts.Now = time.Now
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	set := metric.NewSet("domains")
	v := &Verifier{
		opts: opts, wake: make(chan struct{}, 1), switches: newSwitchChecks(),
		looks: set.CounterVec("checks_total", "DNS checks of domains by this node as the leader, by the resulting state.", "state"),
	}
	set.MustRegister(opts.Registerer)
	return v
}

// base returns the gateway's own name.
func (v *Verifier) base() string { return v.opts.View().Address().Base(v.opts.Base) }

func (v *Verifier) records() *records {
	return &records{resolver: v.opts.Resolver, base: v.base(), members: v.opts.Members}
}

// Committed makes the leader start the checks that are due after claims have changed or a check
// was requested.
func (v *Verifier) Committed(changes []catalog.Change) {
	if !slices.ContainsFunc(changes, func(c catalog.Change) bool {
		asked, _ := c.After.(*catalog.DomainCheck)
		return c.Kind == catalog.KindDomain || asked != nil && asked.Next.IsZero()
	}) {
		return
	}
	loop.Wake(v.wake)
}

// Run performs the checks while this node is the leader. It returns when the context has ended and all
// checks are done.
func (v *Verifier) Run(ctx context.Context, term uint64) error {
	var claims claimQueue
	done := make(chan string)
	timer := time.NewTimer(0)
	defer timer.Stop()
	started := v.opts.Now()
	for {
		for ctx.Err() == nil {
			id := claims.start(v.opts.View())
			if id == "" {
				break
			}
			go func() {
				defer func() { done <- id }()
				v.checkClaim(ctx, term, id)
			}()
		}

		select {
		case id := <-done:
			claims.finish(id)
			continue
		case <-v.wake:
		case <-timer.C:
		case <-ctx.Done():
			for range claims.running {
				<-done
			}
			return context.Cause(ctx)
		}

		due, next := v.due(started)
		claims.replace(due)
		timer.Reset(max(next.Sub(v.opts.Now()), leastScan))
	}
}

// due lists the claims to check now, requested ones first, and returns when to call it again. The first check of a domain that an
// operator added before this node became the leader is delayed by firstPause. Such domains are served anyway, there may be
// thousands, and each check writes to the catalog.
func (v *Verifier) due(started time.Time) (ids []string, next time.Time) {
	view, now := v.opts.View(), v.opts.Now()
	next = now.Add(scanPause)
	var asked []string
	for d := range view.Domains() {
		seen := view.DomainCheck(d.ID)
		switch {
		case seen != nil && seen.Next.IsZero(), seen == nil && d.State == catalog.Pending:
			asked = append(asked, d.ID)
		case d.State == catalog.Asserted && seen != nil && seen.Target.Outcome == catalog.RecordRight: // served without a check
		case seen == nil && d.State == catalog.Asserted && d.CreatedAt.Before(started) && now.Before(started.Add(firstPause)):
			next = timex.Earliest(next, started.Add(firstPause))
		case isDue(seen, now), isUnblocked(view, d):
			ids = append(ids, d.ID)
		case seen.Next.Before(next):
			next = seen.Next
		}
	}
	return append(asked, ids...), next
}

// isDue reports whether the next check is due. last is the previous check, or nil. If last is dated in the future, a clock was
// wrong, so its schedule is ignored.
func isDue(last *catalog.DomainCheck, now time.Time) bool {
	return last == nil || !last.Next.After(now) || last.At.After(now)
}

// CheckBase checks whether hosts under the base domain point to this gateway. If owner isn't empty, it
// also checks that owner's hosts.
func (v *Verifier) CheckBase(ctx context.Context, owner string) catalog.DomainFinding {
	names := []string{v.base()}
	if owner != "" {
		names = append(names, owner+".docker."+v.base(), owner+".gateway."+v.base())
	}
	for _, name := range names {
		if found := v.records().target(ctx, name); found.Outcome != catalog.RecordRight {
			return found
		}
	}
	return finding(catalog.RecordRight, "")
}

// checkClaim checks one claim and stores the result. If the claim has changed in the meantime, the
// catalog rejects the result, and the claim is checked again.
func (v *Verifier) checkClaim(ctx context.Context, term uint64, id string) {
	view := v.opts.View()
	d, before := view.Domain(id), view.DomainCheck(id)
	if d == nil || !isDue(before, v.opts.Now()) && !isUnblocked(view, d) {
		return // the claim was deleted or checked after it was queued
	}
	looking, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var proof catalog.DomainFinding
	if d.State != catalog.Asserted {
		proof = v.records().proof(looking, d)
	}
	target := v.records().target(looking, d.Name)
	if _, err := netip.ParseAddr(d.Name); err == nil && d.State == catalog.Asserted {
		target = finding(catalog.RecordRight, "") // an operator's IP address has no records
	}
	if target.Outcome == catalog.RecordWrong && v.opts.View().Address().Has(d.Name) && v.opts.Answers != nil && v.opts.Answers(looking, d.Name) {
		target = finding(catalog.RecordRight, "") // behind a CDN or proxy
	}
	if ctx.Err() != nil {
		return
	}
	ops, state := v.write(view, d, before, proof, target)
	end := expiryOf(view, d)
	over := !end.IsZero() && end.Before(v.opts.Now()) && proof.Missed()
	if over {
		ops = []catalog.Op{{Delete: &catalog.Ref{Kind: catalog.KindDomain, ID: d.ID}, IfVersion: &d.Version}}
	}
	cmd := catalog.NewCommand(v.opts.Now(), catalog.Actor{Kind: "node", Name: "domains", Operator: true}, ops...)
	result, err := v.opts.ProposeAs(ctx, term, cmd)
	if err == nil {
		err = v.opts.Shown(ctx, result.Version)
	}
	if err = errors.Join(err, result.Err()); err != nil {
		if ctx.Err() == nil {
			v.opts.Logger.Debug("cannot save the result of a domain check", "domain", d.Name, "err", err)
		}
		return
	}
	if over {
		v.opts.Logger.Info("unverified domain claim expired", "domain", d.Name, "owner", d.Owner)
		return
	}
	v.looks.WithLabelValues(string(state)).Inc()
	if state != d.State {
		v.opts.Logger.Info("domain state changed", "domain", d.Name, "owner", d.Owner, "from", d.State, "to", state, "proof", proof.Text, "target", target.Text)
	}
}

// recentTime is the maximum age of a check that is reused for a new request, so that repeated
// requests don't cause load on name servers.
const recentTime = 3 * time.Second

// ErrUnknown is returned for a claim that doesn't exist.
var ErrUnknown = errors.New("domain not found")

// Check makes the leader check a claim now, and returns when this node has the result. The
// request is stored in the catalog, so it survives a change of the leader. If ctx ends first,
// the check still takes place.
//
// It returns [ErrUnknown] if the claim doesn't exist, and an error if the request can't be committed or ctx ends.
func (v *Verifier) Check(ctx context.Context, id string) error {
	return v.request(ctx, id, recentTime)
}

// request is like [Verifier.Check], but returns at once if the last check is more recent than maxAge.
func (v *Verifier) request(ctx context.Context, id string, maxAge time.Duration) error {
	for {
		view := v.opts.View()
		last := view.DomainCheck(id)
		switch {
		case view.Domain(id) == nil:
			return ErrUnknown
		case last != nil && last.Next.IsZero():
			return v.awaitCheck(ctx, id, last.Version)
		case last != nil && v.opts.Now().Sub(last.At).Abs() < maxAge:
			return nil
		}
		request := catalog.DomainCheck{ID: id}
		op := catalog.Op{DomainCheck: &request, IfVersion: new(uint64)}
		if last != nil {
			request, op.IfVersion = *last, &last.Version
			request.Next = time.Time{}
		}
		result, err := v.opts.Propose(ctx, catalog.NewCommand(v.opts.Now(), catalog.Actor{Kind: "node", Name: "domains", Operator: true}, op))
		if err != nil {
			return err
		}
		if len(result.Errors) == 0 {
			return v.awaitCheck(ctx, id, result.Version)
		}
		// A concurrent check or request came first, and this node is about to show its result.
		if err := v.awaitCheck(ctx, id, 0); err != nil {
			return err
		}
	}
}

// awaitCheck waits until this node's catalog contains a finished check of the claim whose version is greater than the parameter
// "after". If that parameter is zero, any finished check will do.
func (v *Verifier) awaitCheck(ctx context.Context, id string, after uint64) error {
	for range loop.NowAndEvery(ctx, 20*time.Millisecond) {
		view := v.opts.View()
		last := view.DomainCheck(id)
		switch {
		case view.Domain(id) == nil && view.Version() >= after:
			return ErrUnknown
		case last != nil && last.Version > after && !last.Next.IsZero():
			return nil
		}
	}
	return context.Cause(ctx)
}
