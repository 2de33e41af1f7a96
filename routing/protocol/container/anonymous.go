package container

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/origin"
)

// errNotPublic is returned if a registry provides no anonymous token for a repository, or
// rejects that token.
var errNotPublic = errors.New("the registry requires credentials")

// userAgent is the User-Agent of the gateway's own requests.
const userAgent = "tallygate"

// Limits of the cached data about the authentication of registries.
const (
	requirementTTL        = 10 * time.Minute
	unknownRequirementTTL = 30 * time.Second
	probeTimeout          = 15 * time.Second
	pageWait              = 2 * time.Second // for the target of a redirect, within a probe
	maxRegistries         = 1024
	maxRepositories       = 16384

	tokenTimeout    = 15 * time.Second
	renewWait       = 3 * time.Second // the longest wait for a replacement token, which may not help
	defaultLifetime = time.Minute     // if a token server specifies none, according to the token specification
	longestLifetime = time.Hour
	deniedFor       = 10 * time.Second // before asking again for a token of a private repository
	maxTokens       = 4096             // usually of 1 to 4 KiB each
	maxTokenAnswer  = 64 << 10         // bytes
	maxTokenHops    = 3
)

// anonymousAuth finds out what authentication registries require for reading, and gets anonymous
// tokens. Nothing that was received with credentials may enter its caches.
type anonymousAuth struct {
	transport http.RoundTripper
	metrics   *metrics

	// Some registries require authentication only within repositories, so the repository is probed too if the registry's root is open.
	registries   *origin.Cache[endpoint, authRequirement]
	repositories *origin.Cache[endpoint, authRequirement]
	tokens       *origin.Cache[tokenKey, string] // "" if the repository is private
}

// tokenKey identifies a cached token by its repository, its actions and its token server.
type tokenKey struct {
	endpoint
	actions readActions
	realm   string
	service string
}

// tokenKey returns the key of the token that meets the requirement for a repository.
func (r authRequirement) tokenKey(ep endpoint, actions readActions) tokenKey {
	return tokenKey{endpoint: ep, actions: actions, realm: r.realm, service: r.service}
}

func newAnonymousAuth(transport http.RoundTripper, m *metrics) *anonymousAuth {
	return &anonymousAuth{
		transport:    transport,
		metrics:      m,
		registries:   newCache[endpoint, authRequirement](maxRegistries, probeTimeout),
		repositories: newCache[endpoint, authRequirement](maxRepositories, probeTimeout),
		tokens:       newCache[tokenKey, string](maxTokens, tokenTimeout),
	}
}

// of returns the authentication that a repository requires. If the registry's root requires a token, that applies. Otherwise, a
// cached requirement of the repository takes precedence over the root's. It returns an error if the registry can't be reached.
func (a *anonymousAuth) of(ctx context.Context, ep endpoint) (authRequirement, error) {
	general, err := a.registry(ctx, ep)
	if err != nil || general.access == accessToken {
		return general, err
	}

	if known, ok := a.repositories.Get(ep); ok {
		return known, nil
	}
	return general, nil
}

func (a *anonymousAuth) registry(ctx context.Context, ep endpoint) (authRequirement, error) {
	return a.probe(ctx, a.registries, ep.registry(), http.MethodGet, "")
}

// repository returns the authentication that a repository requires. If the answer isn't cached, it sends a HEAD request to find
// out. The parameter "rest" is the path to request within the repository.
func (a *anonymousAuth) repository(ctx context.Context, ep endpoint, rest string) (authRequirement, error) {
	return a.probe(ctx, a.repositories, ep, http.MethodHead, rest)
}

