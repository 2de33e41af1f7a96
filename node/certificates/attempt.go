package certificates

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/trust"
)

// get orders a certificate if it is still due when a slot is free.
func (t *term) get(name string) error {
	// Retries have their own limit, and so have the other orders of each owner. So names whose validation fails slowly can't take all
	// slots and delay other names.
	view, _, urgent, _ := t.next(name)
	switch domain := view.ServingDomain(name); {
	case urgent:
	case t.failedBefore(name):
		if !t.acquire(t.retries) {
			return errNotLeader
		}
		defer func() { <-t.retries }()
	case domain != nil:
		release, err := t.firstOrders.Take(t.ctx, domain.Owner, 1)
		if err != nil {
			return errNotLeader
		}
		defer release()
	}

	if !t.acquire(t.slots) {
		return errNotLeader
	}
	defer func() { <-t.slots }()

	view, at, urgent, needed := t.next(name)
	if !needed {
		return errNotServed
	}
	isDue := !at.After(t.i.opts.now())
	if isDue && !urgent && t.askIssuer(name) {
		at, _, _ = t.due(view, name)
	}
	now := t.i.opts.now()
	if at.After(now) {
		return nil
	}

	before, until := t.paused(view, name)
	ahead := before.At.Sub(now)
	switch {
	case ahead > 0 && !urgent:
		return errors.Join(errLater, t.store(view, name, before.earlier(ahead)))
	case now.Before(until) && !urgent:
		return fmt.Errorf("%w: %s", errLater, before.Error)
	}

	log := t.i.store.opts.Logger
	version := versionOf(view, acmePrefix+name)
	o, started := t.begin(view, name, before)
	o.requested, o.urgent = t.requested(name, version), urgent
	if err := t.store(view, name, started); err != nil {
		log.Warn("cannot store an attempt, so no certificate is ordered", "domain", name, "err", err)
		return err
	}
	if versionOf(t.view(), acmePrefix+name) != version {
		return nil // the last leader stored one in the meantime
	}

	ctx, cancel := context.WithTimeout(t.ctx, jobTime)
	defer cancel()
	result := "issued"
	if version != 0 {
		result = "renewed"
	}
	err := t.issue(ctx, o)
	if t.ctx.Err() != nil {
		return errNotLeader
	}

	isStored := err == nil || versionOf(t.view(), acmePrefix+name) != version // the answer to the write may have been lost
	if isStored {
		t.i.metrics.issued.WithLabelValues(result).Inc()
		log.Info("certificate in use", "how", result, "domain", name, "elapsed", t.i.opts.now().Sub(now))
		return nil
	}

	if urgent { // the operator gets the error; the next attempt is made as after any failure
		t.renewEarly(name, version, false)
	}
	t.i.metrics.issued.WithLabelValues("failed").Inc()

	if o.answered {
		before.Validations = started.Validations
	}
	before.Orders = o.state.Orders
	s := t.failed(view, name, before, err)
	log.Warn("certificate was not issued", "domain", name, "attempts", s.Attempts, "next", s.Next, "err", err)
	if storing := t.store(t.view(), name, s); storing != nil {
		log.Warn("cannot save the failed attempt", "domain", name, "err", storing)
	}
	return err
}

// next returns the newest catalog and what [term.due] returns for it.
func (t *term) next(name string) (view *catalog.View, at time.Time, urgent, needed bool) {
	view = t.view()
	at, urgent, needed = t.due(view, name)
	return view, at, urgent, needed
}

func (t *term) failedBefore(name string) bool {
	return t.view().SecretByName(statePrefix+name) != nil
}

// acquire waits for a free slot. It returns false if the term ends first.
func (t *term) acquire(slots chan struct{}) bool {
	select {
	case slots <- struct{}{}:
		return true
	case <-t.ctx.Done():
		return false
	}
}

