package variables

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// A referrer is the URL of any page on the web, which may have anything in its query: a token, an e-mail address, a search. So it
// keeps only the parameters that are known to be harmless. From values that a client sends explicitly, only known secrets are removed.

// maxURL is the length of the longest recorded referrer or page, in bytes.
const maxURL = 2048

// Referer returns a referrer in the form in which it is recorded: without user and fragment, and with only the parameters that
// name a campaign or a page.
func Referer(address string) string {
	address, _, _ = strings.Cut(withoutUser(address), "#")

	page, query, _ := strings.Cut(address, "?")
	page = withoutParametersAfter(";", page, IsCredential)

	separator := "?"
	for parameter := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(parameter, "=")
		if pattern := harmless[name]; pattern != nil && pattern.MatchString(value) {
			page += separator + parameter
			separator = "&"
		}
	}
	return header(page, maxURL)
}

// The values of harmless parameters, as they are written in a URL. None can be an e-mail address or a URL with a query.
var (
	label      = regexp.MustCompile(`^(?:[\w.~+:/(),!'*$-]|%(?:2[0-46-9A-Fa-f]|3[ABab]|[5-9A-Fa-f][[:xdigit:]])){1,100}$`)
	pageNumber = regexp.MustCompile(`^[0-9]{1,10}$`)
	language   = regexp.MustCompile(`^[a-zA-Z]{2,3}(?:[-_][a-zA-Z]{2,4})?$`)
	videoID    = regexp.MustCompile(`^[\w-]{11}$`)
)

// harmless has the parameters that a referrer keeps, with their possible values.
var harmless = map[string]*regexp.Regexp{
	// Campaigns.
	"utm_source": label, "utm_medium": label, "utm_campaign": label, "utm_term": label, "utm_content": label,
	"mtm_source": label, "mtm_medium": label, "mtm_campaign": label, "pk_campaign": label, "ref": label,

	// Pages of Hacker News, WordPress, forums, MediaWiki and YouTube, and their language.
	"id": pageNumber, "p": pageNumber, "page": pageNumber, "page_id": pageNumber, "t": pageNumber, "topic": pageNumber,
	"title": label, "v": videoID, "lang": language, "hl": language,
}

// SentPage returns a page that a client has named, in the form in which it is recorded.
func SentPage(address string) string {
	return header(withoutParameters(withoutUser(address), isPrivate), maxURL)
}

func isPrivate(name string) bool { return isClickID(name) || IsCredential(name) }

// credentials are the names of parameters that are secret wherever they occur, in lower case and without separators. Names such as
// key and code aren't, because programs also report harmless values under them.
var credentials = setOf("token accesstoken refreshtoken idtoken authtoken apitoken oauthtoken privatetoken jobtoken sessiontoken tokenauth " +
	"resettoken resetpasswordtoken resetkey unlocktoken confirmationtoken invitationtoken csrftoken authenticitytoken " +
	"apikey accesskey secretkey licensekey secret clientsecret password passwd passphrase authorization jwt phpsessid jsessionid " +
	"sig signature awsaccesskeyid xamzcredential xamzsignature xamzsecuritytoken xgoogcredential xgoogsignature")

// IsCredential reports whether a parameter has a secret. Case, hyphens and underscores in its name make no difference.
func IsCredential(name string) bool {
	var room [24]byte
	if len(name) > len(room) {
		return false
	}

	plain := room[:0]
	for _, c := range []byte(name) {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != '-' && c != '_' {
			plain = append(plain, c)
		}
	}
	return credentials[string(plain)]
}

// WithoutCredentials removes credentials from a value that may be a URL, and leaves the rest as it was written.
func WithoutCredentials(value string) string {
	return withoutParameters(withoutUser(value), IsCredential)
}

// WithoutParameterNamed removes the parameters of a name from a URL.
func WithoutParameterNamed(address, name string) string {
	return withoutParameters(address, func(other string) bool { return other == name })
}

// WithoutParameter removes the parameters with a value from the query of a URL. A page that has an e-mail address in its own
// URL often passes it on.
func WithoutParameter(address, value string) string {
	page, query, found := strings.Cut(address, "?")
	if !found {
		return address
	}

	kept := slices.DeleteFunc(strings.Split(query, "&"), func(parameter string) bool {
		_, written, _ := strings.Cut(parameter, "=")
		plain, _ := url.QueryUnescape(written)
		return written == value || plain == value
	})
	if len(kept) == 0 {
		return page
	}
	return page + "?" + strings.Join(kept, "&")
}

// withoutUser removes the name and the password from a URL. Browsers never send them, but scripts do.
func withoutUser(address string) string {
	scheme, rest, _ := strings.Cut(address, "://")
	user, afterUser, found := strings.Cut(rest, "@")
	if !found || strings.ContainsAny(user, "/?#") {
		return address
	}
	return scheme + "://" + afterUser
}

// withoutParameters removes parameters by their names from the query and the fragment of a URL, and from the end of its path, where
// Java's servers write ;jsessionid=.
func withoutParameters(address string, unwanted func(name string) bool) string {
	if !strings.Contains(address, "=") {
		return address
	}

	page, _, _ := strings.Cut(address, "#")
	base, _, _ := strings.Cut(page, "?")
	query, fragment := page[len(base):], address[len(page):]

	base = withoutParametersAfter(";", base, unwanted)
	query = withoutParametersAfter("?", query, unwanted)
	fragment = withoutParametersAfter("#", withoutParametersAfter("?", fragment, unwanted), unwanted)
	if isUnchanged := len(base)+len(query)+len(fragment) == len(address); isUnchanged {
		return address
	}
	return base + query + fragment
}

// withoutParametersAfter removes them from the parameters that follow a separator.
func withoutParametersAfter(separator, text string, unwanted func(name string) bool) string {
	base, parameters, _ := strings.Cut(text, separator)
	if !strings.Contains(parameters, "=") {
		return text
	}

	kept, removed := make([]string, 0, 8), false
	for part := range strings.SplitSeq(parameters, "&") {
		name, value, _ := strings.Cut(part, "=")
		if unwanted(unescaped(name)) || hasNestedParameter(value, unwanted) {
			removed = true
		} else {
			kept = append(kept, part)
		}
	}

	switch {
	case !removed:
		return text
	case len(kept) == 0:
		return base
	}
	return base + separator + strings.Join(kept, "&")
}

// hasNestedParameter reports whether the value of a parameter is a URL with an unwanted one, as in next=%2Fdocs%3F_ga%3D1.
func hasNestedParameter(value string, unwanted func(name string) bool) bool {
	if !strings.ContainsAny(value, "%?") {
		return false
	}

	_, query, _ := strings.Cut(unescaped(value), "?")
	for part := range strings.SplitSeq(query, "&") {
		if name, _, _ := strings.Cut(part, "="); unwanted(name) {
			return true
		}
	}
	return false
}

// unescaped returns a part of a query as plain text, or as it is if its escapes are invalid.
func unescaped(written string) string {
	if plain, err := url.QueryUnescape(written); err == nil {
		return plain
	}
	return written
}
