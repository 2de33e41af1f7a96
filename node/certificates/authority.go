package certificates

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"github.com/tallygate/tallygate/node/version"
	"github.com/tallygate/tallygate/routing/origin"
)

// authority is one ACME issuer (RFC 8555), for one term of the leader.
type authority struct {
	i         *Issuer
	directory string
	term      uint64
	client    *acme.Client

	mu    sync.Mutex    // guards what follows; held while the account is looked up or created
	known *acme.Account // nil if not looked up yet
	down  error         // why the last lookup failed
	retry time.Time     // when to look it up again; until then, other orders go to the next issuer

	limitsMu sync.Mutex       // guards limits; never held during a request
	limits   map[string]limit // by scope; see scopeOf
}

// Timeouts of requests to an issuer.
const (
	pollTimeout = 90 * time.Second // for validating and for issuing
	requestTime = 30 * time.Second
	downTime    = 10 * time.Second // pause after an issuer didn't respond
)

func newAuthority(i *Issuer, directory string, term uint64) *authority {
	return &authority{i: i, directory: directory, term: term, limits: make(map[string]limit), client: &acme.Client{
		Directory: directory, UserAgent: "tallygate/" + version.Version, PollTimeout: pollTimeout,
		HTTPClient: i.client, Logger: slog.New(slog.DiscardHandler),
	}}
}

// key identifies the issuer in stored certificates.
func (a *authority) key() string {
	u, err := url.Parse(a.directory)
	if err != nil {
		return "acme"
	}
	return strings.Trim(strings.NewReplacer("/", "-", ":", "-").Replace(strings.ToLower(u.Host+u.Path)), "-")
}

func (a *authority) host() string {
	if u, err := url.Parse(a.directory); err == nil {
		return u.Host
	}
	return a.directory
}

// order makes an attempt and returns the certificate's chain in PEM. old is the certificate of this issuer that the new one
// replaces, or nil. Issuers exempt orders that name the old certificate from their rate limits (RFC 9773, section 5). The callback
// validated is called with the order's URL before the certificate is requested; its error ends the attempt.
func (a *authority) order(ctx context.Context, at *attempt, csr *x509.CertificateRequest, old *x509.Certificate, validated func(url string) error) ([]byte, error) {
	if l := a.limited(at.name, old != nil); !l.until.IsZero() {
		return nil, fmt.Errorf("rate limited until %s: %w", l.until.UTC().Format(time.RFC3339), l.err)
	}

	account, err := a.account(ctx)
	if err != nil {
		return nil, err
	}
	ctx, seen := withResponses(ctx)
	if err := a.i.orders.Wait(ctx); err != nil {
		return nil, err
	}

	params, err := acmez.OrderParametersFromCSR(account, csr)
	if err != nil {
		return nil, err
	}
	params.Replaces = old
	params.CSR = csrFunc(func() (*x509.CertificateRequest, error) { return csr, validated(seen.created) })

	client := acmez.Client{Client: a.client, ChallengeSolvers: at.solvers(a.i.solvers(a.term, csr.DNSNames))}
	chains, err := client.ObtainCertificate(ctx, params)
	at.answered = at.answered || seen.answered

	if old != nil && !seen.placed && refusesReplacement(err) {
		return a.order(ctx, at, csr, nil, validated)
	}
	if err != nil {
		a.checkAccount(err)
		a.learnLimit(err, seen, at.name, old != nil)
		return nil, err
	}
	if len(chains) == 0 {
		return nil, errors.New("the issuer returned no certificate")
	}
	return chains[0].ChainPEM, nil
}

// csrFunc is an [acmez.CSRSource]. The library calls it between validating and finalizing an order.
type csrFunc func() (*x509.CertificateRequest, error)

func (f csrFunc) CSR(context.Context, []acme.Identifier) (*x509.CertificateRequest, error) {
	return f()
}

// download returns the chain of an earlier order in PEM. It returns nil without an error if the issuer has no
// certificate for that order, and won't have one.
func (a *authority) download(ctx context.Context, orderURL string) ([]byte, error) {
	if orderURL == "" { // the issuer didn't name it
		return nil, nil
	}

	account, err := a.account(ctx)
	if err != nil {
		return nil, err
	}

	ctx, seen := withResponses(ctx)
	order, err := a.client.GetOrder(ctx, account, acme.Order{Location: orderURL})
	var chains []acme.Certificate
	switch {
	case err != nil:
	case order.Status == acme.StatusProcessing:
		err = errors.New("the issuer is still processing the order")
	case order.Status == acme.StatusValid:
		chains, err = a.client.GetCertificateChain(ctx, account, order.Certificate)
	}

	switch {
	case err != nil && !isFinal(err) && !seen.gone:
		return nil, fmt.Errorf("download the certificate of the last order: %w", err)
	case len(chains) == 0:
		return nil, nil
	}
	return chains[0].ChainPEM, nil
}

