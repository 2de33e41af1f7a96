package certificates

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"github.com/stretchr/testify/require"
	"golang.org/x/time/rate"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// leadership has the current term. The catalog rejects commands of other terms, as in a cluster.
type leadership struct {
	mu   sync.Mutex
	term uint64
}

func (l *leadership) begin(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.term = term
}

var errDeposed = errors.New("deposed")

// issuer returns a node's [Issuer], which orders certificates from the given ACME issuers.
func (tc *testCluster) issuer(l *leadership, node string, from ...*fakeACME) *Issuer {
	store := NewStore(tc.store.opts)
	opts := IssuerOptions{
		Self: node, Leader: func() string { return node }, Pause: time.Minute, Orders: rate.Inf,
		ProposeAs: func(_ context.Context, term uint64, cmd *catalog.Command) (catalog.Result, error) {
			l.mu.Lock()
			defer l.mu.Unlock()
			if term != l.term {
				return catalog.Result{}, errDeposed
			}
			result, _ := tc.catalog.Apply(cmd)
			return result, nil
		},
		Client: &http.Client{Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
			for _, f := range from {
				if f.host == r.URL.Host {
					return f.answer(r)
				}
			}
			return nil, fmt.Errorf("no issuer at %s", r.URL.Host)
		})},
	}
	for _, f := range from {
		opts.Directories = append(opts.Directories, "https://"+f.host+"/dir")
		if f.binding != "" {
			opts.Bindings = map[string]acme.EAB{"https://" + f.host + "/dir": {KeyID: f.binding, MACKey: "c2VjcmV0"}}
		}
	}
	return NewIssuer(store, opts)
}

// lead returns a leader's term with the given issuers. No background loop runs, so the test must call
// the term's duties, such as scan.
func (tc *testCluster) lead(t *testing.T, from ...*fakeACME) *term {
	t.Helper()
	tm := newTerm(t.Context(), tc.issuer(&leadership{term: 1}, "a", from...), 1)
	tm.i.term = tm
	require.NoError(t, tm.makeAccount())
	return tm
}

