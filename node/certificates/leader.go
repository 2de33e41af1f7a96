package certificates

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/routing/origin"
)

// term holds the state and duties of this node while it is the leader.
type term struct {
	i           *Issuer
	number      uint64
	ctx         context.Context
	slots       chan struct{}     // for active orders
	retries     chan struct{}     // for orders after a failure, which also need a slot
	firstOrders *origin.HostLimit // by owner; for the other orders, which also need a slot
	work        sync.WaitGroup
	authorities []*authority

	mu       sync.Mutex // guards what follows
	ended    bool
	jobs     map[string]*job
	renewals map[string]renewal // by name

	scanAt time.Time // when to scan again at the latest; only the scanning goroutine uses it
}

// job is an order for one certificate.
type job struct {
	done chan struct{}
	err  error
}

func (j *job) wait(ctx context.Context) error {
	select {
	case <-j.done:
		return j.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func newTerm(ctx context.Context, i *Issuer, number uint64) *term {
	t := &term{
		i:           i,
		number:      number,
		ctx:         ctx,
		slots:       make(chan struct{}, i.opts.Workers),
		retries:     make(chan struct{}, max(i.opts.Workers/2, 1)),
		firstOrders: origin.NewHostLimit(int64(max((i.opts.Workers-1)/2, 1))), // with the retries, one owner still leaves a slot
		jobs:        make(map[string]*job),
		renewals:    make(map[string]renewal),
	}
	for _, d := range i.directories() {
		t.authorities = append(t.authorities, newAuthority(i, d, number))
	}
	return t
}

// view returns this node's newest catalog. Two calls may return different versions.
func (t *term) view() *catalog.View { return t.i.store.opts.View() }

// Run performs the leader's duties until the context ends, and then waits for active orders.
func (i *Issuer) Run(ctx context.Context, number uint64) error {
	for !i.Issues() {
		select {
		case <-i.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}

	t := newTerm(ctx, i, number)
	if err := t.makeAccount(); err != nil {
		return err
	}

	i.mu.Lock()
	i.term = t
	i.mu.Unlock()
	defer func() {
		i.mu.Lock()
		i.term = nil
		i.mu.Unlock()

		t.mu.Lock()
		t.ended = true
		t.mu.Unlock()

		t.work.Wait()
	}()

	t.work.Go(t.askIssuers)
	t.work.Go(func() { t.repeat("change the ACME account key", t.moveAccount) })
	t.work.Go(func() { t.repeat("revoke certificates", t.finishRevocations) })

	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		t.scan()
		timer.Reset(max(min(i.opts.Scan, t.scanAt.Sub(i.opts.now())), minScan))
		select {
		case <-timer.C:
		case <-i.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// repeat runs a task regularly until the term ends, and less often while it fails.
func (t *term) repeat(name string, task func() error) {
	pause := t.i.opts.Scan
	for {
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-t.ctx.Done():
			timer.Stop()
			return
		}

		if err := task(); err != nil && t.ctx.Err() == nil {
			pause = min(2*pause, time.Hour)
			t.i.store.opts.Logger.Warn("a task of the leader failed; retrying", "task", name, "err", err, "pause", pause)
			continue
		}
		pause = t.i.opts.Scan
	}
}

// minScan is the minimum time between two scheduled scans.
const minScan = 250 * time.Millisecond

// want starts a job that requests a certificate, unless one is running.
func (t *term) want(name string) *job {
	t.mu.Lock()
	defer t.mu.Unlock()
	if j := t.jobs[name]; j != nil {
		return j
	}

	j := &job{done: make(chan struct{})}
	if t.ended {
		j.err = errNotLeader
		close(j.done)
		return j
	}

	t.jobs[name] = j
	t.work.Go(func() {
		j.err = t.get(name)
		t.mu.Lock()
		delete(t.jobs, name)
		t.mu.Unlock()
		close(j.done)
	})
	return j
}

// scan starts jobs for due certificates, and deletes obsolete ones.
func (t *term) scan() {
	view, now := t.view(), t.i.opts.now()
	t.scanAt = now.Add(t.i.opts.Scan)
	if !t.i.Issues() {
		return // the operator no longer accepts the terms
	}

	for d := range view.Domains() {
		if view.Address().Has(d.Name) && t.i.store.find(d.Name).pair == nil {
			continue // the DNS record may not exist yet; the address check or the first visit orders the certificate
		}
		if d.State.Serves() && t.isDue(view, d.Name, now) {
			t.want(d.Name)
		}
	}

	for _, name := range append(t.i.store.names().wildcards(), t.i.store.names().Base) {
		if t.i.byDNS(name) && t.isDue(view, name, now) {
			t.want(name)
		}
	}

	for secret := range view.Secrets(ownPrefix) { // also of hosts that aren't custom domains
		name := strings.TrimPrefix(secret.Name, ownPrefix)
		if _, _, serves := t.i.store.opts.Names.Owner(view, name); serves && t.isDue(view, name, now) {
			t.want(name)
		}
	}

	t.scanBelowWildcards(view, now)

	var changed []catalog.Op
	obsolete := func(secret *catalog.Secret) { // unless it changes in the meantime
		changed = append(changed, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindSecret, ID: secret.ID}, IfVersion: &secret.Version})
	}

	issued := t.lastIssued(view)
	for secret := range view.Secrets(acmePrefix) {
		name := strings.TrimPrefix(secret.Name, acmePrefix)
		_, _, serves := t.i.store.opts.Names.Owner(view, name)
		switch {
		case !serves: // includes wildcards, which hosts may still use
			// This node's clock may be wrong, so an issuer's clock must agree that the certificate has expired.
			f, ok := t.i.store.about(view, secret.Name)
			expiredLongAgo := ok && now.Sub(f.to) > obsoleteTime && issued.After(f.to)
			if expiredLongAgo {
				obsolete(secret)
			}
		case t.isDue(view, name, now):
			t.want(name)
		}
	}

	for secret := range view.Secrets(statePrefix) {
		name := strings.TrimPrefix(secret.Name, statePrefix)
		at, _, needed := t.due(view, name)
		s, _ := t.i.failure(view, name)

		switch {
		case !needed && len(s.recent(now)) > 0:
			// The issuer still counts the failed validations if the domain is added again. Keep them, but reset the attempts, so
			// that the domain is then tried as soon as the issuer's limit allows.
			if s.Attempts == 0 || s.active(now) {
				break
			}

			s.Attempts, s.Resume = 0, time.Time{}
			s.Next = t.retry(view, name, s, 0)
			if op, err := sealOp(view, t.i.store.opts.Sealer, secret.Name, s); err == nil {
				op.IfVersion = &secret.Version
				changed = append(changed, op)
			}
		case !needed || at.After(now) && !s.pauses(now) && !s.active(now):
			obsolete(secret)
		}
	}

	for secret := range view.Secrets(lockPrefix) {
		obsolete(secret)
	}

	if len(changed) > 0 {
		batch := changed[:min(len(changed), 500)]
		result, err := t.i.propose(t.ctx, t.number, batch...)
		if err != nil || len(result.Errors) > 0 {
			t.i.store.opts.Logger.Debug("cannot delete obsolete certificates; retrying later", "err", errors.Join(err, result.Err()))
		}
	}
}

// lastIssued returns when the newest certificate was issued, by its issuer's clock.
func (t *term) lastIssued(view *catalog.View) (last time.Time) {
	for secret := range view.Secrets(acmePrefix) {
		if f, ok := t.i.store.about(view, secret.Name); ok && f.from.After(last) {
			last = f.from
		}
	}
	return last
}

// scanBelowWildcards starts jobs for owners' hosts whose wildcard certificate is about to expire. Once the wildcard has expired,
// a host gets its certificate at the first visit. Let's Encrypt issues 50 certificates a week for a domain, so hosts without
// packages wait until the hosts with packages have certificates and only a twelfth of the wildcard's lifetime is left.
func (t *term) scanBelowWildcards(view *catalog.View, now time.Time) {
	var unused []string
	waiting := false // a host with packages has no valid certificate of its own
	for _, prefix := range []string{acmePrefix, ownPrefix} {
		for secret := range view.Secrets(prefix + "*.") {
			parent := strings.TrimPrefix(secret.Name, prefix+"*.")
			f, ok := t.i.store.about(view, secret.Name)
			if !ok || !t.i.store.names().Parent(parent) {
				continue
			}
			expiresSoon := !now.Before(f.renewal()) && now.Before(f.to)
			if !expiresSoon {
				continue
			}

			for host, used := range hostsBelow(view, parent) {
				if !used {
					if f.to.Sub(now) <= f.life()/12 {
						unused = append(unused, host)
					}
					continue
				}

				own, _ := t.i.store.about(view, acmePrefix+host)
				if _, needed := t.i.need(view, host); needed && !now.Before(own.to) {
					waiting = true
				}
				if t.isDue(view, host, now) {
					t.want(host)
				}
			}
		}
	}

	for _, host := range unused {
		if !waiting && t.isDue(view, host, now) {
			t.want(host)
		}
	}
}

// hostsBelow returns the hosts below docker.BASE or gateway.BASE, of all organizations and of users with
// packages, and whether each has packages or collections of its type.
func hostsBelow(view *catalog.View, parent string) map[string]bool {
	images := strings.HasPrefix(parent, dockerLabel+".")
	hosts := make(map[string]bool)
	add := func(owner string) {
		host := owner + "." + parent
		for range view.CollectionsOf(owner) {
			hosts[host] = images
		}
		for p := range view.PackagesOf(owner) {
			hasHostType := images == (p.Type == catalog.Docker)
			hosts[host] = hosts[host] || hasHostType
			if hosts[host] {
				return
			}
		}
	}

	for o := range view.Organizations() {
		hosts[o.Name+"."+parent] = false
		add(o.Name)
	}
	for u := range view.Users() {
		add(u.Name)
	}
	return hosts
}

// isDue reports whether to order a certificate for a served name now.
func (t *term) isDue(view *catalog.View, name string, now time.Time) bool {
	at, _, needed := t.due(view, name)
	if !needed {
		return false
	}

	if !at.After(now) {
		if t.i.subject(view, name) != name {
			return false // the wildcard's renewal hasn't failed, so rely on it, however old it looks by this node's clock
		}
		_, at = t.paused(view, name)
	}

	if at.After(now) && at.Before(t.scanAt) {
		t.scanAt = at
	}
	return !at.After(now)
}

// Paths of requests to the leader.
const (
	pathObtain     = "/v1/certificates/obtain"
	pathChallenge  = "/v1/certificates/challenge"
	pathThumbprint = "/v1/certificates/thumbprint"
	pathRecord     = "/v1/certificates/record"
	pathRenew      = "/v1/certificates/renew"
)

const codeNotLeader = "not_leader"

type nameRequest struct {
	Name    string `json:"name"`
	Version uint64 `json:"version,omitempty"` // version of the certificate that the calling node has, but considers invalid
}

type challengeAnswer struct {
	KeyAuthorization string `json:"key_authorization"`
}

type thumbprintAnswer struct {
	Thumbprint string `json:"thumbprint"`
}

// Handlers returns the handlers for requests from other nodes.
func (i *Issuer) Handlers() map[string]http.Handler {
	return map[string]http.Handler{
		pathObtain: rpc.Func(0, func(ctx context.Context, in nameRequest) (struct{}, error) {
			return struct{}{}, answered(i.take(ctx, in))
		}),
		pathChallenge: rpc.Func(0, func(_ context.Context, in nameRequest) (challengeAnswer, error) {
			return challengeAnswer{i.pending.get(in.Name)}, answered(i.leads())
		}),
		pathRecord: rpc.Func(0, func(_ context.Context, in nameRequest) (dnsRecord, error) {
			value, err := i.localRecord(in.Name)
			return dnsRecord{value}, errors.Join(err, answered(i.leads()))
		}),
		pathRenew: rpc.Func(0, func(ctx context.Context, in renewRequest) (struct{}, error) {
			return struct{}{}, answered(i.renew(ctx, in))
		}),
		pathThumbprint: rpc.Func(0, func(context.Context, struct{}) (thumbprintAnswer, error) {
			a, err := i.account()
			if a == nil {
				return thumbprintAnswer{}, rpc.Errorf(rpc.CodeUnavailable, "no ACME account key yet (%v)", err)
			}
			return thumbprintAnswer{a.thumbprint}, nil
		}),
	}
}

func answered(err error) error {
	if errors.Is(err, errNotLeader) {
		return rpc.Errorf(codeNotLeader, "%v", err)
	}
	return err
}

func (i *Issuer) leads() error {
	if i.leading() == nil {
		return errNotLeader
	}
	return nil
}

// leading returns the current term, or nil if this node is not the leader.
func (i *Issuer) leading() *term {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.term
}

// take handles another node's request for a certificate.
func (i *Issuer) take(ctx context.Context, in nameRequest) error {
	t, name := i.leading(), in.Name
	if t == nil {
		return errNotLeader
	}

	// The other node got this name from a client, so check that the name really needs a certificate.
	view := i.store.opts.View()
	at, _, needed := t.due(view, name)
	if !needed || at.After(i.opts.now()) {
		switch {
		case !needed:
			return errNotServed
		case in.Version != 0 && in.Version == versionOf(view, acmePrefix+name):
			return errValid
		}
		return nil // the certificate exists, and will be replicated to the calling node
	}

	subject := i.subject(view, name)
	if subject != name && t.want(subject).wait(ctx) == nil {
		if !i.store.find(name).valid() {
			return errClock
		}
		return nil
	}
	return t.want(name).wait(ctx)
}

// askPause is the time between two attempts to reach the leader.
const askPause = 100 * time.Millisecond

// ask sends a request to the current leader, and retries if the leader changes.
func (i *Issuer) ask(ctx context.Context, path string, in, out any) error {
	for {
		err := error(errNotLeader)
		switch leader := i.opts.Leader(); leader {
		case "":
		case i.opts.Self:
			switch path {
			case pathObtain:
				err = i.take(ctx, in.(nameRequest))
			case pathRenew:
				err = i.renew(ctx, in.(renewRequest))
			default:
				return i.leads() // this node has already looked in its own catalog
			}
		default:
			err = i.opts.Call(ctx, leader, path, in, out)
		}
		if err == nil {
			return nil
		}

		missedLeader := errors.Is(err, errNotLeader) || errors.Is(err, rpc.ErrUnreachable) || rpc.CodeOf(err) == codeNotLeader
		if !missedLeader {
			return err
		}

		timer := time.NewTimer(askPause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return errors.Join(context.Cause(ctx), err)
		}
	}
}
