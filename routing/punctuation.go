package routing

import (
	"strings"

	"github.com/tallygate/tallygate/routing/event/variables"
)

// closingSigns end a sentence, a bracket or a quotation. Mail and chat programs often take one for a part of the link before it.
// Paths are escaped, so most signs have two spellings.
var closingSigns = strings.Fields(`. , ; : ! ) ] } > ' " %2C %3B %3A %21 %29 %5D %7D %3E %27 %22` +
	` %E2%80%99 %E2%80%9D %E3%80%82 %EF%BC%8C %EF%BC%89`) // ’ ” 。 ， ）

// maxClosingSigns is enough for the end of a quoted sentence in brackets.
const maxClosingSigns = 4

// cutClosingSign returns a path without the sign at its end. It leaves a segment such as ".." alone.
func cutClosingSign(path string) (string, bool) {
	if path == "" || strings.HasSuffix(strings.TrimRight(path, "."), "/") {
		return path, false
	}

	// Most paths end in a letter or a digit that is no part of an escape.
	last := path[len(path)-1]
	isEscape := len(path) >= 3 && path[len(path)-3] == '%'
	if !isEscape && (last >= 'a' && last <= 'z' || last >= '0' && last <= '9') {
		return path, false
	}

	for _, sign := range closingSigns {
		if start := len(path) - len(sign); start > 0 && strings.EqualFold(path[start:], sign) {
			return path[:start], true
		}
	}
	return path, false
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

	for n := 0; hasSign && n < maxClosingSigns; n++ {
		if h == nil || variables.HasKnownExtension(path) {
			rq.path = path
			if clean := rq.matchPath(); clean != nil {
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
