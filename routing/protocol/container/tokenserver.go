package container

import (
	"encoding/json"
	"errors"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/clientaddress"
)

// TokenPath is the path of the token server on hosts with images that allow private pulls. It
// implements the token specification of the registry project. If a route has this path, clients are
// sent to [ReservedTokenPath], which no repository and no route can have.
const (
	TokenPath         = "/token"
	ReservedTokenPath = "/v2/_token"
)

// Limits for a request for a token.
const (
	maxForm   = 128 << 10 // bytes
	maxScopes = 16
)

// tokenRequest is a client's request for a token.
type tokenRequest struct {
	credentials
	given   bool        // the request has credentials
	names   []string    // of images, to pull
	actions readActions // the actions that the scopes request besides pull
	scopes  int         // number of requested scopes of any type
	offline bool
}

// serveLogin responds to a request to the gateway's token server.
func (h *Handler) serveLogin(w http.ResponseWriter, r *http.Request, host images) {
	client := h.sources.Resolve(r)
	if err := h.serveToken(w, r, host, client); err != nil {
		e := refusalFor(err)
		if e.status == http.StatusUnauthorized {
			e.set("Www-Authenticate", basicChallenge(client))
		}
		h.loggerFor(r).DebugContext(r.Context(), "login refused", "status", e.status, "err", err)
		e.write(w, r)
	}
}

// serveToken responds to a request for a token.
//
// Without credentials, or if the scope contains no image that allows private pulls, it returns an anonymous token without
// contacting a registry. Otherwise, it finds the first image that allows private pulls, and sends the credentials to the token
// server of that image's registry. The token doesn't cover images at other registries, so the client must request separate tokens
// for them.
//
// A login without a scope is checked only if exactly one of the host's registries allows private pulls. If there are several, it
// is unclear which registry is meant, so none is contacted, and the first pull shows whether the login is valid.
func (h *Handler) serveToken(w http.ResponseWriter, r *http.Request, host images, client clientaddress.Client) error {
	req, err := readTokenRequest(w, r)
	if err != nil {
		return err
	}

	if !req.given {
		h.writeGrant(w, r, anonymousGrant, req)
		return nil
	}
	if !client.Secure {
		return insecure()
	}

	// A gateway token is checked here, and never sent to a registry.
	g, isGatewayToken, err := h.gatewayLogin(req, host)
	if isGatewayToken {
		h.metrics.gatewayLogins.WithLabelValues(outcomeOf(err)).Inc()
		if err != nil {
			return err
		}
		h.writeGrant(w, r, g, req)
		return nil
	}

	// Other credentials are for a registry, if there is one that can check them.
	q, ok := h.loginRequestOf(req, host)
	if !ok {
		loginWithoutRegistry := req.scopes == 0 && len(host.PrivateRegistries()) == 0
		if loginWithoutRegistry || h.takesGatewayTokens(req.names, host) {
			// Only gateway tokens are valid here, and this isn't one.
			return errCredentials
		}
		h.writeGrant(w, r, anonymousGrant, req)
		return nil
	}

	if req.refresh != "" {
		p, ok := parseClientToken(req.refresh)
		if !ok || p.kind != tokenRefresh || p.registry != q.at.root() {
			return errCredentials
		}
		q.credentials.refresh = p.value
	}

	g, err = h.login(r, q)
	if err != nil {
		return err
	}
	h.writeGrant(w, r, g, req)
	return nil
}

// login exchanges a client's credentials for a token.
func (h *Handler) login(r *http.Request, q loginRequest) (grant, error) {
	q.client = clientOf(h.sources.Resolve(r).Addr, q.user)
	g, err := h.exchange(r.Context(), q)
	h.metrics.logins.WithLabelValues(outcomeOf(err)).Inc()
	return g, err
}

// anonymousGrant is for clients without credentials. It needs no request to a registry.
var anonymousGrant = grant{kind: tokenAnonymous, lifetime: anonymousLifetime}

func outcomeOf(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, errCredentials):
		return "denied"
	case errors.Is(err, errUnchecked):
		return "failed"
	}
	return "refused"
}

