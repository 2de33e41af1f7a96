package container

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// Credential is a username and password for a registry that the cluster stores.
type Credential struct {
	ID      string
	Owner   string // empty for the operator's credential
	Version uint64 // changes with every change of the credential

	Username, Password string
	Helper             Helper // provides the username and password instead; may be nil

	TokenHost    string // see [catalog.Credential]
	ServePrivate bool
}

// Helper provides usernames and passwords that expire.
type Helper interface {
	// Get returns a username and a password, or [refreshName] and a refresh token. The parameter "refused" is the password that
	// the registry has just rejected, or "". The call may take several seconds.
	Get(ctx context.Context, refused string) (username, password string, err error)
}

// refreshName is the username that Docker credential helpers return with a refresh token, which
// docker calls an identity token.
const refreshName = "<token>"

// account identifies the credential for [pauses].
func (cr *Credential) account() uint64 { return fingerprint(fmt.Sprint(cr.ID, " ", cr.Version)) }

// refusalDetail describes the problem if a registry rejects the credential.
func (cr *Credential) refusalDetail() string {
	if cr.Helper != nil {
		return "it rejected the credentials of the credential helper; check which account the helper uses on this node"
	}
	return passwordRefused
}

const passwordRefused = "it rejected the stored username and password; update them"

// Vault provides the stored credentials for registries and checks the gateway tokens of clients. It is called for every request,
// so that revoking a credential or token takes effect immediately. It must not block.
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

// vaultKey is the cache key for a token that was obtained with a stored credential. It includes the credential's version, so that
// cached tokens aren't used after the credential changes.
type vaultKey struct {
	id      string
	version uint64
	endpoint
	actions readActions
}

// storedTimeout is the time limit for a login with a stored credential. Credential helpers have their own, shorter time limit.
const storedTimeout = 2 * time.Minute

// authorizationOf returns the Authorization header for a repository, using a stored credential. The result "kept" reports whether
// the header came from the cache.
func (h *Handler) authorizationOf(ctx context.Context, cr Credential, key vaultKey) (authorization string, kept bool, err error) {
	ep := key.endpoint
	if known, ok := h.vaultTokens.Get(key); ok {
		return known, true, nil
	}

	authorization, err = h.vaultTokens.Load(ctx, key, func(ctx context.Context) (string, time.Duration, error) {
		g, err := h.exchangeStored(ctx, cr, ep, key.actions)
		h.metrics.stored.WithLabelValues(outcomeOf(err)).Inc()
		if err != nil {
			if errors.Is(err, errCredentials) {
				if key.actions == 0 { // with extra actions, the account may merely lack the right to list tags
					h.reportProblem(ep, cr.Owner, cr.refusalDetail())
				}
				err = fmt.Errorf("%w: %w", errStored, err)
			}
			if errors.Is(err, errUnchecked) {
				err = badAnswer("%v", err) // the client's credentials aren't the cause
			}
			return "", 0, err
		}
		h.problems.Remove(problemKey{registry: ep.host, owner: cr.Owner, detail: cr.refusalDetail()})

		ttl := g.lifetime - g.lifetime/10
		if g.kind == tokenAnonymous {
			return "", ttl, nil
		}
		return g.authorization(), ttl, nil
	})
	return authorization, false, err
}

// exchangeStored requests a token with a stored credential. If the registry rejects a password that came from a credential
// helper, it asks the helper for a new password.
func (h *Handler) exchangeStored(ctx context.Context, cr Credential, ep endpoint, actions readActions) (grant, error) {
	q := loginRequest{
		user: cr.Username, password: cr.Password,
		allowed: true, tokenHost: cr.TokenHost,
		owner:        cr.Owner,
		at:           ep,
		repositories: []string{ep.repository},
		actions:      actions,
	}
	if cr.Helper == nil {
		return h.exchange(ctx, q)
	}

	// The registry rejects the helper's password once it has expired. Pass the rejected password to the helper, and try once more
	// with the password that it returns. If that password is the same, or is rejected too, the login fails.
	var refused string // the rejected password
	var refusal error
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
func (a *registryRequest) fetchStored(ctx context.Context, ep endpoint, actions readActions) (*http.Response, error) {
	cr := a.credential
	key := vaultKey{id: cr.ID, version: cr.Version, endpoint: ep, actions: actions}
	for {
		authorization, kept, err := a.handler.authorizationOf(ctx, cr, key)
		if err != nil {
			return nil, err
		}
		resp, err := a.send(ctx, ep, cr.account(), authorization)
		if err != nil {
			return resp, err
		}

		// Amazon's registries return 403 for expired passwords.
		mayHaveExpired := resp.StatusCode == http.StatusForbidden && kept && cr.Helper != nil
		if resp.StatusCode != http.StatusUnauthorized && !mayHaveExpired {
			return resp, nil
		}

		discard(resp)
		a.handler.vaultTokens.Remove(key)
		if !kept {
			return nil, fmt.Errorf("%w: token is refused", errStored)
		}
	}
}