// scanAndWait checks once for due certificates and waits until all orders are done.
func (t *term) scanAndWait() {
	t.scan()
	t.work.Wait()
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// intercept answers the leader's requests with the problem that f returns for their path, if any, and with
// "Retry-After: 5".
func (t *term) intercept(f func(path string) *acme.Problem) {
	next := t.i.client.Transport.(observer).RoundTripper
	t.i.client.Transport = observer{roundTripper(func(r *http.Request) (*http.Response, error) {
		problem := f(r.URL.Path)
		if problem == nil {
			return next.RoundTrip(r)
		}
		w := httptest.NewRecorder()
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Retry-After", "5")
		w.WriteHeader(problem.Status)
		err := json.NewEncoder(w).Encode(problem)
		resp := w.Result()
		resp.Request = r
		return resp, err
	})}
}

// outage makes the leader's requests fail whose path has a prefix.
func (t *term) outage(prefix string) {
	t.intercept(func(path string) *acme.Problem {
		if !strings.HasPrefix(path, prefix) {
			return nil
		}
		return &acme.Problem{Type: acme.ProblemTypeServerInternal, Status: http.StatusInternalServerError}
	})
}

// useDNS lets the leader order wildcard certificates.
func (t *term) useDNS() {
	t.i.opts.ByDNS = func() bool { return true }
	t.i.opts.Answered = func(context.Context, string, string) {}
}

// order is a request for a certificate.
type order struct {
	Name     string
	Replaces bool
}

// unauthorized refuses every order, like a failed validation.
func unauthorized(order) (p *acme.Problem, retryAfter string) {
	return &acme.Problem{Type: acme.ProblemTypeUnauthorized, Status: http.StatusForbidden}, ""
}

// fakeACME is an ACME issuer in memory, which validates no names.
type fakeACME struct {
	host string
	life time.Duration

	// refuse, if set, returns an error for an order and the Retry-After header, or nil to accept it.
	refuse func(order) (p *acme.Problem, retryAfter string)
	// window returns the suggested time to renew a certificate. If nil, the issuer suggests none.
	window func(*x509.Certificate) (start, end time.Time)

	binding  string          // required to create an account, and accepted once; may be empty
	accounts map[string]bool // public keys of existing accounts, as JSON
	created  int             // number of accounts that were created

	now    func() time.Time
	key    *ecdsa.PrivateKey
	mu     sync.Mutex
	orders []order
	issued []*x509.Certificate

	placed  int            // number of accepted orders
	results map[string]int // index in issued, by the number of a finalized order
	revoked []string       // serial numbers
}

// newFakeACME returns an issuer with a random host, because the ACME library caches directories for
// the whole process.
func newFakeACME(t *testing.T, tc *testCluster) *fakeACME {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return &fakeACME{results: make(map[string]int), accounts: make(map[string]bool), host: strings.ToLower(rand.Text()) + ".example", life: 90 * 24 * time.Hour, now: func() time.Time { return tc.now }, key: key}
}

// newOrders returns the orders since the last call.
func (f *fakeACME) newOrders() []order {
	f.mu.Lock()
	defer f.mu.Unlock()
	orders := f.orders
	f.orders = nil
	return orders
}

func (f *fakeACME) answer(r *http.Request) (*http.Response, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	answer := httptest.NewRecorder()
	answer.Header().Set("Replay-Nonce", rand.Text())
	respond := func(status int, contentType string, value any) {
		answer.Header().Set("Content-Type", contentType)
		answer.WriteHeader(status)
		json.NewEncoder(answer).Encode(value)
	}
	at := func(path string) string { return "https://" + f.host + path }
	var payload []byte
	var signer string // public key, if the request contains it
	if r.Body != nil {
		var err error
		if signer, payload, err = openSigned(r.Body); err != nil {
			return nil, err
		}
	}
	switch "/" + strings.Split(r.URL.Path, "/")[1] {
	case "/dir":
		directory := map[string]string{"newNonce": at("/nonce"), "newAccount": at("/account"), "newOrder": at("/order"), "keyChange": at("/key"), "revokeCert": at("/revoke")}
		if f.window != nil {
			directory["renewalInfo"] = at("/renewal")
		}
		respond(http.StatusOK, "application/json", directory)
	case "/account":
		var in struct {
			OnlyReturnExisting     bool
			ExternalAccountBinding json.RawMessage
		}
		if err := json.Unmarshal(payload, &in); err != nil {
			return nil, err
		}
		switch {
		case f.accounts[signer]:
		case in.OnlyReturnExisting:
			respond(http.StatusBadRequest, "application/problem+json", acme.Problem{Type: acme.ProblemTypeAccountDoesNotExist, Status: http.StatusBadRequest})
			return answer.Result(), nil
		case f.binding != "" && (f.created > 0 || in.ExternalAccountBinding == nil):
			respond(http.StatusForbidden, "application/problem+json", acme.Problem{Type: acme.ProblemTypeExternalAccountRequired, Status: http.StatusForbidden})
			return answer.Result(), nil
		default:
			f.accounts[signer] = true
			f.created++
		}
		answer.Header().Set("Location", at("/account/1"))
		respond(http.StatusCreated, "application/json", map[string]string{"status": "valid"})
	case "/key":
		next, change, err := openSigned(bytes.NewReader(payload))
		if err != nil {
			return nil, err
		}
		var in struct{ OldKey json.RawMessage }
		if err := json.Unmarshal(change, &in); err != nil {
			return nil, err
		}
		if f.accounts[next] || !f.accounts[string(in.OldKey)] {
			respond(http.StatusConflict, "application/problem+json", acme.Problem{Type: acme.ProblemTypeMalformed, Status: http.StatusConflict})
			return answer.Result(), nil
		}
		delete(f.accounts, string(in.OldKey))
		f.accounts[next] = true
		respond(http.StatusOK, "application/json", struct{}{})
	case "/order":
		var in acme.Order
		if err := json.Unmarshal(payload, &in); err != nil {
			return nil, err
		}
		o := order{in.Identifiers[0].Value, in.Replaces != ""}
		f.orders = append(f.orders, o)
		if f.refuse != nil {
			if problem, retryAfter := f.refuse(o); problem != nil {
				answer.Header().Set("Retry-After", retryAfter)
				respond(problem.Status, "application/problem+json", problem)
				break
			}
		}
		f.placed++
		answer.Header().Set("Location", at(fmt.Sprint("/placed/", f.placed)))
		respond(http.StatusCreated, "application/json", map[string]any{"status": "ready", "identifiers": in.Identifiers, "finalize": at(fmt.Sprint("/finalize/", f.placed))})
	case "/placed":
		state := map[string]any{"status": "ready"}
		if number, ok := f.results[path.Base(r.URL.Path)]; ok {
			state = map[string]any{"status": "valid", "certificate": at(fmt.Sprint("/certificate/", number))}
		}
		respond(http.StatusOK, "application/json", state)
	case "/revoke":
		var in struct{ Certificate string }
		if err := json.Unmarshal(payload, &in); err != nil {
			return nil, err
		}
		for _, cert := range f.issued {
			if base64.RawURLEncoding.EncodeToString(cert.Raw) == in.Certificate {
				f.revoked = append(f.revoked, cert.SerialNumber.String())
			}
		}
	case "/finalize":
		var in struct{ CSR string }
		if err := json.Unmarshal(payload, &in); err != nil {
			return nil, err
		}
		if err := f.issue(in.CSR); err != nil {
			return nil, err
		}
		f.results[path.Base(r.URL.Path)] = len(f.issued) - 1
		respond(http.StatusOK, "application/json", map[string]any{"status": "valid", "certificate": at(fmt.Sprint("/certificate/", len(f.issued)-1))})
	case "/certificate":
		number, err := strconv.Atoi(path.Base(r.URL.Path))
		if err != nil {
			return nil, err
		}
		answer.Header().Set("Content-Type", "application/pem-certificate-chain")
		pem.Encode(answer, &pem.Block{Type: "CERTIFICATE", Bytes: f.issued[number].Raw})
	case "/renewal":
		for _, cert := range f.issued {
			if id, err := acme.ARIUniqueIdentifier(cert); err != nil || id != path.Base(r.URL.Path) {
				continue
			}
			start, end := f.window(cert)
			respond(http.StatusOK, "application/json", map[string]any{"suggestedWindow": map[string]time.Time{"start": start, "end": end}})
		}
	}
	resp := answer.Result()
	resp.Request = r
	return resp, nil
}

// openSigned returns the content of a signed request (RFC 7515), and the public key in it, if any.
func openSigned(r io.Reader) (key string, payload []byte, err error) {
	var signed struct{ Protected, Payload string }
	if err := json.NewDecoder(r).Decode(&signed); err != nil {
		return "", nil, err
	}
	head, err := base64.RawURLEncoding.DecodeString(signed.Protected)
	if err != nil {
		return "", nil, err
	}
	var protected struct{ JWK json.RawMessage }
	if err := json.Unmarshal(head, &protected); err != nil {
		return "", nil, err
	}
	payload, err = base64.RawURLEncoding.DecodeString(signed.Payload)
	return string(protected.JWK), payload, err
}

func (f *fakeACME) issue(csr string) error {
	der, err := base64.RawURLEncoding.DecodeString(csr)
	if err != nil {
		return err
	}
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return err
	}
	parent := &x509.Certificate{Subject: pkix.Name{CommonName: f.host}, SubjectKeyId: []byte(f.host)}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(int64(len(f.issued) + 1)), DNSNames: request.DNSNames,
		NotBefore: f.now(), NotAfter: f.now().Add(f.life),
	}
	der, err = x509.CreateCertificate(rand.Reader, template, parent, request.PublicKey, f.key)
	if err != nil {
		return err
	}
	cert, err := x509.ParseCertificate(der)
	f.issued = append(f.issued, cert)
	return err
}
