package config

import (
	"fmt"
	"net/url"
	"os"
	"strings"

	"golang.org/x/net/idna"
)

// webURL parses an http or https URL with a host. It returns nil for anything else.
func webURL(s string) *url.URL {
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" {
		return nil
	}
	return u
}

// isBucketURL reports whether a URL names a bucket, and has no credentials.
func isBucketURL(s string) bool {
	if u, err := url.Parse(s); err == nil && u.Scheme == "s3" {
		return u.Host != "" && u.Port() == "" && u.User == nil
	}

	u := webURL(s)
	return u != nil && strings.Trim(u.Path, "/") != "" && u.User == nil
}

// unencrypted reports whether requests for a URL cross the network without TLS.
func unencrypted(u *url.URL) bool { return u.Scheme == "http" && !loopback(u.Hostname()) }

// browserOrigin returns the Origin header of a URL: in lower case and ASCII, without the default port (RFC 6454, section 4).
func browserOrigin(u *url.URL) string {
	host := strings.ToLower(u.Host)
	if ascii, err := idna.Lookup.ToASCII(u.Hostname()); err == nil {
		host = ascii + strings.TrimPrefix(u.Host, u.Hostname())
	}
	return u.Scheme + "://" + strings.TrimSuffix(host, map[string]string{"http": ":80", "https": ":443"}[u.Scheme])
}

// outgoingProxies warns about variables that net/http silently misreads.
func (v *validator) outgoingProxies() {
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"} {
		if value := os.Getenv(name); value != "" && !serverURL(value) {
			v.warnings = append(v.warnings, fmt.Errorf("%s must be a URL such as http://proxy.example.org:3128; %s", name, encodePassword))
		}
	}
}

const encodePassword = "in a password, write / as %2F, # as %23, ? as %3F and % as %25"

// serverURL reports whether a server's URL, with or without a scheme, is valid. It rejects a URL in which an unescaped "/", "?" or
// "#" cuts the password short.
func serverURL(s string) bool {
	if s = strings.TrimSpace(s); !strings.Contains(s, "://") {
		s = "//" + s
	}
	u, err := url.Parse(s)
	return err == nil && !strings.Contains(u.Path+u.RawQuery+u.Fragment, "@")
}

// withoutPassword hides the password in a URL, even if a character in it makes the URL invalid.
func withoutPassword(value string) string {
	start := 0
	if scheme, _, ok := strings.Cut(value, "://"); ok && !strings.Contains(scheme, ":") {
		start = len(scheme) + len("://")
	}
	colon, end := start+strings.Index(value[start:], ":"), strings.LastIndex(value, "@")
	if colon < start || colon > end {
		return value
	}
	return value[:colon] + ":xxxxx" + value[end:]
}
