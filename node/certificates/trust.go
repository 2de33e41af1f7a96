package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"strings"
)

// verdict is whether this node's roots verify one version of a secret.
type verdict struct {
	version uint64
	trusted bool
}

// Untrusted returns the names for which [Store.IsUntrusted] is true, in order.
func (s *Store) Untrusted() (names []string) {
	view := s.opts.View()
	for secret := range view.Secrets(acmePrefix) {
		known, ok := s.verdicts.Get(secret.Name)
		if !ok || known.version != secret.Version {
			p, readable := s.read(view, secret)
			known = verdict{version: secret.Version, trusted: !readable || s.trusts(p.pair)}
			s.verdicts.Add(secret.Name, known)
		}

		name := strings.TrimPrefix(secret.Name, acmePrefix)
		if !known.trusted && s.IsUntrusted(name) { // another one may be served instead
			names = append(names, name)
		}
	}

	slices.Sort(names)
	return names
}

// IsUntrusted reports whether a name is served with an issued certificate that this node's roots don't verify,
// such as one from an issuer's staging directory. Uploads and files are a person's choice, and aren't checked.
func (s *Store) IsUntrusted(name string) bool {
	served := s.current(sampleHost(name))
	return served.kind == "acme" && !s.trusts(served.pair)
}

func (s *Store) trusts(pair *tls.Certificate) bool {
	leaf := pair.Leaf
	opts := x509.VerifyOptions{
		Roots:         s.opts.Roots,
		Intermediates: x509.NewCertPool(),
		CurrentTime:   leaf.NotBefore.Add(leaf.NotAfter.Sub(leaf.NotBefore) / 2), // the verdict is cached, so it mustn't depend on the clock
	}
	for _, der := range pair.Certificate[1:] {
		if issuer, err := x509.ParseCertificate(der); err == nil {
			opts.Intermediates.AddCert(issuer)
		}
	}

	_, err := leaf.Verify(opts)
	return err == nil
}
