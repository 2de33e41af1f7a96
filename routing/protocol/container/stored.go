package container

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Credential is a username and password for a registry that the cluster stores.
type Credential struct {
	ID      string
	Owner   string // empty for the operator's
	Version uint64 // changes with every change of the credential

	Username, Password string
	Helper             Helper // provides the two instead; may be nil

	TokenHost    string // as [catalog.Credential] has it
	ServePrivate bool
}

// Helper provides usernames and passwords that expire.
type Helper interface {
	// Get returns a username and a password, or [refreshName] and a refresh token. refused
	// is the password that the registry has just rejected, or "". It may take seconds.
	Get(ctx context.Context, refused string) (username, password string, err error)
}

// refreshName is the username that Docker credential helpers return with a refresh token, which
// docker calls an identity token.
const refreshName = "<token>"

// account identifies the credential for [pauses].
func (cr *Credential) account() uint64 { return fingerprint(fmt.Sprint(cr.ID, " ", cr.Version)) }

// refused describes the problem if a registry rejects the credential.
func (cr *Credential) refused() string {
	if cr.Helper != nil {
		return "it rejected the credentials of the credential helper; check which account the helper uses on this node"
	}
	return passwordRefused
}

const passwordRefused = "it rejected the stored username and password; update them"

// Vault provides the stored credentials for registries and checks the gateway tokens of clients.
// It is called for every request, so that revoking one takes effect immediately. It must not block.
type Vault interface {
	// Credential returns the credential of an owner, or of the operator if owner is empty, for
	// the registry whose API is at host (see [RegistryHost]).
	Credential(owner, host string) (Credential, bool)

	// Holder returns the ID of the gateway token with this secret.
	Holder(secret string) (tokenID string, ok bool)

	// MayRead reports whether a gateway token currently gives access to the packages of an owner.
	MayRead(tokenID, owner string) bool

	// Seal encrypts data so that only nodes of the cluster can Open it.
	Seal(plain []byte) ([]byte, error)
	Open(sealed []byte) ([]byte, error)
}

// errStored is returned if a registry rejects a stored credential. The client can't fix that.
var errStored = errors.New("registry rejected the stored credential")

// vaultKey is the key of what a token server returned for a stored credential. It contains the
// credential's version, so that nothing is used after a change.
type vaultKey struct {
	id      string
	version uint64
	endpoint
}

// storedTimeout is the time limit for a login with a stored credential. Credential helpers have
// their own, which is shorter.
const storedTimeout = 2 * time.Minute

// authorizationOf returns the Authorization header for a repository, from a stored credential. kept
// reports whether it was cached.
func (h *Handler) authorizationOf(ctx context.Context, cr Credential, ep endpoint) (authorization string, kept bool, err error) {
	key := vaultKey{cr.ID, cr.Version, ep}
	if known, ok := h.vaultTokens.Get(key); ok {
		return known, true, nil
	}
	authorization, err = h.vaultTokens.Load(ctx, key, func(ctx context.Context) (string, time.Duration, error) {
		g, err := h.exchangeStored(ctx, cr, ep)
		h.metrics.stored.WithLabelValues(outcomeOf(err)).Inc()
		if err != nil {
			if errors.Is(err, errCredentials) {
				h.report(ep, cr.Owner, cr.refused())
				err = fmt.Errorf("%w: %w", errStored, err)
			}
			if errors.Is(err, errUnchecked) {
				err = badAnswer("%v", err) // the client's credentials aren't the cause
			}
			return "", 0, err
		}
		h.problems.Remove(problemKey{ep.host, cr.Owner, cr.refused()})
		if g.kind == tokenAnonymous {
			return "", g.lifetime - g.lifetime/10, nil
		}
		return g.authorization(), g.lifetime - g.lifetime/10, nil
	})
	return authorization, false, err
}

