package certificates

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/node/certificates/certinfo"
	"github.com/tallygate/tallygate/node/server"
)

// List returns every certificate in the catalog, every name for which none could be issued, and the certificate from this node's
// files if it must be replaced. The list is sorted by domain, with uploaded certificates first.
func (s *Store) List() (list []Info) {
	view, now := s.opts.View(), s.opts.Now()
	listed := make(map[string]bool)
	expiring, report := s.ExpiringFile(now)

	for kind, prefix := range map[string]string{"own": ownPrefix, "acme": acmePrefix} {
		for secret := range view.Secrets(prefix) {
			domain := strings.TrimPrefix(secret.Name, prefix)
			p, ok := s.open(view, secret.Name)
			if !ok {
				list = append(list, Info{Domain: domain, Kind: kind, UpdatedAt: secret.UpdatedAt, Problem: "can't be decrypted on this node; upload it again"})
				continue
			}

			info := infoOf(domain, p.owner, kind, p.pair, secret.UpdatedAt)
			owner, _, serves := s.opts.Names.Owner(view, domain)
			claim := p.claimTo(view, domain)
			if claim != nil {
				info.Owner = claim.Owner // the owner may have been renamed
			}

			switch {
			case kind == "own" && claim != nil && !serves:
				info.Problem = "is not served: the domain is " + string(claim.State) + "; run `tallygate domain check`"
			case kind == "own" && !strings.HasPrefix(domain, "*.") && !s.mayServe(view, p.facts, domain):
				info.Problem = "is not served: the domain is not " + p.owner + "'s any more; add the domain again, delete the certificate, or upload it again for the new owner"
			case kind == "own" && now.After(info.NotAfter):
				info.Problem = "has expired; upload a new one"
			case kind == "acme":
				listed[domain] = true
				info.Owner = owner
				if !s.trusts(p.pair) {
					info.Warning = "clients may not trust it, because this node doesn't know its issuer"
				}
				if !serves && !strings.HasPrefix(domain, "*.") {
					info.Problem = "is not used: no domain is served at this name any more"
				} else {
					info.Problem = s.failing(domain)
				}
			}

			file, covers := s.file(domain)
			hiddenByFile := info.Problem == "" && covers && now.Before(file.Leaf.NotAfter)
			if hiddenByFile {
				info.Problem = "is not served by this node, whose --gateway-tls-cert file also covers the domain"
				if report {
					info.Problem += " and " + expiring.Problem
					report = false
				}
			}

			if info.Problem == "" && info.ExpiresSoon(now) {
				switch {
				case kind == "own":
					info.Problem = "expires soon; upload a new one"
				case !s.renews():
					info.Problem = "expires soon, and this gateway doesn't request certificates; set --acme-directory, or upload a new one"
				}
			}

			list = append(list, info)
		}
	}

	for secret := range view.Secrets(statePrefix) {
		domain := strings.TrimPrefix(secret.Name, statePrefix)
		problem := s.failing(domain)
		if problem != "" && !listed[domain] {
			owner, _, _ := s.opts.Names.Owner(view, domain)
			list = append(list, Info{Domain: domain, Owner: owner, Kind: "acme", UpdatedAt: secret.UpdatedAt, Problem: problem})
		}
	}

	if report {
		list = append(list, expiring)
	}

	slices.SortStableFunc(list, func(a, b Info) int {
		return cmp.Or(cmp.Compare(a.Domain, b.Domain), cmp.Compare(b.Kind, a.Kind))
	})
	return list
}

// renews reports whether certificates from issuers are renewed automatically.
func (s *Store) renews() bool { return s.issuer != nil && s.issuer.Issues() }

// ExpiringFile returns the certificate from this node's files if it expires soon.
func (s *Store) ExpiringFile(now time.Time) (Info, bool) {
	pair, _ := s.file("")
	if pair == nil {
		return Info{}, false
	}

	name := pair.Leaf.Subject.CommonName
	if len(pair.Leaf.DNSNames) > 0 {
		name = pair.Leaf.DNSNames[0]
	}

	info := infoOf(name, "", "files", pair, time.Time{})
	info.Problem = "expires soon; replace the file of this node's --gateway-tls-cert"
	return info, info.ExpiresSoon(now)
}