// isFinal reports whether the issuer has refused a request, and would do so again.
func isFinal(err error) bool {
	var problem acme.Problem
	return errors.As(err, &problem) && !isRateLimit(problem) && problem.Type != acme.ProblemTypeBadNonce &&
		problem.Status < http.StatusInternalServerError
}

// refusesReplacement reports whether an order may have been refused because it names the certificate it replaces: an issuer
// refuses to replace a certificate that it doesn't know or that another account ordered. Issuers report this with various problem
// types.
func refusesReplacement(err error) bool {
	problem, _ := errors.AsType[acme.Problem](err)
	return isFinal(err) && problem.Type != acme.ProblemTypeAccountDoesNotExist
}

// checkAccount forgets the account if an error may mean that the cluster can no longer use the account: the issuer lost its data,
// or a restored copy of the cluster has changed the key.
func (a *authority) checkAccount(err error) {
	var problem acme.Problem
	if !errors.As(err, &problem) || problem.Resource != nil { // Resource: a failed validation
		return
	}
	switch problem.Type {
	case acme.ProblemTypeAccountDoesNotExist, acme.ProblemTypeMalformed, acme.ProblemTypeUnauthorized:
		a.forget()
	}
}

// learnLimit records the rate limit that a failed request reveals, if any. name is the ordered name, or empty
// if the request was for the account.
func (a *authority) learnLimit(err error, seen *responses, name string, replaces bool) {
	problem, _ := errors.AsType[acme.Problem](err)
	now := a.i.opts.now()
	if pause := seen.pause(err, now); pause > 0 {
		a.addLimit(scopeOf(problem.Detail, name), limit{until: now.Add(pause), renewals: replaces, err: err}, now)
	}
}

// account returns the cluster's account at this issuer, and creates it if none exists.
// All issuers share one key, so that a node can answer HTTP-01 without knowing which of
// them asks. An account is first looked up by its key (RFC 8555, section 7.3.1), because
// external account bindings expire.
func (a *authority) account(ctx context.Context) (acme.Account, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.known != nil {
		return *a.known, nil
	}

	keys, err := a.i.account()
	if err != nil {
		return acme.Account{}, err
	}
	if keys == nil {
		return acme.Account{}, errors.New("the cluster has no ACME account key yet")
	}
	if a.i.opts.now().Before(a.retry) {
		return acme.Account{}, a.down
	}

	ctx, seen := withResponses(ctx)
	candidates := []crypto.Signer{keys.at(a.directory)}
	if keys.next != nil {
		candidates = append(candidates, keys.next) // an earlier leader may have changed the key but not stored that
	}
	for _, key := range candidates {
		account, err := a.client.GetAccount(ctx, acme.Account{PrivateKey: key})
		if err == nil {
			a.known = &account
			return account, nil
		}

		// Some issuers report an unknown key in their own way. After other errors, don't send the external
		// account binding: it may be valid only once.
		if !isFinal(err) {
			a.down = fmt.Errorf("ACME account: %w", err)
			a.retry = a.i.opts.now().Add(downTime)
			a.learnLimit(a.down, seen, "", true)
			return acme.Account{}, a.down
		}
	}

	account := acme.Account{TermsOfServiceAgreed: true, PrivateKey: keys.at(a.directory)}
	if a.i.opts.Email != "" {
		account.Contact = []string{"mailto:" + a.i.opts.Email}
	}
	if binding, ok := a.i.opts.Bindings[a.directory]; ok {
		if err := account.SetExternalAccountBinding(ctx, a.client, binding); err != nil {
			return acme.Account{}, fmt.Errorf("ACME account: %w", err)
		}
	}

	account, err = a.client.NewAccount(ctx, account)
	if err != nil {
		err = fmt.Errorf("ACME account: %w", err)
		if problem, _ := errors.AsType[acme.Problem](err); problem.Type == acme.ProblemTypeUnauthorized {
			err = fmt.Errorf("%w; if the account is deactivated, run `tallygate key rotate` to get a new one", err)
		}
		a.learnLimit(err, seen, "", true)
		return acme.Account{}, err
	}
	a.known = &account
	return account, nil
}

