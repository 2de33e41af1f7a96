package container

import (
	"encoding/base64"
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/routing/source"
)

// challenge is one entry of WWW-Authenticate (RFC 9110 section 11.6.1).
type challenge struct {
	scheme string            // lower case
	params map[string]string // names in lower case
}

// Limits for the challenges of a registry.
const (
	maxChallengeBytes = 8 << 10
	maxChallenges     = 8
	maxParams         = 16
)

// parseChallenges parses the lines of the header. It stops at the first error of a line.
func parseChallenges(lines []string) []challenge {
	var list []challenge
	for _, line := range lines {
		if len(line) <= maxChallengeBytes {
			list = parseChallenge(list, line)
		}
	}
	return list
}

// parseChallenge appends the challenges of one line. Commas separate both challenges and their
// parameters: a word before "=" is a parameter, and any other starts a challenge.
func parseChallenge(list []challenge, s string) []challenge {
	for {
		s = strings.TrimLeft(s, " \t,")
		word, rest := source.CutToken(s, "")
		if word == "" {
			return list
		}
		s = strings.TrimLeft(rest, " \t")
		if !strings.HasPrefix(s, "=") || len(list) == 0 {
			if len(list) == maxChallenges {
				return list
			}
			list = append(list, challenge{scheme: strings.ToLower(word)})
			continue
		}
		value, rest, ok := source.CutValue(strings.TrimLeft(s[1:], " \t"), "")
		if !ok {
			// A token68, as of Negotiate, may end in "=". The gateway doesn't support these
			// schemes.
			comma := strings.IndexByte(s, ',')
			if comma < 0 {
				return list
			}
			s = s[comma:]
			continue
		}
		s = rest
		current := &list[len(list)-1]
		if current.params == nil {
			current.params = make(map[string]string)
		}
		name := strings.ToLower(word)
		if _, twice := current.params[name]; !twice && len(current.params) < maxParams {
			current.params[name] = value
		}
	}
}

// access is the authentication that a registry requires for reading.
type access uint8

const (
	accessUnknown access = iota // neither open nor a challenge; the next response may show it
	accessOpen                  // nothing
	accessToken                 // a Bearer token
	accessLogin                 // credentials, with no way to be anonymous
)

// authRequirement is a registry's answer to a request without credentials.
type authRequirement struct {
	access  access
	realm   string // of the token server
	service string

	// insufficient is true if the token was valid but has no access, so that a new one wouldn't
	// help (RFC 6750 section 3.1).
	insufficient bool

	// basic is true if the registry itself accepts credentials (RFC 7617).
	basic bool
}

// requirementOf returns the requirement of the first supported challenge.
func requirementOf(lines []string) authRequirement {
	d := authRequirement{access: accessLogin}
	for _, c := range parseChallenges(lines) {
		if c.scheme == "bearer" && c.params["realm"] != "" {
			return authRequirement{
				access: accessToken, realm: c.params["realm"], service: c.params["service"],
				insufficient: c.params["error"] == "insufficient_scope",
			}
		}
		d.basic = d.basic || c.scheme == "basic"
	}
	return d
}

// maxLinks limits the links of one response. Pagination needs one.
const maxLinks = 8

// rewriteLinks returns the Link headers (RFC 8288) of a registry's list for the client: as paths on
// our host, with the client's name of the repository. It removes links to other things than the
// repository's lists, which the client couldn't follow.
func rewriteLinks(lines []string, base *url.URL, repository, name string) string {
	var out []string
	for _, line := range lines {
		if len(line) > maxForwarded {
			continue
		}
		for line != "" && len(out) < maxLinks {
			target, params, rest, ok := cutLink(line)
			if !ok {
				break
			}
			line = rest
			ref, err := url.Parse(target)
			if err != nil {
				continue
			}
			resolved := base.ResolveReference(ref)
			path, found := strings.CutPrefix(resolved.EscapedPath(), "/v2/"+repository+"/")
			if !found || path != "tags/list" && !strings.HasPrefix(path, "referrers/") || !plain(path) || !plain(resolved.RawQuery) {
				continue
			}
			link := "</v2/" + name + "/" + path
			if resolved.RawQuery != "" {
				link += "?" + resolved.RawQuery
			}
			out = append(out, link+">"+params)
		}
	}
	return strings.Join(out, ", ")
}

// cutLink removes the first link: <target>, and its parameters up to an unquoted comma.
func cutLink(s string) (target, params, rest string, ok bool) {
	s = strings.TrimLeft(s, " \t,")
	if !strings.HasPrefix(s, "<") {
		return "", "", "", false
	}
	target, s, ok = strings.Cut(s[1:], ">")
	if !ok {
		return "", "", "", false
	}
	quoted := false
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '"':
			quoted = !quoted
		case s[i] == '\\' && quoted:
			i++
		case s[i] == ',' && !quoted:
			return target, strings.TrimRight(s[:i], " \t"), s[i+1:], true
		}
	}
	return target, strings.TrimRight(s, " \t"), "", true
}

// plain reports whether a part of a URL is valid between the brackets of a link.
func plain(part string) bool {
	return !strings.ContainsFunc(part, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == '<' || r == '>' || r == '"' })
}

// maxForwarded is the length of the longest header value, in bytes, that is forwarded. Those of
// real clients are under 1 KiB.
const maxForwarded = 8 << 10

// clientToken is a Bearer token for clients. It contains the token that another server issued for
// their credentials, and the registry to which it belongs. The gateway doesn't store it. The
// holder can do no more than with the server's token, and can only change it to one
// that the gateway would not send.
//
// The registry is included because a client may use the token of one image for another. It must
// never be sent to another registry of the same host.
type clientToken struct {
	kind     tokenKind
	registry string // scheme://host[:port]
	value    string
}

type tokenKind byte

const (
	tokenAnonymous tokenKind = 'a' // nothing: as without a token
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

// maxClientToken is the length of the longest accepted client token, in bytes. It contains a token,
// which is at most as long as a token server's response.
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
	switch p := (clientToken{tokenKind(kind[0]), string(registry), value}); p.kind {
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
