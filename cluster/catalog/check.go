package catalog

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// checker collects the errors of one object in a command.
type checker struct {
	tx     *transaction
	op     int
	kind   Kind
	object string
}

// about sets the object that the following errors name.
func (c *checker) about(kind Kind, label string) {
	c.kind = kind
	c.object = label
}

func (c *checker) fail(field string, code Code, format string, args ...any) {
	c.tx.errors = append(c.tx.errors, &Error{
		Code:    code,
		Op:      c.op,
		Kind:    c.kind,
		Object:  printable(c.object),
		Field:   field,
		Message: strings.ToValidUTF8(fmt.Sprintf(format, args...), "\uFFFD"),
	})
}

// trusted reports whether the actor has the rights of the cluster's operator.
func (c *checker) trusted() bool { return c.tx.actor.trusted() }

func (a Actor) trusted() bool {
	return a.Operator || a.Kind == "local" || a.Kind == "node"
}

// text checks a single line of at most limit bytes, which may be empty.
func (c *checker) text(field, s string, limit int) bool {
	return c.textLike(field, s, limit, false)
}

// lines checks text that may have several lines.
func (c *checker) lines(field, s string, limit int) bool {
	return c.textLike(field, s, limit, true)
}

// textLike rejects text that can't be encoded (invalid UTF-8), can't be displayed safely
// (control characters), or is too long.
func (c *checker) textLike(field, s string, limit int, lines bool) bool {
	isForbidden := func(r rune) bool {
		if r == '\n' || r == '\t' || r == '\r' {
			return !lines
		}
		return isInvisible(r)
	}

	switch {
	case len(s) > limit:
		c.fail(field, CodeFieldTooLong, "is %d bytes long, but the limit is %d", len(s), limit)
	case isPrintableASCII(s):
		return true
	case !utf8.ValidString(s), strings.ContainsRune(s, utf8.RuneError): // JSON decoders replace invalid UTF-8 by the latter
		c.fail(field, CodeTextInvalid, "is not valid UTF-8; send it again as UTF-8")
	case strings.ContainsFunc(s, isForbidden):
		c.fail(field, CodeTextInvalid, "contains control characters or invisible ones; remove them")
	default:
		return true
	}
	return false
}

func isPrintableASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

// isInvisible reports whether r is a control character or in [deceptive].
func isInvisible(r rune) bool { return unicode.IsControl(r) || unicode.Is(deceptive, r) }

// Cleaned removes the characters from a text that the catalog rejects.
func Cleaned(s string) string {
	return text.ReplaceFunc(s, func(r rune) bool { return isInvisible(r) || r == utf8.RuneError }, -1)
}

// deceptive contains characters that make text look like different text: those that change the
// direction of adjacent text (CVE-2021-42574), and zero-width spaces. Characters that scripts
// and emoji need, such as U+200D, are not included.
var deceptive = &unicode.RangeTable{R16: []unicode.Range16{
	{Lo: 0x200b, Hi: 0x200b, Stride: 1},
	{Lo: 0x202a, Hi: 0x202e, Stride: 1},
	{Lo: 0x2060, Hi: 0x2069, Stride: 1},
	{Lo: 0xfeff, Hi: 0xfeff, Stride: 1},
}}

// required checks a single line that must not be empty.
func (c *checker) required(field, s string, limit int) bool {
	if s == "" {
		c.fail(field, CodeFieldIsEmpty, "must not be empty")
		return false
	}
	return c.text(field, s, limit)
}

func (c *checker) id(field, s string) bool { return c.required(field, s, MaxIDBytes) }

// count checks that a list's length n is within the limit. For the error message, "elements" is the plural noun for the list's
// items, and "remedy" tells the user what to do.
func (c *checker) count(field string, n, limit int, elements, remedy string) bool {
	if n > limit {
		c.fail(field, CodeTooMany, "has %d %s, but the limit is %d; %s", n, elements, limit, remedy)
		return false
	}
	return true
}

// sha256Hex checks a SHA-256 in lower-case hex.
func (c *checker) sha256Hex(field, s string) bool {
	if !isHex(s, 32) {
		c.fail(field, CodeHashInvalid, "must be a SHA-256 hash in 64 lower-case hex digits")
		return false
	}
	return true
}

// isHex reports whether s is the hexadecimal form of n bytes, in lower case.
func isHex(s string, n int) bool {
	if len(s) != 2*n || strings.ToLower(s) != s {
		return false
	}
	_, err := hex.DecodeString(s)
	return err == nil
}

// time checks that t can be encoded (RFC 3339 has four digits for a year).
func (c *checker) time(field string, t time.Time) bool {
	if !validTime(t) {
		c.fail(field, CodeTimeInvalid, "must be in the years 1 to 9999")
		return false
	}
	return true
}

func validTime(t time.Time) bool {
	y := t.UTC().Year()
	return y >= 1 && y <= 9999
}

// printable returns a name in a form that is safe in an error message.
func printable(s string) string {
	return text.ReplaceFunc(text.Clip(strings.ToValidUTF8(s, "\uFFFD"), 200), unicode.IsControl, '\uFFFD')
}

// quoted returns s in quotes for a message.
func quoted(s string) string { return fmt.Sprintf("%q", printable(s)) }

// at returns the name of a field in a list: at("routes", 2, "id") is "routes[2].id".
func at(list string, i int, field string) string {
	if field == "" {
		return list + "[" + strconv.Itoa(i) + "]"
	}
	return list + "[" + strconv.Itoa(i) + "]." + field
}

// website checks the address of a website, whose scheme is optional.
func (c *checker) website(s string) {
	if s == "" || !c.text("website", s, MaxURLBytes) {
		return
	}

	if !strings.Contains(s, "://") {
		s = "https://" + s
	}
	if err := checkURL(s, "http", "https"); err != nil {
		c.fail("website", CodeInvalidWebsiteURL, "%s; use a URL such as https://example.com", err)
	}
}

// checkURL checks an absolute URL with a host and one of the schemes.
func checkURL(s string, schemes ...string) error {
	u, err := url.Parse(s)
	if err != nil {
		return fmt.Errorf("is not a URL")
	}

	switch {
	case !slices.Contains(schemes, u.Scheme):
		return fmt.Errorf("must start with %s://", strings.Join(schemes, ":// or "))
	case u.User != nil:
		return fmt.Errorf("must not contain a username or password")
	}
	return checkAuthority(u.Host)
}

// checkHostPort checks host or host:port, where the host is a domain name or an IP address. Private
// addresses are only rejected when a connection is opened.
func checkHostPort(s string) error {
	host := s
	if before, port, ok := strings.CutLast(s, ":"); ok && !strings.HasSuffix(s, "]") {
		host = before
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return fmt.Errorf("%s is not a valid port", quoted(port))
		}
	}

	if inner, ok := strings.CutPrefix(host, "["); ok {
		address, closed := strings.CutSuffix(inner, "]")
		ip, err := netip.ParseAddr(address)
		if err != nil || !closed || !ip.Is6() || ip.Zone() != "" {
			return fmt.Errorf("%s is not an IPv6 address", quoted(host))
		}
		return nil
	}

	_, err := CanonicalDomain(host)
	return err
}