// Failing returns the names whose certificate could not be issued or renewed, or whose served certificate
// expires soon, wherever it is from.
func (s *Store) Failing() []string {
	view, now := s.opts.View(), s.opts.Now()
	failing := make(map[string]bool)
	for secret := range view.Secrets(statePrefix) {
		name := strings.TrimPrefix(secret.Name, statePrefix)
		if s.failing(name) != "" {
			failing[name] = true
		}
	}

	prefixes := []string{ownPrefix}
	if !s.renews() { // with automatic renewal, the stored states above already show the failures
		prefixes = append(prefixes, acmePrefix)
	}
	for _, prefix := range prefixes {
		for secret := range view.Secrets(prefix) {
			f, ok := s.about(view, secret.Name)
			if !ok || !(Info{NotBefore: f.from, NotAfter: f.to}).ExpiresSoon(now) {
				continue
			}

			name := strings.TrimPrefix(secret.Name, prefix)
			if served, ok := s.Of(name); ok && served.ExpiresSoon(now) { // a newer certificate may be served instead
				failing[name] = true
			}
		}
	}

	if file, ok := s.ExpiringFile(now); ok {
		failing[file.Domain] = true
	}
	return slices.Sorted(maps.Keys(failing))
}

// Troubled returns the certificates in the catalog that need attention, sorted by name, and the number of valid certificates. A
// certificate needs attention if it can't be issued, renewed or read, or if it is served and expires soon. Healthy certificates
// are recognized by their cached [facts], without being parsed again.
func (s *Store) Troubled() (list []Info, valid int) {
	view, now := s.opts.View(), s.opts.Now()
	suspects := map[string]bool{}
	for _, prefix := range []string{ownPrefix, acmePrefix} {
		for secret := range view.Secrets(prefix) {
			name := strings.TrimPrefix(secret.Name, prefix)
			f, ok := s.about(view, secret.Name)
			if !ok && prefix == ownPrefix {
				list = append(list, Info{Domain: name, Kind: "own", Problem: "the uploaded certificate can't be decrypted"})
			}
			if ok && now.Before(f.to) {
				valid++
			}
			if ok && (Info{NotBefore: f.from, NotAfter: f.to}).ExpiresSoon(now) {
				suspects[name] = true
			}
		}
	}

	for secret := range view.Secrets(statePrefix) {
		name := strings.TrimPrefix(secret.Name, statePrefix)
		if s.failing(name) != "" {
			suspects[name] = true
		}
	}

	for name := range suspects {
		info, ok := s.Of(name)
		if info.Kind == "expired" && view.SecretByName(ownPrefix+name) != nil {
			info.Kind = "own"
		}
		if info.Kind == "files" {
			continue
		}

		isTroubled := info.Problem != "" || ok && info.ExpiresSoon(now) // a newer certificate may be served instead
		if isTroubled {
			list = append(list, info)
		}
	}

	slices.SortStableFunc(list, func(a, b Info) int { return cmp.Compare(a.Domain, b.Domain) })
	return list, valid
}

// firstUploaded returns the earliest expiry time among the uploaded certificates that are served, or the zero time if no such
// certificate exists.
func (s *Store) firstUploaded() (first time.Time) {
	view, now := s.opts.View(), s.opts.Now()
	for secret := range view.Secrets(ownPrefix) {
		name := strings.TrimPrefix(secret.Name, ownPrefix)
		f, ok := s.about(view, secret.Name)
		if !ok || !s.mayServe(view, f, name) {
			continue
		}

		expiresFirst := first.IsZero() || f.to.Before(first)
		if !expiresFirst {
			continue
		}
		if now.Before(f.to) || !s.current(name).valid() { // skip an expired certificate that a valid one has replaced
			first = f.to
		}
	}
	return first
}

// fileExpiry returns when the certificate from this node's files expires, or the zero time.
func (s *Store) fileExpiry() time.Time {
	if pair, _ := s.file(""); pair != nil {
		return pair.Leaf.NotAfter
	}
	return time.Time{}
}