// attempt is an attempt to get one certificate.
type attempt struct {
	name  string
	types int // maximum number of challenge types to try, as each failed validation counts
	first int // the type to begin with, in alphabetical order

	state state // as stored while the attempt lasts; Orders is not nil

	revocation uint64 // the result of [term.revocationOf] when the attempt began

	requested bool // by an operator
	urgent    bool // the operator is waiting
	answered  bool // an issuer accepted or refused the order, so that validations may have failed
}

// solvers selects the solvers for the challenge types that this attempt tries.
func (o *attempt) solvers(all map[string]acmez.Solver) map[string]acmez.Solver {
	types := slices.Sorted(maps.Keys(all))
	some := make(map[string]acmez.Solver, len(types))
	for n := range min(o.types, len(types)) {
		next := types[(o.first+n)%len(types)]
		some[next] = all[next]
	}
	return some
}

// Let's Encrypt allows five failed validations of a name per hour. The fifth is left to operators.
const (
	maxValidations   = 4
	validationWindow = time.Hour
)

// begin prepares the next attempt for a name. It also returns the state that must be stored before the order is placed.
func (t *term) begin(view *catalog.View, name string, before state) (*attempt, state) {
	now := t.i.opts.now().UTC()
	recent := before.recent(now)
	o := &attempt{name: name, first: before.Attempts, revocation: t.revocationOf(view, name)}
	if !before.Resume.IsZero() {
		o.first = max(before.Attempts-1, 0) // the last attempt was interrupted, so its type hasn't failed
	}
	// A first failure is often specific to the challenge type, for example a closed port. Repeated failures usually aren't, so
	// the remaining validations are then better spent on several attempts than on several types.
	o.types = max((maxValidations-len(recent))/2, 1)

	s := before
	s.Attempts++
	s.At, s.Next = now, now
	s.Validations = recent
	for range min(o.types, len(t.i.solvers(t.number, []string{name}))) {
		s.Validations = append(s.Validations, now)
	}
	if s.Error == "" {
		s.Error = "the order was interrupted"
	}

	s.Resume = now // an interrupted first attempt is repeated at once: the leader may have stopped by chance
	if before.Attempts > 0 {
		s.Resume = t.retry(view, name, s, before.Attempts-1)
	}

	s.Orders = make(map[string]validatedOrder)
	maps.Copy(s.Orders, before.Orders)
	o.state = s
	return o, s
}

// store stores the state of a name, unless the stored state has changed since view was taken.
func (t *term) store(view *catalog.View, name string, s state) error {
	op, err := sealOp(view, t.i.store.opts.Sealer, statePrefix+name, s)
	if err != nil {
		return err
	}
	version := versionOf(view, statePrefix+name)
	op.IfVersion = &version
	result, err := t.i.propose(t.ctx, t.number, op)
	return errors.Join(err, result.Err())
}

// issue gets a certificate with a new key from the first issuer that provides one, and stores
// it in the catalog. The catalog rejects it if another node has become the leader.
func (t *term) issue(ctx context.Context, o *attempt) error {
	cert, err := t.order(ctx, o)
	if err != nil {
		return err
	}

	view := t.view()
	if t.revocationOf(view, o.name) != o.revocation {
		return errors.New("the new certificate's key is older than the request to revoke the old one")
	}

	put, err := sealOp(view, t.i.store.opts.Sealer, acmePrefix+o.name, cert)
	if err != nil {
		return err
	}
	ops := []catalog.Op{put}
	if state, ok := deleteOp(view, statePrefix+o.name); ok {
		ops = append(ops, state)
	}

	result, err := t.i.propose(ctx, t.number, ops...)
	if err = errors.Join(err, result.Err()); err != nil {
		return fmt.Errorf("the certificate was issued but could not be stored: %w", err)
	}
	return nil
}

