package certificates

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/caddyserver/certmagic"
	"github.com/libdns/libdns"
	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/internal/program"
)

// challengePath is the path of HTTP-01 requests (RFC 8555, section 8.3).
const challengePath = "/.well-known/acme-challenge/"

// token matches a token in base64url, with a limited length because anyone can send one.
var token = regexp.MustCompile(`^[A-Za-z0-9_-]{1,256}$`)

// Challenge returns the handler of an HTTP-01 request, or nil for other requests. The response only
// depends on the token and the account's key, so every node can send it, even if its catalog is
// outdated. It reveals nothing, because only the holder of the account's key can use it.
func (i *Issuer) Challenge(r *http.Request) http.Handler {
	isChallenge := strings.HasPrefix(r.URL.Path, challengePath) && (r.Method == http.MethodGet || r.Method == http.MethodHead)
	if !isChallenge || !i.Issues() {
		return nil
	}
	return http.HandlerFunc(i.serveChallenge)
}

func (i *Issuer) serveChallenge(w http.ResponseWriter, r *http.Request) {
	text := strings.TrimPrefix(r.URL.Path, challengePath)
	if !token.MatchString(text) {
		http.NotFound(w, r)
		return
	}

	thumbprint, err := i.thumbprint(r.Context())
	if err != nil {
		http.Error(w, "no account", http.StatusServiceUnavailable)
		return
	}

	i.metrics.challenges.WithLabelValues("http-01").Inc()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Write([]byte(text + "." + thumbprint)) //nolint:errcheck // the issuer has disconnected
}

// thumbprint returns the thumbprint of the account's key. It asks the leader if this node doesn't
// have the key yet.
func (i *Issuer) thumbprint(ctx context.Context) (string, error) {
	a, err := i.account()
	if a != nil {
		return a.thumbprint, nil
	}
	var answer thumbprintAnswer
	if asked := i.ask(ctx, pathThumbprint, struct{}{}, &answer); asked != nil {
		return "", errors.Join(err, asked)
	}
	return answer.Thumbprint, nil
}

// pending holds the TLS-ALPN-01 challenges (RFC 8737) of this node's active orders.
type pending struct {
	mu sync.Mutex
	by map[string]string // key authorization by host name
}

func (p *pending) set(name, authorization string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.by == nil {
		p.by = make(map[string]string)
	}
	p.by[name] = authorization
}

func (p *pending) get(name string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.by[name]
}

func (p *pending) remove(name, authorization string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.by[name] == authorization {
		delete(p.by, name)
	}
}

// solvers returns the solvers for the challenges of an order for these names.
func (i *Issuer) solvers(term uint64, names []string) map[string]acmez.Solver {
	all := make(map[string]acmez.Solver)
	hasWildcard := slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "*.") })
	if !hasWildcard {
		all[acme.ChallengeTypeHTTP01] = stateless{}
		all[acme.ChallengeTypeTLSALPN01] = alpn{&i.pending}
	}

	allByDNS := !slices.ContainsFunc(names, func(name string) bool { return !i.byDNS(name) })
	if allByDNS {
		all[acme.ChallengeTypeDNS01] = i.dnsSolver(term)
	}
	return all
}

// stateless solves HTTP-01, which needs no state. See [Issuer.Challenge].
type stateless struct{}

func (stateless) Present(context.Context, acme.Challenge) error { return nil }
func (stateless) CleanUp(context.Context, acme.Challenge) error { return nil }

// alpn solves TLS-ALPN-01. The leader orders the certificate and has the challenge, which other nodes
// request from it.
type alpn struct{ pending *pending }

func (a alpn) Present(_ context.Context, c acme.Challenge) error {
	a.pending.set(c.Identifier.Value, c.KeyAuthorization)
	return nil
}

func (a alpn) CleanUp(_ context.Context, c acme.Challenge) error {
	a.pending.remove(c.Identifier.Value, c.KeyAuthorization)
	return nil
}