// failing returns why a certificate could not be issued or renewed; empty if it didn't fail.
func (s *Store) failing(domain string) string {
	var st state
	view := s.opts.View()
	if failed, err := unseal(view, s.opts.Sealer, statePrefix+domain, &st); err != nil || !failed {
		return ""
	}
	if s.issuer != nil {
		if _, needed := s.issuer.need(view, domain); !needed {
			return "" // the domain was deleted or has another certificate: its state only limits validations
		}
	}
	if st.Attempts == 1 && st.active(s.opts.Now()) {
		return "" // the first order is in progress
	}

	if st.Resume.After(st.Next) {
		st.Next = st.Resume
	}
	next := "due"
	if st.Next.After(s.opts.Now()) {
		next = "at " + st.Next.Format(time.RFC3339)
	}

	if st.Attempts == 0 {
		return fmt.Sprintf("no certificate since the domain was added again; next attempt %s: %s", next, st.Error)
	}
	return fmt.Sprintf("no new certificate after %s; next attempt %s: %s", text.Count(st.Attempts, "attempt", "attempts"), next, st.Error)
}

// Of returns the certificate that this node serves for a name, or false if it has none. For a
// wildcard, that is the certificate of hosts without their own. Problem explains why it could not be
// issued or renewed.
func (s *Store) Of(name string) (Info, bool) {
	info := Info{Domain: name, Problem: s.failing(name)}
	f := s.current(sampleHost(name))
	if f.pair == nil {
		return info, false
	}
	served := infoOf(name, "", f.kind, f.pair, time.Time{})
	served.Problem = info.Problem
	return served, true
}

// sampleHost returns the name itself or, for a wildcard, a host without a certificate of its own.
func sampleHost(name string) string {
	if rest, ok := strings.CutPrefix(name, "*."); ok {
		return "any-other-name." + rest
	}
	return name
}

// MaxPEMBytes is the maximum size of an uploaded certificate chain, and of its key. Typical chains take a few KB, and the chain
// and the key must fit into one secret together.
const MaxPEMBytes = 64 << 10

// Info and Served are in package [certinfo], so that the command line can use them without this package.
//
//nolint:revive // documented there
type (
	Info   = certinfo.Info
	Served = certinfo.Served
)

func infoOf(domain, owner, kind string, pair *tls.Certificate, at time.Time) Info {
	leaf := pair.Leaf
	return Info{
		Warning: server.MissingIssuer(pair),
		Domain:  domain, Owner: owner, Kind: kind, Names: leaf.DNSNames, Issuer: leaf.Issuer.String(),
		Serial: leaf.SerialNumber.Text(16), NotBefore: leaf.NotBefore.UTC(), NotAfter: leaf.NotAfter.UTC(), UpdatedAt: at,
	}
}

// Mistake describes a problem with an uploaded certificate.
type Mistake struct {
	Field   string // domain, certificate or key
	Message string // the problem and the remedy
}

func (m *Mistake) Error() string { return m.Field + ": " + m.Message }