// order gets a certificate from the issuers in turn.
func (t *term) order(ctx context.Context, o *attempt) (stored, error) {
	old, _ := t.i.store.open(t.view(), acmePrefix+o.name)
	var failed []error
	for _, a := range t.authorities {
		chain, key, err := t.orderFrom(ctx, a, o, old)
		if err == nil {
			_, err = parsePair(chain, []byte(key))
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", a.host(), err))
			continue
		}

		cert := stored{Issuer: a.key(), Certificate: string(chain), Key: key, SetAt: t.i.opts.now().UTC()}
		isEarly := old.pair != nil && cert.SetAt.Before(old.set.Add(old.life()/2))
		if isEarly {
			cert.Early = old.early
			if !o.requested { // an early renewal that an operator requested isn't a fault
				cert.Early++
			}
		}
		return cert, nil
	}
	return stored{}, errors.Join(failed...)
}

// These constants limit how long the leader retries downloading an issued certificate before it orders another. Let's Encrypt
// issues only five certificates a week for a name.
const (
	downloadTime      = 48 * time.Hour
	shortDownloadTime = time.Hour // if the old certificate is missing, expires soon, or must be replaced
)

// orderFrom returns a certificate's chain and key in PEM. It downloads the certificate of an earlier order if the issuer still has
// it, and otherwise places a new order. old is the certificate to replace, or the zero value.
func (t *term) orderFrom(ctx context.Context, a *authority, o *attempt, old parsed) (chain []byte, key string, err error) {
	now := t.i.opts.now()
	wait, replaces := downloadTime, old.issuedBy(a)
	isNeededSoon := o.requested || old.pair == nil || !now.Before(old.latest())
	if isNeededSoon {
		wait = shortDownloadTime
		if o.state.Attempts%2 == 0 {
			replaces = nil // naming the old certificate may cause the failures, whatever the issuer reports
		}
	}

	if earlier, ok := o.state.Orders[a.key()]; ok {
		chain, failure := a.download(ctx, earlier.URL)
		pair, _ := parsePair(chain, []byte(earlier.Key))
		switch {
		case earlier.Revocation != o.revocation: // this order's key may have leaked along with the old certificate's key
			if pair != nil {
				if _, err := t.scheduleRevocation(ctx, pair.Leaf.Raw); err != nil {
					return nil, "", err
				}
			} else if failure != nil {
				t.i.store.opts.Logger.Warn("cannot revoke the certificate of an unfinished order; ask the issuer to revoke it", "domain", o.name, "order", earlier.URL, "err", failure)
			}
			delete(o.state.Orders, a.key())
		case pair != nil && now.Before(facts{from: pair.Leaf.NotBefore, to: pair.Leaf.NotAfter}.renewal()):
			return chain, earlier.Key, nil
		case failure == nil:
			delete(o.state.Orders, a.key())
		case !o.urgent && now.Sub(earlier.At).Abs() <= wait:
			return nil, "", failure
		} // otherwise, the earlier order is kept until the issuer accepts a new one
	}

	signer, key, err := newKey()
	if err != nil {
		return nil, "", err
	}
	csr, err := acmez.NewCSR(signer, []string{o.name})
	if err != nil {
		return nil, "", err
	}

	chain, err = a.order(ctx, o, csr, replaces, func(url string) error {
		o.state.Orders[a.key()] = validatedOrder{URL: url, Key: key, At: t.i.opts.now().UTC(), Revocation: o.revocation}
		return t.store(t.view(), o.name, o.state)
	})
	return chain, key, err
}

// failed returns the state to store after a failed attempt. If every issuer has imposed a rate limit, the next attempt is
// scheduled for when the first limit ends. That doesn't apply if an earlier order may still have a certificate to download.
func (t *term) failed(view *catalog.View, name string, before state, err error) state {
	now := t.i.opts.now()
	s := state{Attempts: before.Attempts + 1, Error: trust.Explain(shorten(err.Error())), At: now.UTC(), Validations: before.Validations, Orders: before.Orders}
	if until := t.limitedUntil(view, name); !until.IsZero() && len(s.Orders) == 0 {
		s.Next = until.UTC()
		return s
	}
	s.Next = t.retry(view, name, s, before.Attempts)
	return s
}

