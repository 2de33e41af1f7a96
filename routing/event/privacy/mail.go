package privacy

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/publicsuffix"

	"github.com/tallygate/tallygate/routing/event/variables"
)

// An e-mail address is a name, an at sign and a domain, however many times they are URL-escaped. The domain must have a real
// top-level domain, and must not begin like a version. That tells it from rocket@1.2.3, rocket@latest.tgz, @scope/name and logo@2x.png.

const mailPlaceholder = "{email}"

func hasMailAddress(text string) bool {
	_, end := findMailAddress(text)
	return end > 0
}

// withoutMailAddresses replaces each e-mail address in a text by mailPlaceholder.
func withoutMailAddresses(text string) string {
	done := ""
	for {
		start, end := findMailAddress(text)
		if end == 0 {
			return done + text
		}
		done, text = done+text[:start]+mailPlaceholder, text[end:]
	}
}

// findMailAddress returns the position of the first e-mail address in a text, or zeros.
func findMailAddress(text string) (start, end int) {
	if !strings.Contains(text, "@") && !strings.Contains(text, "%") {
		return 0, 0
	}

	for at := 0; at < len(text); {
		c, size := variables.UnescapeByte(text[at:])
		name := text[start:at]
		at += size

		if c == '@' && name != "" && name != "git" { // git@ begins the address of a repository
			if length := mailDomainLength(text[at:]); length > 0 {
				return start, at + length
			}
		}
		if !isInDomain(c) && strings.IndexByte("_+'", c) < 0 {
			start = at
		}
	}
	return 0, 0
}

func isInDomain(c byte) bool { return isLetter(c) || isDigit(c) || c == '.' || c == '-' }

// isLetter takes each byte of a character beyond ASCII for a letter.
func isLetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' || c >= utf8.RuneSelf }

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// mailDomainLength returns the length of the domain at the start of a text, or 0. What follows it, such as .pdf, doesn't matter.
func mailDomainLength(text string) int {
	var room [253]byte
	domain := room[:0]
	for rest := text; rest != "" && len(domain) < len(room); {
		c, size := nextByte(rest)
		if !isInDomain(c) {
			break
		}
		domain, rest = append(domain, c), rest[size:]
	}
	if beginsLikeVersion(domain) || bytes.IndexByte(domain, '.') < 0 || beginsLikeBuild.MatchString(text) {
		return 0
	}

	for dot := bytes.LastIndexByte(domain, '.'); dot > 0; dot = bytes.LastIndexByte(domain[:dot], '.') {
		end := dot + 1
		for end < len(domain) && domain[end] != '.' && domain[end] != '-' {
			end++
		}
		if isTopLevel(string(domain[dot+1 : end])) {
			return writtenLength(text, end)
		}
	}
	return 0
}

// beginsLikeVersion is true for 1.2 and v1.2, but not for 163.com.
func beginsLikeVersion(domain []byte) bool {
	number := bytes.TrimPrefix(domain, []byte("v"))
	rest := bytes.TrimLeft(number, "0123456789")
	return len(rest) < len(number) && len(rest) > 1 && rest[0] == '.' && isDigit(rest[1])
}

// beginsLikeBuild matches the rest of install@stable.sh and icon@2x.ai, whose extensions are top-level domains too.
var beginsLikeBuild = regexp.MustCompile(`^(?i:latest|stable|beta|alpha|nightly|canary|main|master|head|v[0-9]+|[0-9]x)[.-]`)

// privateDomains are the top-level domains of tests and of companies' networks. xn begins those that are written in Punycode.
var privateDomains = []string{"test", "example", "invalid", "local", "localdomain", "internal", "intranet", "corp", "lan", "home", "xn"}

func isTopLevel(label string) bool {
	if label == "" || label == "zip" { // a real one, but far more often a file
		return false
	}

	_, isListed := publicsuffix.PublicSuffix("a." + label)
	return isListed || label[0] >= utf8.RuneSelf || slices.Contains(privateDomains, label)
}