// Put returns the operation that stores an uploaded certificate for a domain, replacing the
// current one. The private key is encrypted here, and never leaves the node otherwise. Errors:
// [*Mistake], [keys.ErrNoKey].
func (s *Store) Put(domain string, certPEM, keyPEM []byte) (catalog.Op, Info, error) {
	name, err := Canonical(domain)
	if err != nil {
		return catalog.Op{}, Info{}, &Mistake{Field: "domain", Message: err.Error()}
	}
	for field, data := range map[string][]byte{"certificate": certPEM, "key": keyPEM} {
		if len(data) > MaxPEMBytes {
			return catalog.Op{}, Info{}, &Mistake{Field: field, Message: fmt.Sprintf("has %d bytes; the limit is %d", len(data), MaxPEMBytes)}
		}
	}

	pair, err := server.CheckPair("certificate", "key", certPEM, keyPEM, s.opts.Now())
	if err != nil {
		var wrong *server.FileError
		if !errors.As(err, &wrong) {
			return catalog.Op{}, Info{}, err
		}
		return catalog.Op{}, Info{}, &Mistake{Field: wrong.Path, Message: wrong.Message}
	}
	if !covers(pair.Leaf, name) {
		return catalog.Op{}, Info{}, &Mistake{Field: "certificate", Message: fmt.Sprintf("is for %s, so clients would reject it for %s; use a certificate that includes this name", strings.Join(pair.Leaf.DNSNames, ", "), name)}
	}

	view := s.opts.View()
	certPEM, keyPEM, err = server.EncodePair(pair)
	if err != nil {
		return catalog.Op{}, Info{}, err
	}
	st := stored{Certificate: string(certPEM), Key: string(keyPEM), SetAt: s.opts.Now().UTC()}
	st.Owner, st.Claim, err = s.holder(view, name)
	if err != nil {
		return catalog.Op{}, Info{}, err
	}
	if st.Claim != "" {
		st.OwnerID = view.OwnerID(st.Owner)
	}

	op, err := sealOp(view, s.opts.Sealer, ownPrefix+name, st)
	if err != nil {
		return catalog.Op{}, Info{}, err
	}
	op.IfVersion = new(uint64) // version to replace, so that the second of two concurrent changes gets an error
	if before := view.SecretByName(ownPrefix + name); before != nil {
		op.IfVersion = &before.Version
	}
	return op, infoOf(name, st.Owner, "own", pair, s.opts.Now().UTC()), nil
}

// holder returns the owner and the claim for which a name's certificate is stored: the owner who is served at the name, or else
// the owner who claims it. If there is no such owner, both results are empty, and an operator is responsible for the certificate.
func (s *Store) holder(view *catalog.View, name string) (owner, claim string, err error) {
	if d := view.ServingDomain(name); d != nil {
		return d.Owner, d.ID, nil
	}
	if s.opts.Names.isAdmin(view, name) {
		return "", "", nil // anyone can claim the admin host, so an unverified claim doesn't count
	}

	var owners []string
	for d := range view.Claims(name) {
		owners = append(owners, d.Owner)
		claim = d.ID
	}

	switch len(owners) {
	case 0:
		owner, _, _ := s.opts.Names.Owner(view, name)
		return owner, "", nil
	case 1:
		return owners[0], claim, nil
	}
	return "", "", &Mistake{Field: "domain", Message: fmt.Sprintf("%s is claimed by %s but not verified yet; upload the certificate after one of them has set its TXT record", name, strings.Join(owners, ", "))}
}

// Delete returns the operation that deletes an uploaded certificate, or false if none exists.
func (s *Store) Delete(domain string) (catalog.Op, bool) {
	name, err := Canonical(domain)
	if err != nil {
		return catalog.Op{}, false
	}
	secret := s.opts.View().SecretByName(ownPrefix + name)
	if secret == nil {
		return catalog.Op{}, false
	}
	return catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindSecret, ID: secret.ID}, IfVersion: &secret.Version}, true
}

// covers reports whether a certificate is valid for a name, which may be a wildcard.
func covers(leaf *x509.Certificate, name string) bool {
	if strings.HasPrefix(name, "*.") {
		for _, n := range leaf.DNSNames {
			if strings.EqualFold(n, name) {
				return true
			}
		}
		return false
	}
	return leaf.VerifyHostname(name) == nil
}

// parseStored parses a stored certificate and its key.
func parseStored(plain []byte) (p parsed, err error) {
	var st stored
	if err := json.Unmarshal(plain, &st); err != nil {
		return p, fmt.Errorf("stored certificate: %w", err)
	}

	p.facts = facts{owner: st.Owner, ownerID: st.OwnerID, claim: st.Claim, issuer: st.Issuer, set: st.SetAt, early: st.Early}
	p.pair, err = parsePair([]byte(st.Certificate), []byte(st.Key))
	return p, err
}

func parsePair(certPEM, keyPEM []byte) (*tls.Certificate, error) {
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("stored certificate: %w", err)
	}

	if pair.Leaf == nil { // GODEBUG=x509keypairleaf=0
		pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0])
		if err != nil {
			return nil, fmt.Errorf("stored certificate: %w", err)
		}
	}
	return &pair, nil
}
