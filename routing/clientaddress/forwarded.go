package clientaddress

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// maxHops limits how many hops of a chain are read.
const maxHops = 32

// forwarded reads a chain of RFC 7239 elements.
func (s *Resolver) forwarded(values []string, host string, client Client) (string, Client) {
	elements, err := ParseForwarded(values)
	if err != nil {
		// The proxy's own element can't be distinguished from a client's, so leave the address
		// unknown instead of using a wrong one.
		client.Addr = netip.Addr{}
		return host, client
	}
	addrs := make([]netip.Addr, 0, len(elements))
	for i := len(elements) - 1; i >= 0 && len(addrs) < maxHops; i-- {
		addrs = append(addrs, elements[i].For)
	}
	var hops int
	client.Addr, hops = s.firstUntrusted(client.Addr, addrs)
	e := elements[max(len(elements)-hops, 0)]
	host = cmp.Or(e.Host, host)
	if e.Proto != "" {
		client.Secure = strings.EqualFold(e.Proto, "https")
	}
	return host, client
}

// firstUntrusted returns the first address in addrs that is not a trusted proxy. addrs starts with the nearest hop. hops is the
// number of trusted proxies between the client and us.
func (s *Resolver) firstUntrusted(peer netip.Addr, addrs []netip.Addr) (client netip.Addr, hops int) {
	client, hops = peer, 1
	for i, a := range addrs {
		client, hops = a, i+1
		if !s.Trusted(a) {
			break
		}
	}
	return client, hops
}

// forwardedFor parses X-Forwarded-For, nearest hop first. Elements that aren't addresses are
// invalid Addrs.
func forwardedFor(values []string) []netip.Addr { return appendHops(nil, values) }

// appendHops is like [forwardedFor], but appends to addrs.
func appendHops(addrs []netip.Addr, values []string) []netip.Addr {
	for _, rest := range slices.Backward(values) {
		for more := true; more && len(addrs) < maxHops; {
			var element string
			element, rest, more = lastElement(rest)
			addrs = append(addrs, hop(element))
		}
	}
	return addrs
}

// nth returns the n-th element from the right of a comma-separated header, counting from 1, or the leftmost element if there are
// fewer. Proxies either append to these headers or replace them. So if n is the number of trusted proxies, the outermost trusted
// proxy wrote the element.
func nth(values []string, n int) string {
	found := ""
	for _, rest := range slices.Backward(values) {
		for more := true; more; {
			var element string
			element, rest, more = lastElement(rest)
			if element == "" {
				continue
			}
			found = element
			if n--; n <= 0 {
				return found
			}
		}
	}
	return found
}

// lastElement returns the last element of a comma-separated list, and the rest.
func lastElement(list string) (element, rest string, more bool) {
	if before, last, ok := strings.CutLast(list, ","); ok {
		return trim(last), before, true
	}
	return trim(list), "", false
}

func trim(s string) string { return strings.Trim(s, " \t") }

// hop parses one hop's address: an IP address, optionally with a port or brackets. The result is
// invalid for "unknown" and obfuscated names.
func hop(s string) netip.Addr {
	if a, err := netip.ParseAddr(s); err == nil {
		return a.Unmap().WithZone("")
	}
	if ap, err := netip.ParseAddrPort(s); err == nil {
		return ap.Addr().Unmap().WithZone("")
	}
	if len(s) > 2 && s[0] == '[' && s[len(s)-1] == ']' {
		if a, err := netip.ParseAddr(s[1 : len(s)-1]); err == nil {
			return a.Unmap().WithZone("")
		}
	}
	return netip.Addr{}
}

// ErrForwarded is wrapped by the errors of [ParseForwarded].
var ErrForwarded = errors.New("malformed Forwarded header")

// maxForwarded bounds the elements of one Forwarded header.
const maxForwarded = 64

// Element is one hop of a Forwarded header, RFC 7239 section 4.
type Element struct {
	For   netip.Addr // invalid: "unknown", an obfuscated identifier, or missing
	Host  string     // as written; not normalized
	Proto string
}

