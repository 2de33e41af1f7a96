package accesslog

import (
	"cmp"
	"net/netip"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/routing/clientaddress"
)

// forwarded returns the client or the list of hops that a proxy has named, or "".
func (v *values) forwarded() string { return hopSpaces.Replace(v.loggedHops()) }

// loggedHops is [values.forwarded] as the line spells it. The IDs of stored lines depend on its result.
func (v *values) loggedHops() string { return cmp.Or(v.text[cloudflareClient], v.text[forwardedFor]) }

// convertClient fills in the fields of p.request that describe the client.
func (p *Parser) convertClient() {
	v, r := &p.values, &p.request
	logged := clientAddress(v.text[address], v.forwarded())

	// HAProxy writes IPv6 without brackets, so $remote_addr:$remote_port has split it at its first colon.
	if rest, _, ok := strings.CutLast(v.text[port], ":"); ok {
		whole := v.text[address] + ":" + rest
		logged = clientAddress(strings.Trim(whole, "[]"), v.forwarded())
	}

	// Elastic Beanstalk writes "%h (%{X-Forwarded-For}i)", which was split like a host and an address.
	if hops, inParentheses := strings.CutPrefix(v.text[address], "("); inParentheses {
		v.text[forwardedFor] = strings.TrimSuffix(hops, ")")
		logged, r.Host = clientAddress(v.text[host], v.text[forwardedFor]), ""
	}

	var named netip.Addr
	viaCloudflare := clientaddress.IsCloudflare(logged)
	switch {
	case viaCloudflare:
		named = behindCloudflare(v)
	case p.format.trustsForwarded:
		named = clientAddress(hopSpaces.Replace(v.text[forwardedFor]), "")
	}

	r.Addr, r.ClientName = logged, ""
	switch {
	case named.IsValid():
		r.Addr = named
	case !logged.IsValid():
		r.ClientName = v.text[address]
	}

	beginsWithClient := named.IsValid() && v.text[host] == v.text[forwardedFor] && v.text[host] != "" // see splitClient
	if beginsWithClient {
		r.Host = ""
	}

	other := lastAddress(v.forwarded(), clientaddress.IsPublic)
	r.Forwarded = !named.IsValid() && !viaCloudflare && other.IsValid() && other != logged
	r.HiddenByCloudflare = !named.IsValid() && viaCloudflare
}

// behindCloudflare returns the client of a request from Cloudflare, or the zero address. Cloudflare overwrites
// CF-Connecting-IP, and appends to X-Forwarded-For, whose earlier hops the client can choose.
func behindCloudflare(v *values) (client netip.Addr) {
	connecting := lastAddress(cmp.Or(v.text[cloudflareClient], v.text[cloudflareColumn]), clientaddress.IsPublic)
	if connecting.IsValid() {
		return connecting
	}

	for text := range strings.SplitSeq(hopSpaces.Replace(v.text[forwardedFor]), ",") {
		hop := parseAddress(text)
		if clientaddress.IsPublic(hop) && !clientaddress.IsCloudflare(hop) {
			client = hop
		}
	}
	return client
}

// hopSpaces removes the spaces of a list as IIS and CloudFront encode them, and the backslash that IIS may put before it.
var hopSpaces = strings.NewReplacer("+", "", "%20", "", `\x20`, "", `\`, "")

// clientAddress returns the client's address. logged is the address of the connection, or a list of addresses that begins with the
// client. forwarded is the value of a header such as X-Forwarded-For.
//
// If logged contains no public address, the request probably came through a proxy, and the last public address in forwarded is
// used, if any. The client could have forged the earlier entries.
func clientAddress(logged, forwarded string) netip.Addr {
	if addr := findAddress(logged, forwarded, clientaddress.IsPublic); clientaddress.IsPublic(addr) {
		return addr
	}

	// Without a public address, one in 100.64.0.0/10 is the best guess: it may be a client in a VPN, behind a private proxy.
	return findAddress(logged, forwarded, isPublicOrShared)
}

// findAddress returns the first address in logged that is wanted, or else the last one in forwarded. If neither has one, it
// returns the last address in logged. The IDs of stored lines depend on this function's result.
func findAddress(logged, forwarded string, isWanted func(netip.Addr) bool) netip.Addr {
	var addr netip.Addr
	for text := range strings.SplitSeq(logged, ",") {
		addr = cmp.Or(parseAddress(text), addr)
		if isWanted(addr) {
			return addr
		}
	}
	return cmp.Or(lastAddress(forwarded, isWanted), addr)
}

// lastAddress returns the last address of a list that is wanted, or the zero address.
func lastAddress(list string, isWanted func(netip.Addr) bool) (last netip.Addr) {
	for text := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		if hop := parseAddress(text); isWanted(hop) {
			last = hop
		}
	}
	return last
}

// parseAddress parses an address that may have a port. The result is invalid for other text, such as a host name.
func parseAddress(text string) netip.Addr {
	text = strings.TrimSpace(text)
	if addr, err := netip.ParseAddr(text); err == nil {
		return addr.Unmap()
	}
	return clientaddress.Peer(text)
}

// isPublicOrShared reports whether an address is public or in 100.64.0.0/10. The IDs of stored lines depend on its result.
func isPublicOrShared(addr netip.Addr) bool { return addr.IsGlobalUnicast() && !addr.IsPrivate() }

// withoutAddress removes an address from a text, where proxies and scanners put it. The address is kept where it is a part of a
// longer number or the version of a product: the address 140.0.0.0 of an anonymized log is in Chrome/140.0.0.0.
//
// The IDs of stored lines depend on this function's result.
func withoutAddress(text, address string) string {
	before, after, found := strings.Cut(text, address)
	if !found {
		return text
	}

	if continuesBefore.MatchString(before) || continuesAfter.MatchString(after) {
		before += address
	}
	return before + withoutAddress(after, address)
}

var (
	continuesBefore = regexp.MustCompile(`(?:[0-9]|[A-Za-z]/)$`)
	continuesAfter  = regexp.MustCompile(`^\.?[0-9]`)
)

// hiddenAddress stands for a client's address in a text.
const hiddenAddress = "0.0.0.0"

// WithoutClient returns a text of the line, such as its target, without the addresses of the client and its proxies.
// Loopback addresses identify no client, and are kept.
func (r *Request) WithoutClient(text string) string {
	text = hideAddress(text, r.Addr)
	for _, hops := range r.Header["X-Forwarded-For"] {
		for hop := range strings.SplitSeq(hops, ",") {
			text = hideAddress(text, parseAddress(hop))
		}
	}
	return text
}

// hideAddress replaces an address in a text, even if the address is escaped, unless it is a part of a longer number.
func hideAddress(text string, addr netip.Addr) string {
	if !addr.IsValid() || addr.IsLoopback() || addr.IsUnspecified() {
		return text
	}

	address := addr.String()
	if addr.Is6() {
		for _, colon := range []string{":", "%3A", "%3a"} {
			text = strings.ReplaceAll(text, strings.ReplaceAll(address, ":", colon), hiddenAddress)
		}
		return text
	}

	before, after, found := strings.Cut(text, address)
	if !found {
		return text
	}

	followsNumber := endsWithNumber.MatchString(before) && !endsWithEscape.MatchString(before)
	if !followsNumber && !continuesAfter.MatchString(after) {
		address = hiddenAddress
	}
	return before + address + hideAddress(after, addr)
}

var (
	endsWithNumber = regexp.MustCompile(`[0-9]\.?$`)
	endsWithEscape = regexp.MustCompile(`%[[:xdigit:]]{2}$`)
)
