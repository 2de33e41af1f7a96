package routing

import (
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/tallygate/tallygate/routing/event/variables"
)

// closingSigns end a sentence, a bracket, a quotation or a piece of Markdown. Mail and chat programs often take one for a part of
// the link before it.
const closingSigns = ".,;:!)]}>'\"`*’‘”“»«…。，、！？；：）」』】\u00a0\u200b "

// maxClosingSigns is enough for the end of a quoted sentence in brackets.
const maxClosingSigns = 4

// cutClosingSign returns an escaped path without the sign at its end.
func cutClosingSign(path string) (string, bool) {
	for n := 1; n < utf8.UTFMax && 3*n < len(path) && path[len(path)-3*n] == '%'; n++ {
		start := len(path) - 3*n
		if sign, _ := url.PathUnescape(path[start:]); utf8.RuneCountInString(sign) == 1 && utf8.ValidString(sign) {
			return path[:start], strings.Contains(closingSigns, sign)
		}
	}

	sign, size := utf8.DecodeLastRuneInString(path)
	return path[:len(path)-size], strings.ContainsRune(closingSigns, sign)
}

// matchWithoutSigns is [request.matchPath] for a link that may have taken signs from the sentence around it. They are removed if
// nothing matches with them, or if a variable or a catch-all has taken them after a file's extension.
func (rq *request) matchWithoutSigns() *handler {
	requested := rq.path
	h := rq.matchPath()

	path, hasSign := cutClosingSign(requested)
	if !hasSign || !rq.isGetOrHead() || h != nil && !rq.takesAnyEnd(path) {
		return h
	}
	if isDotSegment := strings.HasSuffix(strings.TrimRight(requested, "."), "/"); isDotSegment {
		return h
	}

	for n := 0; hasSign && n < maxClosingSigns; n++ {
		if h == nil || variables.HasKnownExtension(path) {
			rq.path = path
			if clean := rq.matchPath(); clean != nil || path == "/" { // the front page has no handler of its own
				return clean
			}
		}
		path, hasSign = cutClosingSign(path)
	}

	rq.path = requested
	return rq.matchPath()
}

// takesAnyEnd reports whether the rule that matches would also match a path with a letter at its end. If not, the route itself ends
// in the sign that the letter stands for.
func (rq *request) takesAnyEnd(path string) bool {
	return rq.match.Rule != nil && rq.host.Match(path+"x", rq.query, &rq.scratch) && rq.scratch.Rule == rq.match.Rule
}