// retry returns when to try again. The pause doubles with each failure, and is never more than an
// eighth of the time that the old certificate has left. It is longer if too many validations would fail.
func (t *term) retry(view *catalog.View, name string, s state, failures int) time.Time {
	pause := min(t.i.opts.Pause<<min(failures, 16), maxPause)
	window := validationWindow
	if f, ok := t.i.store.about(view, acmePrefix+name); ok {
		if left := f.to.Sub(s.At) / 8; left > 0 {
			pause = max(min(pause, left), min(t.i.opts.Pause, left))
		}
		window = min(window, f.life()/4) // issuers of certificates for minutes have other limits
	}

	next := s.At.Add(pause)
	if n := len(s.Validations) - maxValidations; n >= 0 {
		if free := s.Validations[n].Add(window); free.After(next) {
			next = free
		}
	}
	return next.UTC()
}

// earlier returns the state with all its times moved back by a duration. Without this correction, a clock that was ahead could
// delay the next attempt indefinitely.
func (s state) earlier(by time.Duration) state {
	s.At, s.Next = s.At.Add(-by), s.Next.Add(-by)
	if !s.Resume.IsZero() {
		s.Resume = s.Resume.Add(-by)
	}
	s.Validations = slices.Clone(s.Validations)
	for i := range s.Validations {
		s.Validations[i] = s.Validations[i].Add(-by)
	}
	return s
}

// recent returns the times of possible failed validations that still count.
func (s state) recent(now time.Time) []time.Time {
	return slices.DeleteFunc(slices.Clone(s.Validations), func(at time.Time) bool { return at.After(now) || now.Sub(at) >= validationWindow })
}

// active reports whether the order may still be in progress.
func (s state) active(now time.Time) bool { return !s.Resume.IsZero() && now.Sub(s.At).Abs() < jobTime }

// pauses reports whether it is too early for the next attempt. If the last attempt appears to be in the future, a clock was wrong.
// In that case, pauses returns false, and leaves the decision to the leader; see [term.get].
func (s state) pauses(now time.Time) bool { return !s.At.After(now) && now.Before(s.Next) }

// paused returns the state of a name's last attempt, and the earliest time for the next attempt. Rate limits that other names ran
// into apply only after this name has failed once, because that stored failure shows the owner why there is no certificate.
func (t *term) paused(view *catalog.View, name string) (s state, until time.Time) {
	s, failed := t.i.failure(view, name)
	if !failed || s.At.After(t.i.opts.now()) { // the clock was wrong then; see [term.get]
		return s, time.Time{}
	}

	until = s.Next
	if s.Resume.After(until) {
		until = s.Resume
	}
	if limited := t.limitedUntil(view, name); limited.After(until) && len(s.Orders) == 0 {
		until = limited
	}
	return s, until
}

// limitedUntil returns when the first issuer will accept an order for a name again, or the zero time
// if one does now.
func (t *term) limitedUntil(view *catalog.View, name string) (first time.Time) {
	f, _ := t.i.store.about(view, acmePrefix+name)
	for _, a := range t.authorities {
		until := a.limited(name, f.issuer == a.key()).until
		if until.IsZero() {
			return time.Time{}
		}
		if first.IsZero() || until.Before(first) {
			first = until
		}
	}
	if first.IsZero() {
		return first
	}

	now := t.i.opts.now()
	return now.Add(first.Sub(now)) // Sub uses the monotonic clock, so the result is correct even if the wall clock was changed
}

// shorten limits the length of an error's text.
func shorten(text string) string {
	const limit = 600
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > limit {
		text = strings.ToValidUTF8(text[:limit], "") + "…"
	}
	return text
}
