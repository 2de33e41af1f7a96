package variables

import (
	"regexp"
	"slices"
	"strings"
)

// Links that reset a password or accept an invitation often have their secret in the path. A long random part alone could be the ID
// of a document or a commit, so it counts as a secret only right below a folder that is named for such a purpose.

const (
	minPathToken = 16 // bytes
	tokenDepth   = 2  // folders between the purpose and the secret, as in /reset/USER/SECRET
)

var (
	namesPurpose = regexp.MustCompile(`(?i)^[\w-]*(?:reset|password|recover|confirm|verif|activat|invit|unsubscribe|magic|login|token)[\w-]*$`).MatchString

	// looksRandom reports whether a text mixes digits and letters, or the cases of letters, as words and dates don't.
	looksRandom = regexp.MustCompile(`[0-9][A-Za-z]|[A-Za-z][0-9]|[a-z][A-Z]{2}`).MatchString
)

// withoutPathTokens replaces each secret in the path of a URL with {token}. That includes a route after the #.
func withoutPathTokens(address string) string {
	var folders [tokenDepth]string // the last ones
	for part := range strings.SplitSeq(address, "/") {
		name := part
		if end := strings.IndexAny(part, "?#&;"); end >= 0 {
			name = part[:end]
		}

		if len(name) >= minPathToken && slices.ContainsFunc(folders[:], namesPurpose) && looksRandom(name) {
			address = strings.ReplaceAll(address, name, "{token}")
		}
		copy(folders[:], folders[1:])
		folders[tokenDepth-1] = part
	}
	return address
}
