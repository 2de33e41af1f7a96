package certificates

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"golang.org/x/time/rate"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// renewal overrides when a name's current certificate is renewed. The default is after two thirds of its lifetime.
type renewal struct {
	version   uint64    // of the certificate's secret; 0: no certificate yet
	at        time.Time // in the window suggested by the issuer, or zero
	nextCheck time.Time // when to ask the issuer again
	early     bool      // renew now, because an operator requested it
	urgent    bool      // renew even during the pause after a failure, because the operator is waiting
}

// due returns when to order a certificate for a name. The zero time or one in the past means now.
// urgent is true if an operator is waiting for it. needed is false if the name needs none.
func (t *term) due(view *catalog.View, name string) (at time.Time, urgent, needed bool) {
	at, needed = t.i.need(view, name)

	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.renewals[name]
	switch {
	case r.version != versionOf(view, acmePrefix+name): // renewed since then
	case r.early:
		return time.Time{}, r.urgent, needed
	case !r.at.IsZero():
		at = r.at
	}

	if f, ok := t.i.store.about(view, acmePrefix+name); ok && !f.set.After(t.i.opts.now()) {
		if earliest := f.earliest(at); earliest.After(at) {
			at = earliest
		}
	}
	return at, false, needed
}

// renewEarly schedules the renewal of a version of a certificate for now.
func (t *term) renewEarly(name string, version uint64, urgent bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.renewals[name] = renewal{version: version, early: true, urgent: urgent}
}

// requested reports whether an operator asked to renew a version of a certificate.
func (t *term) requested(name string, version uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.renewals[name]
	return r.early && r.version == version
}

// renewRequest is an operator's request for a new certificate.
type renewRequest struct {
	Name    string `json:"name"`
	Version uint64 `json:"version"`          // of the certificate to renew, as in [renewal]: a repeated request renews once
	Revoke  []byte `json:"revoke,omitempty"` // the old certificate, DER: another leader may have replaced it already
	Leaked  bool   `json:"leaked,omitempty"` // set even without an old certificate, because keys of unfinished orders may have leaked
}

// renewTime is the maximum time that an operator waits.
const renewTime = 2 * time.Minute

// Renew asks the leader to replace the cluster's ACME certificate for a name by one with a new key, and returns once this node has
// it. If the old key may have leaked, the issuer then revokes the old certificate. If an issuer returns an error, the leader keeps
// retrying the replacement and the revocation. A leaked certificate that needs no successor is only revoked, and the result is
// what [Store.Of] returns.
//
// The error is a [*Mistake] for an invalid request, or comes from the issuers.
func (s *Store) Renew(ctx context.Context, domain string, leaked bool) (Info, error) {
	name, err := Canonical(domain)
	if err != nil {
		return Info{}, &Mistake{Field: "domain", Message: err.Error()}
	}
	i, view := s.issuer, s.opts.View()
	if i == nil || !i.Issues() {
		return Info{}, &Mistake{Field: "domain", Message: "this gateway doesn't request certificates; set --acme-directory"}
	}

	in := renewRequest{Name: name, Version: versionOf(view, acmePrefix+name), Leaked: leaked}
	if old, ok := s.open(view, acmePrefix+name); ok && leaked {
		in.Revoke = old.pair.Leaf.Raw
	}

	if s.opts.Names.ReadyDomain(view, name) != nil && in.Revoke == nil {
		return Info{}, &Mistake{Field: "domain", Message: name + " doesn't point to this gateway yet, so an issuer can't validate it; switch its DNS record, or upload its current certificate with `tallygate certificate set`"}
	}
	if _, needed := i.need(view, name); !needed && in.Revoke == nil {
		return Info{}, &Mistake{Field: "domain", Message: name + " needs no certificate from an issuer: it is not served, has an uploaded certificate, or is covered by a wildcard; run `tallygate certificate list`"}
	}

	ctx, cancel := context.WithTimeout(ctx, renewTime)
	defer cancel()
	if err := i.ask(ctx, pathRenew, in, nil); err != nil {
		return Info{}, err
	}

	err = i.awaitCatalog(ctx, func(view *catalog.View) bool {
		version := versionOf(view, acmePrefix+name)
		return version > in.Version || version == 0 && in.Revoke != nil
	})
	if err != nil {
		return Info{}, err
	}

	p, ok := s.open(s.opts.View(), acmePrefix+name)
	if !ok {
		served, _ := s.Of(name)
		return served, nil
	}
	owner, _, _ := s.opts.Names.Owner(view, name)
	return infoOf(name, owner, "acme", p.pair, s.opts.Now().UTC()), nil
}

// renew does the leader's part of [Store.Renew].
func (i *Issuer) renew(ctx context.Context, in renewRequest) error {
	t := i.leading()
	if t == nil {
		return errNotLeader
	}

	var leaked *x509.Certificate
	if len(in.Revoke) > 0 {
		var err error
		leaked, err = t.scheduleRevocation(ctx, in.Revoke)
		if err != nil {
			return err
		}
	}
	if in.Leaked && leaked == nil {
		if err := t.dropOrders(in.Name); err != nil {
			return err
		}
	}

	done := "the certificate was replaced"
	switch err := t.renewNow(ctx, in.Name, in.Version); {
	case leaked == nil:
		return err
	case errors.Is(err, errNotServed):
		done = "no new certificate is needed"
	case err != nil:
		return fmt.Errorf("the certificate is not replaced or revoked yet; the leader keeps trying: %w", err)
	}

	// Also finish the name's earlier revocations, which may have failed. Success must mean that no leaked key is still valid.
	for _, leaf := range t.revocations() {
		if !leaf.Equal(leaked) && !slices.Contains(leaf.DNSNames, in.Name) {
			continue
		}
		if err := t.revoke(ctx, leaf); err != nil {
			return fmt.Errorf("%s, but the old one is not revoked yet; the leader keeps trying: %w", done, err)
		}
	}
	return nil
}

