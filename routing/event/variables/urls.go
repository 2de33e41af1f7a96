package variables

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// A referrer can be the URL of any page on the web, and its query may contain anything: a token, an e-mail address, a search. So
// only the parameters that are known to be harmless are kept. Values that a client sends explicitly are treated the other way
// round: only known secrets are removed.

// maxURL is the length of the longest recorded referrer or page, in bytes.
const maxURL = 2048

// Referer returns a referrer in the form in which it is recorded: without user and fragment, and with only the parameters that
// name a campaign or a page.
func Referer(address string) string {
	if address == "" {
		return ""
	}

	address, _, _ = strings.Cut(withoutUser(address), "#")

	page, _, _ := strings.Cut(address, "?")
	query := address[len(page):]
	page = WithoutParameters(withoutPathTokens(page), func(name, value string) bool { return !isHarmless(name, value) })

	// Rebuild the query from the harmless parameters. This also drops text that isn't a parameter, such as a token without a name.
	separator := "?"
	for _, part := range urlParts(query) {
		name, value, _ := strings.Cut(part, "=")
		if isHarmless(name, value) {
			page += separator + part
			separator = "&"
		}
	}
	return header(page, maxURL)
}

func isHarmless(name, value string) bool {
	accepts := harmless[name]
	return accepts != nil && accepts(value)
}

// maxLabel is the length of the longest name of a campaign or a page, in characters.
const maxLabel = 100

// isLabel reports whether a value is a short text that can't be an e-mail address or a URL with parameters.
func isLabel(value string) bool {
	length := 0
	for value != "" {
		c, size := UnescapeByte(value)
		if c == '@' || c == '?' || c == '=' {
			return false
		}

		if utf8.RuneStart(c) {
			length++
		}
		value = value[size:]
	}
	return 0 < length && length <= maxLabel
}

// These functions check the values of the harmless parameters that aren't labels.
var (
	isPageNumber = regexp.MustCompile(`^[0-9]{1,10}$`).MatchString
	isLanguage   = regexp.MustCompile(`^[a-zA-Z]{2,3}(?:[-_][a-zA-Z]{2,4})?$`).MatchString
	isVideoID    = regexp.MustCompile(`^[\w-]{11}$`).MatchString
)

// harmless maps the parameters that a referrer keeps to the checks that their values must pass.
var harmless = map[string]func(value string) bool{
	// Campaigns.
	"utm_source": isLabel, "utm_medium": isLabel, "utm_campaign": isLabel, "utm_term": isLabel, "utm_content": isLabel,
	"mtm_source": isLabel, "mtm_medium": isLabel, "mtm_campaign": isLabel, "pk_campaign": isLabel, "ref": isLabel,

	// Parameters that select a page or its language on Hacker News, WordPress, forums, MediaWiki and YouTube.
	"id": isPageNumber, "p": isPageNumber, "page": isPageNumber, "page_id": isPageNumber, "t": isPageNumber, "topic": isPageNumber,
	"title": isLabel, "v": isVideoID, "lang": isLanguage, "hl": isLanguage,
}

// SentPage returns a page that a client has named, in the form in which it is recorded.
func SentPage(address string) string {
	return header(withoutPathTokens(WithoutParameters(withoutUser(address), isPrivate)), maxURL)
}

func isPrivate(name, value string) bool { return isClickID(name) || isURLCredential(name, value) }

// sessionID matches the names that are secret only within a URL, where they log a visitor in. As a variable, a session ID only
// identifies a run of a program.
var sessionID = regexp.MustCompile(`(?i)(?:^|[\[;])session[-_]?id[\[\]\d]*$`)

func isURLCredential(name, value string) bool {
	return IsSecret(name, value) || sessionID.MatchString(name)
}

// WithoutCredentials removes credentials from a value that may be a URL, and leaves the rest as it was written.
func WithoutCredentials(value string) string {
	return WithoutParameters(withoutUser(value), isURLCredential)
}

// userInfo matches the user name and password in a URL. The user name may be an e-mail address. The pattern also matches an image
// name before a digest, as in docker://alpine@sha256:…, which [withoutUser] leaves unchanged.
var userInfo = regexp.MustCompile(`://[^/?#\s]*@(sha256:)?`)

// withoutUser removes names and passwords from the URLs in a text. Browsers never send them, but scripts do.
func withoutUser(text string) string {
	if !strings.Contains(text, "@") {
		return text
	}
	return userInfo.ReplaceAllStringFunc(text, func(found string) string {
		if isImage := strings.HasSuffix(found, ":") && strings.Count(found, "@") == 1; isImage {
			return found
		}
		return "://" + found[strings.LastIndex(found, "@")+1:]
	})
}