// limit is a rate limit that an issuer reported.
type limit struct {
	until    time.Time
	renewals bool  // it also refused an order that named the certificate it replaces
	err      error // the issuer's error
}

const (
	usualLimit = time.Hour          // if the issuer specifies no duration
	maxLimit   = 7 * 24 * time.Hour // the longest period that Let's Encrypt counts over
)

var (
	accountLimit = regexp.MustCompile(`(?i)\btoo many (new orders|currently pending authorizations)\b|\bfrom this account\b`)
	domainLimit  = regexp.MustCompile(`(?i)\balready issued for:? "?([a-z0-9.-]*[a-z0-9])"?`)
)

// scopeOf returns what a rate limit applies to, judging by the wording of Let's Encrypt's errors: the whole account (empty), a
// registered domain and all names below it (".example.org"), or one name ("www.example.org"). Limits on one set of names or on
// failed validations are limits on one name here, since each certificate is for one name. A limit with unknown wording also
// counts as a limit on one name.
func scopeOf(detail, name string) string {
	if name == "" || accountLimit.MatchString(detail) {
		return ""
	}
	if m := domainLimit.FindStringSubmatch(detail); m != nil {
		if domain := "." + strings.ToLower(m[1]); strings.HasSuffix("."+name, domain) {
			return domain
		}
	}
	return name
}

func (a *authority) addLimit(scope string, l limit, now time.Time) {
	a.limitsMu.Lock()
	defer a.limitsMu.Unlock()
	maps.DeleteFunc(a.limits, func(_ string, l limit) bool { return !now.Before(l.until) })
	a.limits[scope] = l
}

// limited returns the limit that applies longest to an order for a name, or the zero value. replaces
// is true if the order names the certificate it replaces.
func (a *authority) limited(name string, replaces bool) (longest limit) {
	a.limitsMu.Lock()
	defer a.limitsMu.Unlock()
	if len(a.limits) == 0 {
		return limit{}
	}

	scopes := []string{"", name}
	for at, c := range "." + name {
		if c == '.' {
			scopes = append(scopes, ("." + name)[at:])
		}
	}

	now := a.i.opts.now()
	for _, scope := range scopes {
		l := a.limits[scope]
		applies := now.Before(l.until) && (l.renewals || !replaces)
		if applies && l.until.After(longest.until) {
			longest = l
		}
	}
	return longest
}

func isRateLimit(p acme.Problem) bool {
	return p.Type == acme.ProblemTypeRateLimited || p.Status == http.StatusTooManyRequests
}

// responses records details of an issuer's responses that the ACME library leaves out of its errors.
type responses struct {
	status     int    // of the last response that asked for fewer requests
	retryAfter string // its Retry-After header
	created    string // URL of the last order or account that was created
	answered   bool   // the issuer has accepted or rejected a signed request
	placed     bool   // it has created an order or account
	gone       bool   // it has answered a signed request with 404 or 410
}

type responsesKey struct{}

// withResponses returns a context whose requests to an issuer fill in the responses.
func withResponses(ctx context.Context) (context.Context, *responses) {
	r := new(responses)
	return context.WithValue(ctx, responsesKey{}, r), r
}

// observer is the transport of requests to issuers.
type observer struct{ http.RoundTripper }

func (t observer) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}

	seen, ok := r.Context().Value(responsesKey{}).(*responses)
	switch {
	case !ok:
	case resp.StatusCode == http.StatusTooManyRequests, resp.StatusCode == http.StatusServiceUnavailable:
		seen.status, seen.retryAfter = resp.StatusCode, resp.Header.Get("Retry-After")
	case r.Method == http.MethodPost && resp.StatusCode < http.StatusInternalServerError:
		seen.answered = true
		switch resp.StatusCode {
		case http.StatusCreated:
			seen.placed, seen.created = true, resp.Header.Get("Location")
		case http.StatusNotFound, http.StatusGone:
			seen.gone = true
		}
	}
	return resp, nil
}

// pause returns how long the issuer rejects such requests after err, or zero if err is not a rate
// limit.
func (r *responses) pause(err error, now time.Time) time.Duration {
	var problem acme.Problem
	isOtherProblem := errors.As(err, &problem) && !isRateLimit(problem)
	isOtherError := problem.Type == "" && r.status != http.StatusTooManyRequests
	if isOtherProblem || isOtherError {
		return 0
	}

	pause, ok := origin.ParseRetryAfter(r.retryAfter, now)
	if !ok {
		return usualLimit
	}
	return min(max(pause, time.Second), maxLimit)
}
