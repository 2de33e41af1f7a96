package container

import (
	"encoding/base64"
	"strings"
)

// clientToken is the Bearer token that the gateway issues to clients. It wraps the token that another server issued for the
// client's credentials, and names the registry that this token belongs to. The gateway doesn't store it. Forging a client token
// gains nothing, because the image's registry still has to accept the wrapped token.
//
// The registry is included because a client may reuse one image's token for another image on the same gateway host. That image
// may come from a different registry, which must never receive the wrapped token.
type clientToken struct {
	kind     tokenKind
	registry string // scheme://host[:port]
	value    string
}

type tokenKind byte

const (
	tokenAnonymous tokenKind = 'a' // no credentials; treated like a request without a token
	tokenBearer    tokenKind = 'b' // a token of the registry's token server
	tokenBasic     tokenKind = 'c' // the client's own credentials, for a registry without a token server
	tokenRefresh   tokenKind = 'r' // a refresh token of the registry's token server
	tokenGateway   tokenKind = 'g' // encrypted claims of a gateway token; not of a registry
)

// tokenPrefix is the prefix of every client token, and identifies its format.
const tokenPrefix = "tg1."

// String encodes the token with the characters of Bearer tokens (RFC 6750 section 2.1).
func (p clientToken) String() string {
	if p.kind == tokenAnonymous {
		return tokenPrefix + "a"
	}
	return tokenPrefix + string(p.kind) + "." + base64.RawURLEncoding.EncodeToString([]byte(p.registry)) + "." + p.value
}

// maxClientToken is the length of the longest accepted client token, in bytes. It leaves room for the wrapped token, which is at
// most as long as a token server's response.
const maxClientToken = maxTokenAnswer + 1024

// parseClientToken parses a client token.
func parseClientToken(s string) (clientToken, bool) {
	rest, ok := strings.CutPrefix(s, tokenPrefix)
	if !ok || len(s) > maxClientToken {
		return clientToken{}, false
	}
	if rest == string(tokenAnonymous) {
		return clientToken{kind: tokenAnonymous}, true
	}

	kind, rest, _ := strings.Cut(rest, ".")
	encoded, value, ok := strings.Cut(rest, ".")
	registry, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if !ok || err != nil || !validToken(value) {
		return clientToken{}, false
	}
	if len(kind) != 1 {
		return clientToken{}, false
	}

	p := clientToken{kind: tokenKind(kind[0]), registry: string(registry), value: value}
	switch p.kind {
	case tokenBearer, tokenBasic, tokenRefresh:
		return p, true
	case tokenGateway:
		return p, p.registry == ""
	}
	return clientToken{}, false
}

// authorization returns the Authorization header for the registry.
func (p clientToken) authorization() string {
	if p.kind == tokenBasic {
		return "Basic " + p.value
	}
	return "Bearer " + p.value
}