func (a *anonymousAuth) probe(ctx context.Context, known *origin.Cache[endpoint, authRequirement], ep endpoint, method, rest string) (authRequirement, error) {
	if required, ok := known.Get(ep); ok {
		return required, nil
	}

	return known.Load(ctx, ep, func(ctx context.Context) (authRequirement, time.Duration, error) {
		req, err := http.NewRequestWithContext(ctx, method, ep.url(rest), nil)
		if err != nil {
			return authRequirement{}, 0, err
		}
		req.Header = http.Header{"User-Agent": {userAgent}, "Accept": {anyManifest}, "Via": {origin.Via(nil)}}
		resp, err := a.transport.RoundTrip(req)
		if err != nil {
			return authRequirement{}, 0, err
		}
		defer discard(resp)

		switch {
		case leadsToRegistry(resp):
			return authRequirement{}, requirementTTL, nil
		case strings.HasPrefix(rest, "manifests/") && a.leadsToPage(resp):
			// It isn't kept, because a registry on a static host may send a page only for the tags that it lacks.
			return authRequirement{pageAt: rest}, 0, nil
		case rest == "" && resp.StatusCode == http.StatusNotFound && isPage(resp):
			return authRequirement{lacksAPI: true}, unknownRequirementTTL, nil
		case rest != "" && resp.StatusCode == http.StatusOK && isPage(resp):
			return authRequirement{}, 0, nil // only a manifest tells, because static hosts send lists and blobs with any type
		case resp.StatusCode >= 200 && resp.StatusCode < 400:
			return authRequirement{access: accessOpen}, requirementTTL, nil
		case resp.StatusCode == http.StatusUnauthorized:
			return requirementOf(resp.Header["Www-Authenticate"]), requirementTTL, nil
		case resp.StatusCode >= 500, method == http.MethodHead && resp.StatusCode == http.StatusNotFound:
			// A 404 doesn't show whether authentication is required.
			return authRequirement{}, 0, nil
		}
		return authRequirement{}, unknownRequirementTTL, nil
	})
}

// leadsToPage reports whether a response is a web page, or redirects to one, such as a website's start or sign-in page.
func (a *anonymousAuth) leadsToPage(resp *http.Response) bool {
	if origin.IsRedirect(resp.StatusCode) {
		next, err := origin.Next(resp)
		if err != nil {
			return false
		}

		ctx, cancel := context.WithTimeout(origin.IgnoreFailures(next.Context()), pageWait)
		defer cancel()
		resp, err = follow(a.transport, next.WithContext(ctx), maxRedirects, nil)
		if err != nil {
			return false // clients may reach a registry's storage although this node doesn't
		}
		defer discard(resp)
	}
	return resp.StatusCode == http.StatusOK && isNoManifest(resp)
}

// token returns an anonymous token. It returns errNotPublic if the token server requires
// credentials.
func (a *anonymousAuth) token(ctx context.Context, key tokenKey) (string, error) {
	value, ok := a.tokens.Get(key)
	if !ok {
		var err error
		value, err = a.tokens.Load(ctx, key, a.newToken(key))
		if err != nil {
			return "", err
		}
	}

	if value == "" {
		return "", errNotPublic
	}
	return value, nil
}

func (a *anonymousAuth) newToken(key tokenKey) origin.Fetch[string] {
	return func(ctx context.Context) (string, time.Duration, error) {
		start := time.Now()
		answer, err := a.fetchToken(ctx, key)
		switch {
		case errors.Is(err, errNotPublic):
			a.metrics.tokens.WithLabelValues("denied").Inc()
			return "", deniedFor, nil
		case err != nil:
			a.metrics.tokens.WithLabelValues("failed").Inc()
			return "", 0, err
		}
		a.metrics.tokens.WithLabelValues("ok").Inc()

		// Renew the token early, so that it doesn't expire during a request. Ignore issued_at, because the server's clock may be
		// wrong.
		lifetime := answer.lifetime()
		lifetime -= max(lifetime/10, min(lifetime/2, 5*time.Second))
		return answer.value(), lifetime - time.Since(start), nil
	}
}

// expire removes a token that a registry no longer accepts, unless it was already replaced.
func (a *anonymousAuth) expire(key tokenKey, value string) {
	if known, ok := a.tokens.Get(key); ok && known == value {
		a.tokens.Remove(key)
	}
}

// renew tries to replace a token after a refusal whose cause is unclear. It reports whether a different token is available. If
// the renewal fails, the old token stays. If the token was fetched or checked recently, renew doesn't try at all, so that
// requests that always fail don't flood the token server.
func (a *anonymousAuth) renew(ctx context.Context, key tokenKey, value string) bool {
	e := a.tokens.Entry(key)

	isCurrent := e.Value == value
	isNew := time.Since(e.Checked) < deniedFor
	if isCurrent && !isNew {
		e, _ = a.tokens.Refresh(ctx, key, e, 0, renewWait, func(ctx context.Context) (string, time.Duration, error) {
			token, lifetime, err := a.newToken(key)(ctx)
			if token == "" {
				err = cmp.Or(err, errNotPublic)
			}
			return token, lifetime, err
		})
		a.tokens.Update(key, func(e *origin.Entry[string]) { e.Checked = time.Now() }) // even after a failure
	}

	return e.Value != value && e.Value != ""
}