// validates reports whether a handshake is a TLS-ALPN-01 validation (RFC 8737, section 3).
func validates(hello *tls.ClientHelloInfo) bool {
	return len(hello.SupportedProtos) == 1 && hello.SupportedProtos[0] == acmez.ACMETLS1Protocol
}

// challenge returns the certificate for a TLS-ALPN-01 validation, or nil if no order is active.
func (i *Issuer) challenge(ctx context.Context, name string) (*tls.Certificate, error) {
	authorization := i.pending.get(name)
	if authorization == "" {
		// Use a timeout: anyone can start such a handshake, and the handshake continues even after the client disconnects.
		ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
		defer cancel()
		var answer challengeAnswer
		if err := i.ask(ctx, pathChallenge, nameRequest{Name: name}, &answer); err != nil {
			return nil, err
		}
		authorization = answer.KeyAuthorization
	}
	if authorization == "" {
		return nil, nil
	}

	i.metrics.challenges.WithLabelValues("tls-alpn-01").Inc()
	return acmez.TLSALPN01ChallengeCert(acme.Challenge{
		Type: acme.ChallengeTypeTLSALPN01, KeyAuthorization: authorization,
		Identifier: acme.Identifier{Type: "dns", Value: name},
	})
}

// dnsPrefix is the prefix of secrets with the DNS records that an issuer expects (RFC 8555,
// section 8.4), followed by the host name.
const dnsPrefix = "certificates/dns/"

// dnsRecord is the content of a secret with dnsPrefix.
type dnsRecord struct {
	Value string `json:"value"`
}

// wildcards returns the names that cover the hosts of all owners under the base domain. They need
// validation by DNS-01.
func (n Names) wildcards() []string {
	return []string{"*." + dockerLabel + "." + n.Base, "*." + gatewayLabel + "." + n.Base}
}

// byDNS reports whether a name can be validated by DNS-01 now.
func (i *Issuer) byDNS(name string) bool {
	_, ours := i.store.names().under(name)
	return ours && i.opts.ByDNS != nil && i.opts.ByDNS()
}

// subject returns the name for which to order a host's certificate: the wildcard if possible, or else
// the host itself.
func (i *Issuer) subject(view *catalog.View, name string) string {
	if w := wildcard(name); w != "" {
		if _, needed := i.need(view, w); needed {
			if s, failed := i.failure(view, w); !failed || s.active(i.opts.now()) {
				return w
			}
		}
	}
	return name
}

// record solves DNS-01 with the nodes' own name servers, for one term of the leader.
type record struct {
	i    *Issuer
	term uint64
}

var _ acmez.Waiter = record{}

// Present implements [acmez.Solver].
func (r record) Present(ctx context.Context, c acme.Challenge) error {
	store := r.i.store.opts
	op, err := sealOp(store.View(), store.Sealer, dnsPrefix+c.Identifier.Value, dnsRecord{c.DNS01KeyAuthorization()})
	if err != nil {
		return err
	}
	result, err := r.i.propose(ctx, r.term, op)
	return errors.Join(err, result.Err())
}

// Wait implements [acmez.Waiter]. The issuer may ask any of the name servers, so all need the record.
func (r record) Wait(ctx context.Context, c acme.Challenge) error {
	r.i.opts.Answered(ctx, c.DNS01TXTRecordName(), c.DNS01KeyAuthorization())
	return ctx.Err()
}

// CleanUp implements [acmez.Solver]. A record that a former leader didn't delete is replaced by the
// next order.
func (r record) CleanUp(ctx context.Context, c acme.Challenge) error {
	op, there := deleteOp(r.i.store.opts.View(), dnsPrefix+c.Identifier.Value)
	if !there {
		return nil
	}
	_, err := r.i.propose(context.WithoutCancel(ctx), r.term, op)
	return err
}

