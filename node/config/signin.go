package config

import (
	"net/url"
	"os"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// SignIn configures how people reach the admin pages and sign in.
type SignIn struct {
	// AdminURL is the URL of the admin pages, without a trailing slash. Empty: the
	// address of the admin listener. With https, cookies are sent only over TLS.
	AdminURL string

	// Origin and Prefix are the two parts of AdminURL: scheme and host as browsers send them, and the path,
	// which is empty or begins with a slash.
	Origin, Prefix string

	OIDC *OIDC // nil: no identity provider
}

// OIDC is an OpenID Connect provider for signing in.
type OIDC struct {
	Issuer       string
	ClientID     string
	ClientSecret string
	TrustEmail   bool // trust e-mail addresses even if the provider doesn't mark them as verified
}

// prefixes matches the paths that --admin-url can have.
var prefixes = regexp.MustCompile(`^(/[A-Za-z0-9_-]+)*/*$`)

// isValidAdminURL reports whether a URL has a path that --admin-url allows, and no query, fragment or credentials.
func isValidAdminURL(u *url.URL) bool {
	hasExtraParts := u.RawQuery != "" || u.Fragment != "" || u.User != nil
	return prefixes.MatchString(u.EscapedPath()) && !hasExtraParts
}

// signIn checks the flags for signing in to the admin pages.
func (v *validator) signIn(c *Config) SignIn {
	var s SignIn
	if c.AdminURL != "" {
		if u := webURL(c.AdminURL); u == nil || !isValidAdminURL(u) {
			v.wrong("admin-url", c.AdminURL, "must be a URL such as https://gate.example.org or https://tools.example.org/tallygate; its path can have letters, digits, - and _")
		} else {
			s.Origin, s.Prefix = browserOrigin(u), strings.TrimRight(u.Path, "/")
			s.AdminURL = u.Scheme + "://" + u.Host + s.Prefix // as typed: providers compare redirect URLs exactly
		}
	}
	const issuer, id, secret = "oidc-issuer", "oidc-client-id", "oidc-client-secret-file"
	if c.OIDCIssuer == "" {
		const unused = "requires --" + issuer
		v.unused(unused, map[string]string{id: c.OIDCClientID, secret: c.OIDCClientSecretFile})
		if c.OIDCTrustEmail {
			v.wrong("oidc-trust-email", "", unused)
		}
		return s
	}
	// Also accept the URL of the discovery document as the issuer, because providers show that URL and other programs ask for it.
	o := &OIDC{Issuer: strings.TrimSuffix(c.OIDCIssuer, "/.well-known/openid-configuration"), ClientID: v.need(id, c.OIDCClientID), TrustEmail: c.OIDCTrustEmail}
	switch u := webURL(c.OIDCIssuer); {
	case u == nil || u.RawQuery != "" || u.Fragment != "":
		v.wrong(issuer, c.OIDCIssuer, "must be the URL of an OpenID Connect provider, such as https://id.example.org")
	case unencrypted(u):
		v.wrong(issuer, c.OIDCIssuer, "must use https: over plain HTTP, an attacker on the network could sign in as any user")
	}
	if c.OIDCClientSecretFile == "" {
		v.wrong(secret, "", "is required by --"+issuer+"; register the gateway as a confidential client or web application, and set this to a file with its client secret")
	} else {
		o.ClientSecret = v.secret(secret, c.OIDCClientSecretFile, "the client secret")
	}
	s.OIDC = o
	return s
}

// secret returns the content of a file. The parameter "what" describes the expected content in the error message.
func (v *validator) secret(field, path, what string) string {
	data, err := os.ReadFile(path)
	content := strings.TrimSpace(text.Secret(data))
	if err != nil {
		v.wrong(field, path, unreadable(err))
	} else if content == "" {
		v.wrong(field, path, "is empty; write "+what+" to it")
	} else if strings.Contains(content, "\x00") {
		v.wrong(field, path, text.ZeroBytes)
	} else if Quoted(content) {
		v.warn(field, path, what+" "+inQuotes+removeQuotes)
	}
	return content
}