// exchangeStored requests a token with a stored credential. If the registry rejects the password of
// a helper, it requests another one from the helper.
func (h *Handler) exchangeStored(ctx context.Context, cr Credential, ep endpoint) (grant, error) {
	q := loginRequest{
		credentials:      credentials{user: cr.Username, password: cr.Password},
		credentialPolicy: credentialPolicy{allowed: true, tokenHost: cr.TokenHost},
		owner:            cr.Owner,
		at:               ep,
		repositories:     []string{ep.repository},
	}
	if cr.Helper == nil {
		return h.exchange(ctx, q)
	}
	refused, refusal := "", error(nil)
	for {
		username, password, err := cr.Helper.Get(ctx, refused)
		if err != nil {
			return grant{}, refuse(http.StatusServiceUnavailable, codeUnavailable,
				"the gateway has no working password for the registry of this image; contact its operator").because(err)
		}
		if password == refused {
			return grant{}, refusal
		}
		q.credentials = credentials{user: username, password: password}
		if username == refreshName {
			q.credentials = credentials{refresh: password}
		}
		g, err := h.exchange(ctx, q)
		if !errors.Is(err, errCredentials) || refused != "" {
			return g, err
		}
		refused, refusal = password, err
	}
}

// fetchStored sends the request with a stored credential. A rejected token is replaced once.
func (a *registryRequest) fetchStored(ctx context.Context, ep endpoint, cr Credential) (*http.Response, error) {
	for {
		authorization, kept, err := a.handler.authorizationOf(ctx, cr, ep)
		if err != nil {
			return nil, err
		}
		resp, err := a.send(ctx, ep, cr.account(), authorization)
		// Amazon's registries return 403 for expired passwords.
		expired := err == nil && (resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden && kept && cr.Helper != nil)
		if !expired {
			return resp, err
		}
		discard(resp)
		a.handler.vaultTokens.Remove(vaultKey{cr.ID, cr.Version, ep})
		if !kept {
			return nil, fmt.Errorf("%w: token is refused", errStored)
		}
	}
}

// A client that pulls private images with a gateway token neither has nor gets the registry's
// credentials. It gets a client token with the gateway token's ID and the allowed images, encrypted
// with a key that all nodes share, so that any node accepts it and none has to store it.
//
// Each request with a client token checks that the gateway token still exists and still has access.

// gatewayTokenPrefix is the prefix of tokens created by the gateway. A token with this prefix
// is never sent to a registry.
const gatewayTokenPrefix = "tgt_"

// gatewayTokenLifetime is how long a token is valid. Clients request new ones automatically.
const gatewayTokenLifetime = 5 * time.Minute

// gatewayClaims is the encrypted content of a client token for a gateway token.
type gatewayClaims struct {
	Token   string   `json:"t"` // the gateway token's id
	Owner   string   `json:"o"` // of the images
	Images  []string `json:"i"` // as clients name them
	Expires int64    `json:"e"` // seconds since 1970
}

// takesGatewayTokens reports whether one of the named images is served with stored credentials.
func (h *Handler) takesGatewayTokens(names []string, host images) bool {
	if h.vault == nil {
		return false
	}
	for _, name := range names {
		if up, ok := upstreamOf(host.Image(name), name); ok && up.stored {
			return true
		}
	}
	return false
}

// gatewayLogin returns a token for a login with a gateway token. ok is false for other credentials,
// which belong to a registry.
func (h *Handler) gatewayLogin(req tokenRequest, host images) (g grant, ok bool, err error) {
	if req.refresh != "" {
		return grant{}, false, nil
	}
	tokenID, known := "", false
	if h.vault != nil {
		tokenID, known = h.vault.Holder(req.password)
	}
	if !known {
		if strings.HasPrefix(req.password, gatewayTokenPrefix) {
			return grant{}, true, errCredentials
		}
		return grant{}, false, nil
	}
	claims := gatewayClaims{Token: tokenID, Expires: time.Now().Add(gatewayTokenLifetime).Unix()}
	refused := false
	for _, name := range req.names {
		up, ok := upstreamOf(host.Image(name), name)
		if !ok || !up.stored {
			continue
		}
		owner := up.owner
		if !h.vault.MayRead(tokenID, owner) {
			refused = true
			continue
		}
		if claims.Owner == "" || claims.Owner == owner {
			claims.Owner, claims.Images = owner, append(claims.Images, name)
		}
	}
	switch {
	case len(claims.Images) > 0:
		g, err := h.sealClaims(claims)
		return g, true, err
	case refused, req.scopes == 0 && !h.vault.MayRead(tokenID, host.Owner()):
		return grant{}, true, errCredentials
	}
	return anonymousGrant, true, nil
}

