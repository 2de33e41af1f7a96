package container

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/origin"
)

// credentials are a client's username and password, or its refresh token.
type credentials struct {
	user, password string
	refresh        string // a refresh token, used instead of user and password
}

// basic returns the value for Basic authorization (RFC 7617).
func (c credentials) basic() string {
	return base64.StdEncoding.EncodeToString([]byte(c.user + ":" + c.password))
}

// account returns a hash that identifies the credentials within this process.
func (c credentials) account() uint64 {
	if c.refresh != "" {
		return fingerprint(c.refresh)
	}
	return fingerprint(c.basic())
}

// loginRequest is a request with a client's credentials to a registry's token server. Neither the
// request nor the response is stored.
type loginRequest struct {
	credentials
	credentialPolicy
	owner        string      // of the images, or of the stored credentials; may be unknown
	at           endpoint    // the registry; the repository is optional, and helps to find the token server
	repositories []string    // repositories to pull from; if empty, only the credentials are checked
	actions      readActions // requested for each repository, in addition to pull
	offline      bool        // also request a refresh token
	client       uint64      // the client that sent the credentials, by [clientOf]; 0 for stored credentials
}

// grant is the token server's response to a loginRequest.
type grant struct {
	clientToken
	refresh  string        // a refresh token, which is wrapped in a client token of its own; may be empty
	lifetime time.Duration // of the token
}

// errCredentials is returned if a registry rejects credentials.
var errCredentials = errors.New("registry rejected the credentials")

// errUnchecked is returned if credentials can't be checked.
var errUnchecked = errors.New("cannot check credentials")

// exchange requests a token with a client's credentials. It returns errCredentials if they are
// wrong, and errUnchecked if they can't be checked.
func (h *Handler) exchange(ctx context.Context, q loginRequest) (g grant, err error) {
	if !h.allowsCredentials(q.at.scheme) {
		return grant{}, refuse(http.StatusForbidden, codeDenied, "the registry of this image doesn't support HTTPS, so no credentials are sent to it")
	}

	ctx, cancel := context.WithTimeoutCause(ctx, tokenTimeout, origin.ErrTimeout)
	defer cancel()

	required, err := h.anonymous.of(ctx, q.at)
	if err == nil && required.access == accessOpen && q.at.repository != "" {
		// The registry's root is open, but the repository may not be.
		required, err = h.anonymous.repository(ctx, q.at, "tags/list")
	}
	if err != nil {
		return grant{}, fmt.Errorf("%w: %w", errUnchecked, err)
	}

	login := h.requestToken
	switch {
	case required.access == accessToken:
		// The registry has a token server.
	case required.access == accessLogin && required.basic && q.credentials.refresh == "":
		login = h.tryBasic
	case required.access == accessOpen:
		return grant{kind: tokenAnonymous, lifetime: anonymousLifetime}, nil
	default:
		return grant{}, fmt.Errorf("%w: the registry uses an unsupported authentication method", errUnchecked)
	}

	key := loginKey{account: q.account(), server: q.at.root(), repositories: strings.Join(q.repositories, " "), actions: q.actions}
	err = h.logins.try(ctx, q.client, key, func() error {
		g, err = login(ctx, q, required)
		return err
	})
	return g, err
}

// allowsCredentials reports whether credentials may be sent with this scheme.
func (h *Handler) allowsCredentials(scheme string) bool {
	return scheme == "https" || h.plainCredentials
}

// mayReceive reports whether credentials for a registry may be sent to the token server at realm. If the owner has configured a
// token host, only that host is allowed. Otherwise, the token server must be on the registry's own host, or be listed in
// [tokenHosts]. The registry itself can't choose another host.
func (h *Handler) mayReceive(realm *url.URL, q loginRequest) bool {
	if realm.User != nil || realm.Opaque != "" {
		return false
	}
	losesHTTPS := realm.Scheme != "https" && realm.Scheme != q.at.scheme
	if losesHTTPS || !h.allowsCredentials(realm.Scheme) {
		return false
	}

	host := strings.ToLower(strings.TrimSuffix(realm.Host, ":443"))
	if q.tokenHost != "" {
		return host == strings.TrimSuffix(q.tokenHost, ":443")
	}
	return host == strings.TrimSuffix(q.at.host, ":443") || host == tokenHosts[q.at.host]
}