// Record returns the DNS record that an issuer expects for a host. A node with an outdated
// catalog asks the leader. It returns an error if the record is unknown.
func (i *Issuer) Record(ctx context.Context, host string) ([]string, error) {
	known, err := i.localRecord(host)
	if known != "" {
		return []string{known}, nil
	}
	if err != nil {
		return nil, err
	}

	if !i.Issues() || !i.validated(host) {
		return nil, nil
	}
	// After an error, resolvers ask the next name server.
	if i.opts.Leader() == "" {
		return nil, errNotLeader
	}
	if !i.questions.Allow() { // anyone can send queries
		return nil, errTooOften
	}

	var answer dnsRecord
	if err := i.ask(ctx, pathRecord, nameRequest{Name: host}, &answer); err != nil {
		return nil, err
	}
	if answer.Value == "" {
		return nil, nil
	}

	i.metrics.challenges.WithLabelValues("dns-01").Inc()
	return []string{answer.Value}, nil
}

// validated reports whether the cluster orders certificates for a host, or for the wildcard below it.
func (i *Issuer) validated(host string) bool {
	for _, w := range i.store.names().wildcards() {
		if w == "*."+host {
			return true
		}
	}
	_, _, serves := i.store.opts.Names.Owner(i.store.opts.View(), host)
	return serves
}

func (i *Issuer) localRecord(host string) (string, error) {
	var r dnsRecord
	there, err := unseal(i.store.opts.View(), i.store.opts.Sealer, dnsPrefix+host, &r)
	if there && err == nil {
		i.metrics.challenges.WithLabelValues("dns-01").Inc()
	}
	return r.Value, err
}

// hook is a [certmagic.DNSProvider] that calls the operator's program to set records at another
// provider. Like other ACME clients, it calls HOOK present|cleanup NAME VALUE, where NAME ends with a
// dot.
type hook struct{ program string }

// hookTime is the timeout of one call.
const hookTime = 2 * time.Minute

// AppendRecords implements [libdns.RecordAppender].
func (h hook) AppendRecords(ctx context.Context, zone string, records []libdns.Record) ([]libdns.Record, error) {
	return records, h.run(ctx, "present", zone, records)
}

// DeleteRecords implements [libdns.RecordDeleter].
func (h hook) DeleteRecords(ctx context.Context, zone string, records []libdns.Record) ([]libdns.Record, error) {
	return records, h.run(ctx, "cleanup", zone, records)
}

func (h hook) run(ctx context.Context, action, zone string, records []libdns.Record) error {
	ctx, cancel := context.WithTimeout(ctx, hookTime)
	defer cancel()
	for _, r := range records {
		rr := r.RR()
		out, err := program.CombinedOutput(program.Command(ctx, h.program, action, libdns.AbsoluteName(rr.Name, zone), rr.Data))
		if err != nil && ctx.Err() != nil {
			err = fmt.Errorf("it did not end in time: %w", context.Cause(ctx))
		}
		if err != nil {
			return fmt.Errorf("%s %s: %w: %s", h.program, action, err, shorten(string(out)))
		}
	}
	return nil
}

// dnsSolver returns the solver for DNS-01: the operator's program if set, or the nodes' name servers.
func (i *Issuer) dnsSolver(term uint64) acmez.Solver {
	if i.opts.Hook != "" {
		return hookSolver{&certmagic.DNS01Solver{DNSManager: certmagic.DNSManager{DNSProvider: hook{i.opts.Hook}, Resolvers: i.opts.Resolvers}}}
	}
	return record{i, term}
}

// hookSolver solves DNS-01 with the operator's program.
type hookSolver struct{ *certmagic.DNS01Solver }

// CleanUp implements [acmez.Solver]. It always runs the program, but stops waiting for it when the order's context ends. The node
// may be stopping, or the duties of the next term may be waiting for this term's duties to end.
func (s hookSolver) CleanUp(ctx context.Context, c acme.Challenge) error {
	done := make(chan error, 1)
	go func() { done <- s.DNS01Solver.CleanUp(ctx, c) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