// renewNow replaces a version of a certificate, even during the pause after a failure.
func (t *term) renewNow(ctx context.Context, name string, version uint64) (err error) {
	for range 2 { // the current attempt may have started before this request
		if versionOf(t.view(), acmePrefix+name) != version {
			return nil
		}

		t.renewEarly(name, version, true)
		err = t.want(name).wait(ctx)
		_, _, unseen, _ := t.next(name)
		if err != nil && !unseen {
			break
		}
	}
	return err
}

// issuedBy returns the certificate if the issuer issued it, or nil.
func (p parsed) issuedBy(a *authority) *x509.Certificate {
	if p.pair == nil || p.issuer != a.key() {
		return nil
	}
	return p.pair.Leaf
}

// Times and limits of requests for renewal suggestions.
const (
	askPeriod = time.Minute    // interval between checks for renewal suggestions
	askLeast  = time.Hour      // minimum time between two requests for a certificate
	askMost   = 24 * time.Hour // maximum time
	askTime   = 3 * time.Second
	askRate   = 5 // requests per second
)

// askIssuers keeps asking the issuers when to renew each certificate (RFC 9773). A window in the
// past means that the issuer revoked the certificate, or will soon.
func (t *term) askIssuers() {
	limit := rate.NewLimiter(askRate, 1)
	timer := time.NewTimer(0)
	defer timer.Stop()

	for {
		select {
		case <-timer.C:
		case <-t.ctx.Done():
			return
		}

		view := t.view()
		t.mu.Lock()
		maps.DeleteFunc(t.renewals, func(name string, r renewal) bool { return r.version != versionOf(view, acmePrefix+name) })
		t.mu.Unlock()

		for secret := range view.Secrets(acmePrefix) {
			name := strings.TrimPrefix(secret.Name, acmePrefix)
			if !t.asksAbout(name, secret.Version) {
				continue
			}
			if limit.Wait(t.ctx) != nil {
				return
			}
			if t.askIssuer(name) {
				t.i.Wake()
			}
		}

		timer.Reset(askPeriod)
	}
}

// asksAbout reports whether it is time to ask the issuer about a version of a certificate.
func (t *term) asksAbout(name string, version uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.renewals[name]
	return r.version != version || !r.early && t.i.opts.now().After(r.nextCheck)
}

// askIssuer asks the issuer when to renew a name's certificate, if such a request is due. It reports
// whether the renewal time has changed.
func (t *term) askIssuer(name string) bool {
	store, view := t.i.store, t.view()
	secret := view.SecretByName(acmePrefix + name)
	if secret == nil || !t.asksAbout(name, secret.Version) {
		return false
	}
	cert, ok := store.read(view, secret) // store.open would displace cached certificates that handshakes need
	if !ok {
		return false
	}

	now := t.i.opts.now()
	r := renewal{version: cert.version, nextCheck: now.Add(askMost)}
	for _, a := range t.authorities {
		leaf := cert.issuedBy(a)
		if leaf == nil {
			continue
		}

		ctx, cancel := context.WithTimeout(t.ctx, askTime) // the next requests wait for this one
		info, err := a.client.GetRenewalInfo(ctx, leaf)
		cancel()
		if err != nil {
			if !errors.Is(err, acme.ErrUnsupported) {
				r.nextCheck = now.Add(askLeast)
			}
			break
		}

		if info.RetryAfter != nil {
			r.nextCheck = now.Add(min(max(time.Until(*info.RetryAfter), askLeast), askMost))
		}
		r.at = renewalTime(leaf, info.SuggestedWindow.Start, info.SuggestedWindow.End)
		if !info.SuggestedWindow.End.After(now) {
			store.opts.Logger.Warn("the issuer asked to replace a certificate early", "domain", name, "why", info.ExplanationURL)
		}
		break
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.renewals[name]
	if before.version == r.version && before.early {
		return false // an operator has requested it in the meantime
	}
	if before.version == r.version && r.at.IsZero() {
		r.at = before.at // the request failed
	}
	t.renewals[name] = r
	return !r.at.Equal(before.at)
}

// renewalTime returns the time in a window at which to renew a certificate. It is random, so that renewals spread over the window,
// and the same for every leader. It leaves at least a sixth of the certificate's lifetime for retries.
func renewalTime(leaf *x509.Certificate, start, end time.Time) time.Time {
	sum := sha256.Sum256(leaf.Raw)
	part := float64(binary.BigEndian.Uint32(sum[:])) / (1 << 32)
	at := start.Add(time.Duration(part * float64(end.Sub(start))))
	if latest := leaf.NotAfter.Add(-leaf.NotAfter.Sub(leaf.NotBefore) / 6); at.After(latest) {
		return latest
	}
	return at
}