// requestToken exchanges credentials for a token according to the token specification of the
// registry project: by GET with Basic credentials, or by POST with a refresh token.
func (h *Handler) requestToken(ctx context.Context, q loginRequest, required authRequirement) (grant, error) {
	realm, err := url.Parse(required.realm)
	if err != nil || realm.Host == "" {
		return grant{}, fmt.Errorf("%w: %w", errUnchecked, badAnswer("its token server has an invalid URL"))
	}
	if !h.mayReceive(realm, q) {
		h.reportProblem(q.at, q.owner, fmt.Sprintf("its token server is at %.253q, which is not trusted with credentials; if it belongs to the registry, set it as token_host of the package and the credential", realm.Host))
		e := refuse(http.StatusForbidden, codeDenied, fmt.Sprintf(
			"the registry of this image uses a token server at %.253q, which the image's owner has not allowed to receive credentials", realm.Host))
		return grant{}, e.because(errors.New("the host of the token server is not in token_host"))
	}

	form := realm.Query()
	if required.service != "" {
		form.Set("service", required.service)
	}
	scopes := slicesx.Map(q.repositories, q.actions.scope)
	realm.Fragment = ""

	var req *http.Request
	if q.credentials.refresh == "" {
		form["scope"] = scopes
		if q.offline {
			form.Set("offline_token", "true")
			form.Set("client_id", userAgent)
		}
		realm.RawQuery = form.Encode()
		req, err = http.NewRequestWithContext(ctx, http.MethodGet, realm.String(), nil)
	} else {
		// OAuth 2 (RFC 6749 section 6) takes all scopes in one parameter, separated by spaces.
		form.Set("grant_type", "refresh_token")
		form.Set("client_id", userAgent)
		form.Set("refresh_token", q.credentials.refresh)
		form.Set("scope", strings.Join(scopes, " "))
		req, err = http.NewRequestWithContext(ctx, http.MethodPost, realm.String(), strings.NewReader(form.Encode()))
	}
	if err != nil {
		return grant{}, fmt.Errorf("%w: %w", errUnchecked, err)
	}

	req.Header.Set("User-Agent", userAgent)
	req.Header.Set("Accept", "application/json")
	if q.credentials.refresh == "" {
		req.Header.Set("Authorization", "Basic "+q.basic())
	} else {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}

	// Redirects are not followed, because they would forward the credentials.
	resp, err := h.pauses.forLogin(q.account()).RoundTrip(req)
	if err != nil {
		return grant{}, fmt.Errorf("%w: token server: %w", errUnchecked, err)
	}
	defer discard(resp)
	if err := refusedLogin(resp); err != nil {
		return grant{}, err
	}
	if resp.StatusCode != http.StatusOK {
		return grant{}, fmt.Errorf("%w: token server answered %d", errUnchecked, resp.StatusCode)
	}

	answer, err := readToken(resp.Body)
	if err != nil {
		return grant{}, fmt.Errorf("%w: %w", errUnchecked, err)
	}

	g := grant{
		kind: tokenBearer, registry: q.at.root(), value: answer.value(),
		lifetime: answer.lifetime(),
	}
	if validToken(answer.RefreshToken) {
		g.refresh = answer.RefreshToken
	}
	return g, nil
}

// refusedLogin returns the error of a response that rejects credentials, or nil for other
// responses.
func refusedLogin(resp *http.Response) error {
	switch resp.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusBadRequest:
		return fmt.Errorf("%w: %d", errCredentials, resp.StatusCode)
	case http.StatusTooManyRequests:
		e := refuse(http.StatusTooManyRequests, codeTooMany, "too many logins to the registry of this image")
		e.retryAfter(resp)
		return e
	}
	return nil
}

// tryBasic checks credentials with a registry that has no token server. If they are accepted, the client's token wraps the
// credentials themselves. If the registry's root requires credentials, they are checked there, since an account that may pull can
// lack the right to list tags.
func (h *Handler) tryBasic(ctx context.Context, q loginRequest, _ authRequirement) (grant, error) {
	method, url := http.MethodGet, q.at.registry().url("")
	general, err := h.anonymous.registry(ctx, q.at)
	if err == nil && general.access == accessOpen {
		method, url = http.MethodHead, q.at.url("tags/list")
	}

	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return grant{}, fmt.Errorf("%w: %w", errUnchecked, err)
	}
	req.Header.Set("User-Agent", userAgent)
	req.Header.Set("Authorization", "Basic "+q.basic())
	resp, err := h.pauses.forLogin(q.account()).RoundTrip(req)
	if err != nil {
		return grant{}, fmt.Errorf("%w: %w", errUnchecked, err)
	}
	defer discard(resp)

	switch resp.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests:
		return grant{}, refusedLogin(resp)
	}
	if resp.StatusCode >= http.StatusInternalServerError {
		return grant{}, fmt.Errorf("%w: registry answered %d", errUnchecked, resp.StatusCode)
	}

	return grant{
		kind: tokenBasic, registry: q.at.root(), value: q.basic(),
		lifetime: basicLifetime,
	}, nil
}

// Lifetimes of tokens that were not issued by a registry.
const (
	anonymousLifetime = time.Hour
	basicLifetime     = 5 * time.Minute
)