// sealClaims returns a client token with encrypted claims.
func (h *Handler) sealClaims(claims gatewayClaims) (grant, error) {
	plain, err := json.Marshal(claims)
	if err != nil {
		return grant{}, err
	}
	sealed, err := h.vault.Seal(plain)
	if err != nil {
		return grant{}, fmt.Errorf("%w: %w", errUnchecked, err)
	}
	return grant{
		clientToken: clientToken{kind: tokenGateway, value: encodeSealed(sealed)},
		lifetime:    gatewayTokenLifetime,
	}, nil
}

func encodeSealed(sealed []byte) string { return base64.RawURLEncoding.EncodeToString(sealed) }

// openClaims decrypts the claims of a client token. The caller checks the claims.
func (h *Handler) openClaims(p clientToken) (gatewayClaims, error) {
	var claims gatewayClaims
	sealed, err := base64.RawURLEncoding.Strict().DecodeString(p.value)
	if err != nil {
		return claims, fmt.Errorf("%w: the token was not issued by this gateway", errNotPublic)
	}
	plain, err := h.vault.Open(sealed)
	if err == nil {
		err = json.Unmarshal(plain, &claims)
	}
	switch {
	case err != nil:
		return claims, fmt.Errorf("%w: the token was not issued by this gateway", errNotPublic)
	case time.Now().Unix() >= claims.Expires:
		return claims, fmt.Errorf("%w: token has expired", errNotPublic)
	}
	return claims, nil
}

// presentGatewayToken checks a gateway token, and finds the stored credential for the pull.
// ok is false if the request has none.
func (p *pull) presentGatewayToken() (ok bool, err error) {
	if !p.upstream.stored || p.handler.vault == nil {
		return false, nil
	}
	var tokenID string
	presented, bearer := bearerOf(p.r)
	_, password, basic := p.r.BasicAuth()
	switch {
	case bearer && presented.kind == tokenGateway:
		claims, err := p.handler.openClaims(presented)
		if err != nil {
			return true, err
		}
		if claims.Owner != p.upstream.owner || !slices.Contains(claims.Images, p.target.name) {
			return true, fmt.Errorf("%w: token is for other images", errNotPublic)
		}
		tokenID = claims.Token
	case basic && password != "":
		known := false
		if tokenID, known = p.handler.vault.Holder(password); !known {
			if strings.HasPrefix(password, gatewayTokenPrefix) {
				return true, errCredentials
			}
			return false, nil
		}
	default:
		return false, nil
	}
	if !p.handler.vault.MayRead(tokenID, p.upstream.owner) {
		return true, fmt.Errorf("%w: the gateway token has no access to this image", errNotPublic)
	}
	ep := p.upstream.endpoints[0]
	credential, found := p.handler.vault.Credential(p.upstream.owner, ep.host)
	if !found || !credential.ServePrivate {
		p.handler.report(ep, p.upstream.owner, "images of "+p.upstream.owner+" require stored credentials, but no stored credential for this registry may serve private images")
		return true, refuse(http.StatusForbidden, codeDenied, "there is no stored credential for the registry of this image")
	}
	p.onward.token, p.onward.credential = clientToken{kind: tokenGateway}, credential
	return true, nil
}

// Problem is a problem with a registry that the owner of its images has to fix.
type Problem struct {
	Registry string    `json:"registry"`        // host[:port] of its API
	Owner    string    `json:"owner,omitempty"` // owner of the images or the credential; empty if unknown, or an operator's
	Detail   string    `json:"detail"`          // a sentence about the registry, without its name
	At       time.Time `json:"at"`              // last seen
}

// RefusesPassword reports whether the registry rejects a password that is stored in the catalog.
func (p Problem) RefusesPassword() bool { return p.Detail == passwordRefused }

// Limits for the reported problems.
const (
	maxProblems = 64
	problemTTL  = time.Hour // by then it was solved, or no longer affects clients
)

type problemKey struct{ registry, owner, detail string }

func (h *Handler) report(ep endpoint, owner, detail string) {
	h.problems.Put(problemKey{ep.host, owner, detail}, struct{}{}, problemTTL)
}

// Problems returns the problems of the last hour that an owner has to fix, by registry: an unknown
// token server, or a rejected credential.
func (h *Handler) Problems() []Problem {
	var list []Problem
	for key, e := range h.problems.All {
		if time.Now().Before(e.Until) {
			list = append(list, Problem{key.registry, key.owner, key.detail, e.Checked.UTC()})
		}
	}
	slices.SortFunc(list, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Registry, b.Registry), cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.Detail, b.Detail))
	})
	return list
}