// loginRequestOf returns the request to the registry that can check the credentials, if there is
// one.
func (h *Handler) loginRequestOf(req tokenRequest, host images) (q loginRequest, ok bool) {
	q.credentials, q.actions, q.offline = req.credentials, req.actions, req.offline
	for _, name := range req.names {
		up, known := upstreamOf(host.Image(name), name)
		if !known || !up.credentialPolicy.allowed {
			continue
		}

		ep := up.endpoints[0]
		if !ok {
			// The first image that allows private pulls selects the registry.
			q.credentialPolicy = up.credentialPolicy
			q.owner = up.owner
			q.at = ep
			ok = true
		}
		if ep.registry() == q.at.registry() && up.credentialPolicy == q.credentialPolicy {
			q.repositories = append(q.repositories, ep.repository)
		}
	}
	if req.scopes > 0 {
		return q, ok
	}

	// A login without a scope can be checked only if exactly one of the host's registries allows private pulls.
	list := host.PrivateRegistries()
	if len(list) == 1 {
		q.credentialPolicy = credentialPolicy{allowed: true, tokenHost: list[0].TokenHost}
		q.at = resolve(list[0].Registry, "", list[0].PlainHTTP).registry()
		return q, true
	}
	return q, false
}

// readTokenRequest reads a GET request, or a POST request with an OAuth 2 form.
func readTokenRequest(w http.ResponseWriter, r *http.Request) (tokenRequest, error) {
	var req tokenRequest
	bad := func(message string) (tokenRequest, error) {
		return req, refuse(http.StatusBadRequest, codeUnsupported, message)
	}

	var form url.Values
	var err error
	switch r.Method {
	case http.MethodGet:
		form, err = url.ParseQuery(r.URL.RawQuery)
		if err != nil || len(r.URL.RawQuery) > maxForm {
			return bad("invalid query")
		}

		if r.Header.Get("Authorization") != "" {
			user, password, ok := r.BasicAuth()
			if !ok {
				return bad("authorization must be Basic")
			}
			req.user, req.password = user, password
			req.given = user != "" || password != ""
		}
		req.offline = form.Get("offline_token") == "true"

	case http.MethodPost:
		kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
		if kind != "application/x-www-form-urlencoded" {
			return bad("the body must be a form")
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxForm)
		if err := r.ParseForm(); err != nil {
			return bad("invalid form")
		}
		form = r.PostForm

		req.given = true
		switch form.Get("grant_type") {
		case "password":
			req.user, req.password = form.Get("username"), form.Get("password")
		case "refresh_token":
			req.credentials.refresh = form.Get("refresh_token")
			if req.credentials.refresh == "" {
				return bad("refresh_token is missing")
			}
		default:
			return bad("grant_type must be password or refresh_token")
		}
		req.offline = form.Get("access_type") == "offline"

	default:
		e := refuse(http.StatusMethodNotAllowed, codeUnsupported, "tokens must be requested with GET or POST")
		e.set("Allow", "GET, POST")
		return req, e
	}

	if strings.IndexByte(req.user, ':') >= 0 {
		return bad("the username must not contain a colon") // RFC 7617 section 2: a colon ends the username
	}

	for _, line := range form["scope"] {
		for scope := range strings.FieldsSeq(line) {
			req.scopes++
			if req.scopes > maxScopes {
				return bad("too many scopes")
			}

			name, actions, ok := parseScope(scope)
			if ok && !slices.Contains(req.names, name) {
				req.names = append(req.names, name)
			}
			req.actions |= actions
		}
	}
	return req, nil
}

// writeGrant responds with a token.
func (h *Handler) writeGrant(w http.ResponseWriter, r *http.Request, g grant, req tokenRequest) {
	text := g.clientToken.String()
	answer := tokenAnswer{
		Token:       text,
		AccessToken: text,
		ExpiresIn:   max(1, float64(int64(g.lifetime/time.Second))),
		IssuedAt:    time.Now().UTC().Format(time.RFC3339),
	}
	if g.refresh != "" {
		answer.RefreshToken = clientToken{kind: tokenRefresh, registry: g.registry, value: g.refresh}.String()
	}
	if r.Method == http.MethodPost {
		answer.TokenType = "Bearer"
		answer.Scope = slicesx.Join(req.names, " ", req.actions.scope)
	}

	body, err := json.Marshal(&answer)
	if err != nil {
		body = []byte("{}") // texts and a number always encode
	}

	header := w.Header()
	header.Set("Content-Type", "application/json")
	header.Set("Content-Length", strconv.Itoa(len(body)))
	header.Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
	_, _ = w.Write(body)
}
