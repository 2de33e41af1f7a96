package container

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/routing/clientaddress"
)

// errOtherRegistry is returned if a client's token was issued for a registry that isn't the image's registry.
var errOtherRegistry = errors.New("token is for another registry")

// insecure returns the response to credentials that were sent over plain HTTP.
func insecure() *refusal {
	return refuse(http.StatusForbidden, codeDenied, "credentials are accepted only over HTTPS")
}

// bearerOf returns the token in a client's request. It ignores tokens that the gateway didn't
// issue.
func bearerOf(r *http.Request) (clientToken, bool) {
	scheme, value, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return clientToken{}, false
	}
	return parseClientToken(strings.TrimSpace(value))
}

// authenticate checks the client's credentials for an image that may need them. If the client sends a password, authenticate
// exchanges it for a token.
func (p *pull) authenticate() error {
	if p.r.Header.Get("Authorization") == "" {
		return nil
	}

	ep := p.upstream.endpoints[0]
	token, hasToken := bearerOf(p.r)
	user, password, hasPassword := p.r.BasicAuth()
	client := p.handler.sources.Resolve(p.r)

	anonymousToken := hasToken && token.kind == tokenAnonymous
	emptyLogin := hasPassword && user == "" && password == ""
	if anonymousToken || emptyLogin {
		return nil
	}
	if !client.Secure {
		return insecure()
	}

	isGatewayToken, err := p.authenticateGatewayToken()
	if isGatewayToken {
		return err
	}

	// Any other credentials would be forwarded to the registry, so check that this is allowed.
	wrongKind := hasToken && (token.kind == tokenRefresh || token.kind == tokenGateway)
	unknownForm := !hasToken && !hasPassword
	switch {
	case !p.upstream.credentialPolicy.allowed:
		return fmt.Errorf("%w: the credentials were not issued by this gateway", errNotPublic)
	case hasPassword && strings.HasPrefix(password, gatewayTokenPrefix):
		return errCredentials // gateway tokens must not be sent to a registry
	case wrongKind, unknownForm:
		return fmt.Errorf("%w: the token was not issued by this gateway", errNotPublic)
	case hasToken && token.registry != ep.root():
		return fmt.Errorf("%w: %w", errNotPublic, errOtherRegistry)
	case !p.handler.allowsCredentials(ep.scheme):
		return refuse(http.StatusForbidden, codeDenied, "the registry of this image doesn't support HTTPS, so no credentials are sent to it")
	}

	if hasToken {
		p.onward.token = token
		p.onward.client = clientOf(client.Addr, "")
		return nil
	}

	g, err := p.handler.login(p.r, loginRequest{
		user: user, password: password,
		credentialPolicy: p.upstream.credentialPolicy,
		owner:            p.upstream.owner,
		at:               ep,
		repositories:     []string{ep.repository},
		actions:          p.handler.actions.of(ep, p.target.kind),
	})
	if err != nil {
		return err
	}
	p.onward.token = g.clientToken
	return nil
}

// fetchPrivate sends the request with the client's credentials. The response is for this client only, so it is never cached.
func (a *registryRequest) fetchPrivate(ctx context.Context, ep endpoint) (*http.Response, error) {
	account := fingerprint(a.token.value)
	send := func() (*http.Response, error) {
		resp, err := a.send(ctx, ep, account, a.token.authorization())
		if err == nil && resp.StatusCode == http.StatusUnauthorized {
			discard(resp)
			return nil, fmt.Errorf("%w: the registry rejected the token", errNotPublic)
		}
		return resp, err
	}
	if a.token.kind != tokenBasic {
		return send()
	}

	// The token contains a username and password, so guesses must be limited.
	var resp *http.Response
	key := loginKey{account: account, server: ep.root(), repositories: ep.repository}
	err := a.handler.logins.try(ctx, a.client, key, func() (err error) {
		resp, err = send()
		if errors.Is(err, errNotPublic) {
			err = fmt.Errorf("%w: %w", err, errCredentials)
		}
		return err
	})
	return resp, err
}

// challengeFor returns the WWW-Authenticate header of a 401, which RFC 9110 requires. If the image may need credentials, the
// challenge points to the gateway's token server. Other images get a Basic challenge, which makes clients without credentials
// report that they need some.
func (h *Handler) challengeFor(r *http.Request, t target, host images) string {
	client := h.sources.Resolve(r)
	if client.Authority == "" || !host.HasPrivateImages() {
		return basicChallenge(clientaddress.Client{})
	}

	scope := ""
	if t.kind != apiBase {
		up, ok := upstreamOf(host.Image(t.name), t.name)
		if !ok || !up.mayNeedCredentials() {
			return basicChallenge(client)
		}
		scope = `,scope="` + h.actions.of(up.endpoints[0], t.kind).scope(t.name) + `"`
	}

	scheme := "http"
	if client.Secure {
		scheme = "https"
	}
	path := TokenPath
	if host.HasRoute(path) {
		path = ReservedTokenPath
	}

	challenge := `Bearer realm="` + scheme + `://` + client.Authority + path + `",service="` + client.Authority + `"` + scope
	if t.kind != apiBase && strings.HasPrefix(r.Header.Get("Authorization"), "Bearer ") {
		challenge += `,error="invalid_token"` // RFC 6750 section 3.1
	}
	return challenge
}

// basicChallenge returns a Basic challenge whose realm is the host.
func basicChallenge(client clientaddress.Client) string {
	if client.Authority == "" {
		return `Basic realm="registry"`
	}
	return `Basic realm="` + client.Authority + `"`
}
