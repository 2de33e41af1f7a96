package container

import (
	"strings"

	"github.com/tallygate/tallygate/routing/clientaddress"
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
		word, rest := clientaddress.CutToken(s, "")
		if word == "" {
			return list
		}

		s = strings.TrimLeft(rest, " \t")
		isParam := strings.HasPrefix(s, "=") && len(list) > 0
		if !isParam {
			if len(list) == maxChallenges {
				return list
			}
			list = append(list, challenge{scheme: strings.ToLower(word)})
			continue
		}

		value, rest, ok := clientaddress.CutValue(strings.TrimLeft(s[1:], " \t"), "")
		if !ok {
			// This is probably a token68 value that ends in "=", as in the Negotiate scheme. The gateway doesn't support such
			// schemes, so skip to the next comma.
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
		_, twice := current.params[name]
		if !twice && len(current.params) < maxParams {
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

	// These are signs of a website in place of a registry.
	pageAt   string // the path of a manifest that was answered with a web page
	lacksAPI bool   // the root of the API is answered with 404 and a web page

	// basic is true if the registry itself accepts credentials (RFC 7617).
	basic bool
}

// requirementOf returns the requirement of the first supported challenge.
func requirementOf(lines []string) authRequirement {
	d := authRequirement{access: accessLogin}
	for _, c := range parseChallenges(lines) {
		if c.scheme == "bearer" && c.params["realm"] != "" {
			return authRequirement{
				access:       accessToken,
				realm:        c.params["realm"],
				service:      c.params["service"],
				insufficient: c.params["error"] == "insufficient_scope",
			}
		}
		d.basic = d.basic || c.scheme == "basic"
	}
	return d
}