// fetchToken requests a token, according to the token specification of the registry project:
// GET realm?service=…&scope=….
func (a *anonymousAuth) fetchToken(ctx context.Context, key tokenKey) (tokenAnswer, error) {
	realm, err := url.Parse(key.realm)
	if err != nil || !validRealm(realm, key.scheme) {
		return tokenAnswer{}, badAnswer("its token server has an invalid URL")
	}

	query := realm.Query()
	if key.service != "" {
		query.Set("service", key.service)
	}
	query.Set("scope", key.actions.scope(key.repository))
	realm.RawQuery, realm.Fragment = query.Encode(), ""

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, realm.String(), nil)
	if err != nil {
		return tokenAnswer{}, badAnswer("its token server has an invalid URL")
	}
	req.Header = http.Header{"User-Agent": {userAgent}, "Accept": {"application/json"}}
	resp, err := follow(a.transport, req, maxTokenHops, nil)
	if err != nil {
		return tokenAnswer{}, fmt.Errorf("token server: %w", err)
	}
	defer discard(resp)

	status := resp.StatusCode
	if origin.AnswerOf(resp).Limited {
		status = http.StatusTooManyRequests
	}

	switch status {
	case http.StatusOK:
		return readToken(resp.Body)
	case http.StatusUnauthorized, http.StatusForbidden:
		return tokenAnswer{}, errNotPublic
	case http.StatusNotFound, http.StatusBadRequest:
		if !isPage(resp) {
			return tokenAnswer{}, errNotPublic
		}
	case http.StatusTooManyRequests:
		e := refuse(http.StatusTooManyRequests, codeTooMany, "too many requests to the registry of this image")
		e.retryAfter(resp)
		return tokenAnswer{}, e
	}
	return tokenAnswer{}, badAnswer("its token server returned status %d", resp.StatusCode)
}

// validRealm reports whether anonymous tokens may be requested at a URL. The token server may use plain HTTP only if
// the registry does too.
func validRealm(realm *url.URL, registryScheme string) bool {
	if realm.Host == "" || realm.User != nil {
		return false
	}
	bothPlain := realm.Scheme == "http" && registryScheme == "http"
	return realm.Scheme == "https" || bothPlain
}

// tokenAnswer is the response of a registry's or the gateway's token server.
type tokenAnswer struct {
	Token        string  `json:"token,omitempty"`
	AccessToken  string  `json:"access_token,omitempty"` // the same token, named as in OAuth 2
	ExpiresIn    float64 `json:"expires_in,omitempty"`   // seconds
	IssuedAt     string  `json:"issued_at,omitempty"`
	RefreshToken string  `json:"refresh_token,omitempty"`
	TokenType    string  `json:"token_type,omitempty"`
	Scope        string  `json:"scope,omitempty"`
}

func (a *tokenAnswer) value() string {
	return cmp.Or(a.Token, a.AccessToken)
}

func (a *tokenAnswer) lifetime() time.Duration {
	if a.ExpiresIn > 0 {
		return time.Duration(min(a.ExpiresIn, longestLifetime.Seconds()) * float64(time.Second))
	}
	return defaultLifetime
}

// readToken reads the response of a registry's token server.
func readToken(body io.Reader) (tokenAnswer, error) {
	var answer tokenAnswer
	if err := json.NewDecoder(io.LimitReader(body, maxTokenAnswer)).Decode(&answer); err != nil {
		if errors.Is(err, origin.ErrTimeout) {
			return answer, fmt.Errorf("token server: %w", err)
		}
		return answer, badAnswer("its token server sent an invalid response")
	}
	if !validToken(answer.value()) {
		return answer, badAnswer("its token server returned no token")
	}
	return answer, nil
}

// validToken reports whether a token can be sent as Bearer credentials (RFC 6750 section 2.1).
func validToken(value string) bool {
	return value != "" && !strings.ContainsFunc(value, func(r rune) bool { return r <= ' ' || r >= 0x7f })
}
