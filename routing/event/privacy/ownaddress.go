package privacy

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
)

// hideAddress drops the variables that contain a client's address, and replaces the address in the event's other
// texts. addr may be invalid.
func hideAddress(e *event.Event, addr netip.Addr) {
	addr = addr.Unmap().WithZone("")
	if !identifies(addr) || !mayMention(e, addr) {
		return
	}

	digits := "0123456789"
	if addr.Is6() {
		digits += "abcdef"
	}

	for _, written := range spellings(addr) {
		s := secret{value: written, placeholder: "{address}", digits: digits}
		dropVariables(e, func(v event.Variable) bool { return s.isIn(v.Name) || s.isIn(v.Value) })
		s.hideIn(e)
	}
}

var localhost = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// identifies reports whether an address distinguishes one client from others. An anonymized address such as 140.0.0.0 doesn't,
// and hiding it would damage the User-Agent Chrome/140.0.0.0.
func identifies(addr netip.Addr) bool {
	if !addr.IsValid() || addr.IsUnspecified() || addr == localhost || addr == netip.IPv6Loopback() {
		return false
	}

	b := addr.As16()
	return addr.Is6() || b[14] != 0 || b[15] != 0
}

// mayMention reports whether any text of an event contains all the numbers of an address. This cheap test doesn't allocate, and
// lets most requests skip the full search.
func mayMention(e *event.Event, addr netip.Addr) (found bool) {
	var buffer [len("ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff")]byte
	written := addr.AppendTo(buffer[:0])

	e.ReplaceTexts(func(text string) string {
		found = found || len(text) >= len(written) && hasNumbersOf(text, written)
		return text
	})
	return found
}

// hasNumbersOf reports whether a text contains each run of decimal digits in an address, in order. Every spelling of the address
// contains these runs.
func hasNumbersOf(text string, address []byte) bool {
	start := 0
	for i, c := range address {
		if '0' <= c && c <= '9' {
			continue
		}

		var found bool
		if c == '.' {
			text, found = afterOctet(text, string(address[start:i]))
		} else {
			_, text, found = strings.Cut(text, string(address[start:i]))
		}
		if !found {
			return false
		}
		start = i + 1
	}
	return strings.Contains(text, string(address[start:]))
}

// afterOctet finds the first occurrence of number that is followed by a separator, and returns the rest of the text. The
// separator is required because most IDs contain the bare digits of an address like 10.0.0.1.
func afterOctet(text, number string) (rest string, found bool) {
	for {
		at := strings.Index(text, number)
		if at < 0 {
			return "", false
		}

		rest = text[at+len(number):]
		if rest != "" && strings.IndexByte(".-_%", rest[0]) >= 0 {
			return rest, true
		}
		text = text[at+1:]
	}
}

// spellings returns the ways in which programs write an address. Host names use hyphens as separators.
func spellings(addr netip.Addr) []string {
	if addr.Is4() {
		return []string{addr.String(), strings.ReplaceAll(addr.String(), ".", "-"), strings.ReplaceAll(addr.String(), ".", "_")}
	}

	var groups []string // as Java writes them
	for group := range slices.Chunk(addr.AsSlice(), 2) {
		groups = append(groups, strconv.FormatUint(uint64(binary.BigEndian.Uint16(group)), 16))
	}
	return []string{addr.String(), addr.StringExpanded(), strings.Join(groups, ":"), strings.ReplaceAll(addr.String(), ":", "-")}
}
