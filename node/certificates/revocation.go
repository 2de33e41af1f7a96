package certificates

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/mholt/acmez/v3/acme"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// revocation is the content of a secret with revokePrefix: a certificate whose key may have leaked. It is stored
// before the certificate is replaced, because nothing else would remember it after a failure.
type revocation struct {
	Certificate []byte `json:"certificate"` // DER
}

func revocationName(leaf *x509.Certificate) string {
	return fmt.Sprintf("%s%x", revokePrefix, sha256.Sum256(leaf.Raw))
}

// scheduleRevocation records in the catalog that a certificate must be revoked, and returns the parsed certificate.
func (t *term) scheduleRevocation(ctx context.Context, der []byte) (*x509.Certificate, error) {
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}

	op, err := sealOp(t.view(), t.i.store.opts.Sealer, revocationName(leaf), revocation{der})
	if err != nil {
		return nil, err
	}
	result, err := t.i.propose(ctx, t.number, op)
	return leaf, errors.Join(err, result.Err())
}

// revocationOf returns the version of the request to revoke a name's stored certificate, or 0 if there is
// none. Keys that were made before that request may have leaked, too.
func (t *term) revocationOf(view *catalog.View, name string) uint64 {
	if p, ok := t.i.store.open(view, acmePrefix+name); ok {
		return versionOf(view, revocationName(p.pair.Leaf))
	}
	return 0
}

// dropOrders forgets a name's unfinished orders, because their keys may have leaked. It is for the cases in which
// [term.revocationOf] can't identify such orders.
func (t *term) dropOrders(name string) error {
	view := t.view()
	s, _ := t.i.failure(view, name)
	if len(s.Orders) == 0 {
		return nil
	}
	s.Orders = nil
	return t.store(view, name, s)
}

// revocations returns the certificates that must be revoked.
func (t *term) revocations() (list []*x509.Certificate) {
	store, view := t.i.store, t.view()
	for secret := range view.Secrets(revokePrefix) {
		var r revocation
		var leaf *x509.Certificate
		_, err := unseal(view, store.opts.Sealer, secret.Name, &r)
		if err == nil {
			leaf, err = x509.ParseCertificate(r.Certificate)
		}
		if err != nil {
			store.logUnreadable(secret.Name, secret.Version, err)
			continue
		}
		list = append(list, leaf)
	}
	return list
}

// finishRevocations completes revocations that a failure or a change of the leader has interrupted. It schedules a renewal for
// the certificates that are still in use, and revokes the other certificates.
func (t *term) finishRevocations() (err error) {
	for _, leaf := range t.revocations() {
		name, version, used := t.storedAs(t.view(), leaf)
		if !used {
			err = errors.Join(err, t.revoke(t.ctx, leaf))
		} else if !t.requested(name, version) {
			t.renewEarly(name, version, false)
			t.i.Wake()
		}
	}
	return err
}

// storedAs returns the name and version under which a certificate is stored, or zero values. The result "used" is true if the name
// still needs a certificate, so that this certificate must be replaced before it is revoked.
func (t *term) storedAs(view *catalog.View, leaf *x509.Certificate) (name string, version uint64, used bool) {
	for _, name := range leaf.DNSNames {
		if p, ok := t.i.store.open(view, acmePrefix+name); ok && p.pair.Leaf.Equal(leaf) {
			_, needed := t.i.need(view, name)
			return name, p.version, needed
		}
	}
	return "", 0, false
}

// revoke asks the issuers to revoke a certificate that isn't in use, and removes the certificate from the catalog.
func (t *term) revoke(ctx context.Context, leaf *x509.Certificate) error {
	if name, _, used := t.storedAs(t.view(), leaf); used {
		return fmt.Errorf("it is used by %s", name)
	}
	if err := t.askToRevoke(ctx, leaf); err != nil {
		return fmt.Errorf("serial %s of %s: %w", leaf.SerialNumber.Text(16), strings.Join(leaf.DNSNames, ", "), err)
	}

	view := t.view()
	done, ok := deleteOp(view, revocationName(leaf))
	if !ok {
		return nil
	}

	ops := []catalog.Op{done}
	if name, version, _ := t.storedAs(view, leaf); name != "" { // it would be served if its domain returned
		if err := t.dropOrders(name); err != nil {
			return err
		}
		op, _ := deleteOp(view, acmePrefix+name)
		op.IfVersion = &version
		ops = append(ops, op)
	}

	result, err := t.i.propose(ctx, t.number, ops...)
	if err != nil || len(result.Errors) > 0 {
		t.i.store.opts.Logger.Debug("cannot save a revocation; repeating it later", "err", errors.Join(err, result.Err()))
	}
	return nil
}

// askToRevoke asks the issuers in turn to revoke a certificate, until one does. A failure is ignored for an expired certificate,
// provided that all issuers definitely refuse the request, or that an issuer's clock confirms the expiry.
func (t *term) askToRevoke(ctx context.Context, leaf *x509.Certificate) error {
	var failed []error
	obsolete := t.i.opts.now().After(leaf.NotAfter)
	for _, a := range t.authorities {
		account, err := a.account(ctx)
		if err == nil {
			err = a.client.RevokeCertificate(ctx, account, leaf, nil, acme.ReasonKeyCompromise)
		}

		var problem acme.Problem
		isRevoked := err == nil || errors.As(err, &problem) && problem.Type == acme.ProblemTypeAlreadyRevoked
		if isRevoked {
			t.i.store.opts.Logger.Info("certificate revoked", "domain", strings.Join(leaf.DNSNames, ", "), "serial", leaf.SerialNumber.Text(16))
			return nil
		}

		a.checkAccount(err)
		obsolete = obsolete && isFinal(err)
		failed = append(failed, fmt.Errorf("%s: %w", a.host(), err))
	}

	if obsolete || t.lastIssued(t.view()).After(leaf.NotAfter) {
		return nil
	}
	return errors.Join(failed...)
}
