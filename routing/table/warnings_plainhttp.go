package table

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// plainHTTPWarning ends the sentence about a route for which [onlyPlainHTTP] is true.
const plainHTTPWarning = "leads to an address without HTTPS, which browsers, apt and others refuse after an HTTPS request; " +
	"use https:// if the host has it, or add an origin that does"

var withoutVariables = strings.NewReplacer("{", "", "}", "", "%", "")

// onlyPlainHTTP reports whether a route leads to hosts on the internet, none of which has HTTPS.
func onlyPlainHTTP(r *catalog.Route) bool {
	if r.OutgoingURL == nil {
		return false
	}
	return !slices.ContainsFunc(append([]string{*r.OutgoingURL}, r.FailoverOrigins...), func(to string) bool {
		if !strings.HasPrefix(strings.ToLower(to), "http:") {
			return true
		}
		u, err := url.Parse(withoutVariables.Replace(to))
		if err != nil {
			return true
		}
		return isLocalName(u.Hostname())
	})
}

// isLocalName reports whether a host is an IP address, or a name that isn't in the public DNS.
func isLocalName(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}

	dot := strings.LastIndexByte(host, '.')
	return dot < 0 || slices.Contains([]string{"localhost", "local", "internal", "lan", "arpa", "test"}, host[dot+1:])
}