// ParseForwarded parses the values of the Forwarded header fields of one
// request, left-most hop first. The header is a chain of custody, so one
// malformed element makes the whole chain an error, wrapping [ErrForwarded].
func ParseForwarded(values []string) ([]Element, error) {
	var elements []Element
	for _, s := range values {
		// RFC 9110 section 5.6.1: empty elements are allowed.
		for s = strings.TrimLeft(s, " \t,"); s != ""; s = strings.TrimLeft(s, " \t,") {
			e, rest, err := cutElement(s)
			if err != nil {
				return nil, err
			}
			if len(elements) == maxForwarded {
				return nil, fmt.Errorf("%w: more than %d elements", ErrForwarded, maxForwarded)
			}
			elements, s = append(elements, e), rest
		}
	}
	if len(elements) == 0 {
		return nil, fmt.Errorf("%w: no element", ErrForwarded)
	}
	return elements, nil
}

// cutElement parses the first element of s, and returns the rest. An element consists of parameters separated by semicolons. The
// parameters "for", "host" and "proto" may each occur only once.
func cutElement(s string) (e Element, rest string, err error) {
	var seen []string
	for {
		if s = strings.TrimLeft(s, " \t;"); s == "" || s[0] == ',' {
			return e, s, nil
		}
		name, after := CutToken(s, "")
		after, equals := strings.CutPrefix(after, "=")
		// Several proxies write IPv6 addresses and ports without quotes, against the grammar.
		value, after, ok := CutValue(after, ":[]")
		after = strings.TrimLeft(after, " \t")
		isPair := name != "" && equals && ok
		isTerminated := after == "" || after[0] == ';' || after[0] == ','
		if !isPair || !isTerminated {
			return e, "", fmt.Errorf("%w: expected name=value, and then a comma or a semicolon", ErrForwarded)
		}
		s = after
		switch name = strings.ToLower(name); name {
		case "for":
			e.For = hop(value)
		case "host":
			e.Host = value
		case "proto":
			e.Proto = value
		default:
			continue
		}
		if slices.Contains(seen, name) {
			return e, "", fmt.Errorf("%w: %s given twice in one element", ErrForwarded, name)
		}
		seen = append(seen, name)
	}
}

// CutToken takes a header token (RFC 9110 section 5.6.2) off the front of s. The token may also contain the characters in the
// parameter "others".
func CutToken(s, others string) (token, rest string) {
	i := 0
	for i < len(s) && (httpguts.IsTokenRune(rune(s[i])) || strings.IndexByte(others, s[i]) >= 0) {
		i++
	}
	return s[:i], s[i:]
}

// CutValue takes a token or a quoted string (RFC 9110 section 5.6.4) off the front. It reports
// whether there was one.
func CutValue(s, others string) (value, rest string, ok bool) {
	if !strings.HasPrefix(s, `"`) {
		value, rest = CutToken(s, others)
		return value, rest, value != ""
	}
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '"':
			return b.String(), s[i+1:], true
		case '\\':
			if i++; i == len(s) {
				return "", "", false
			}
		}
		b.WriteByte(s[i])
	}
	return "", "", false
}

// Claimed returns the addresses in a request's proxy headers, whether or not they are trusted. It omits the address that is passed
// as "known".
func Claimed(h http.Header, known netip.Addr) (others []netip.Addr) {
	add := func(addr netip.Addr) {
		if addr.IsValid() && addr != known && len(others) < maxHops {
			others = append(others, addr)
		}
	}

	for _, name := range [...]string{"X-Forwarded-For", "X-Real-Ip", "Cf-Connecting-Ip", "True-Client-Ip"} {
		for _, addr := range appendHops(make([]netip.Addr, 0, 4), h[name]) {
			add(addr)
		}
	}

	if values := h["Forwarded"]; len(values) > 0 {
		elements, _ := ParseForwarded(values) // a malformed header is ignored
		for _, e := range elements {
			add(e.For)
		}
	}
	return others
}

// Address parses an address as proxies and databases write it: alone, with a port, or as a network. It returns an invalid Addr if
// parsing fails.
func Address(text string) netip.Addr {
	text, _, _ = strings.Cut(text, "/")
	return hop(text)
}
