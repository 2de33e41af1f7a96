package container

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// A client that pulls private images with a gateway token neither has nor gets the registry's
// credentials. It gets a client token with the gateway token's ID and the allowed images, encrypted
// with a key that all nodes share, so that any node accepts it and none has to store it.
//
// Each request with a client token checks that the gateway token still exists and still has access.

// gatewayTokenPrefix is the prefix of tokens created by the gateway. A token with this prefix
// is never sent to a registry.
const gatewayTokenPrefix = "tgt_"

// gatewayTokenLifetime is the lifetime of a client token that was issued for a gateway token. Clients renew it automatically.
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

// gatewayLogin issues a client token if the login's password is a gateway token. ok is false for other credentials, which are
// meant for a registry.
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
			claims.Owner = owner
			claims.Images = append(claims.Images, name)
		}
	}

	switch {
	case len(claims.Images) > 0:
		g, err := h.sealClaims(claims)
		return g, true, err
	case refused:
		return grant{}, true, errCredentials
	case req.scopes == 0 && !h.vault.MayRead(tokenID, host.Owner()): // a login, for the host as a whole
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
		kind: tokenGateway, value: encodeSealed(sealed),
		lifetime: gatewayTokenLifetime,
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

// authenticateGatewayToken checks a gateway token, and finds the stored credential for the pull. ok is false if the request
// carries no gateway token.
func (p *pull) authenticateGatewayToken() (ok bool, err error) {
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
		var known bool
		tokenID, known = p.handler.vault.Holder(password)
		if !known {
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
		p.handler.reportProblem(ep, p.upstream.owner, "images of "+p.upstream.owner+" require stored credentials, but no stored credential for this registry may serve private images")
		return true, refuse(http.StatusForbidden, codeDenied, "there is no stored credential for the registry of this image")
	}

	p.onward.token = clientToken{kind: tokenGateway}
	p.onward.credential = credential
	return true, nil
}
