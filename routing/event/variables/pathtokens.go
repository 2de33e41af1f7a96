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

	// isMixed reports whether a text mixes digits and letters, or the cases of letters, as plain words and dates don't.
	isMixed = regexp.MustCompile(`[0-9][A-Za-z]|[A-Za-z][0-9]|[a-z][A-Z]{2}`).MatchString

	// isTerm matches the mixed words of our field: ec2, k8s, 2fa, v1beta1, X509, OAuth2 and gRPC.
	isTerm = regexp.MustCompile(`^(?:(?:[A-Z]?[a-z]{0,10}|[A-Z]{1,6})\d{1,4}(?:[a-z]{1,6}\d?|[A-Z]{1,2})?|[A-Z]{0,2}[a-z]{1,8}[A-Z]{0,4}\d?)$`).MatchString

	hasWord = regexp.MustCompile(`(?:^|[-_.])(?:[a-z]{3,}|[A-Z][a-z]{3,}|[a-z]{4,}\d+)(?:$|[-_.])`).MatchString
	hasUUID = regexp.MustCompile(`[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}`).MatchString
)

func isForSecrets(folder string) bool {
	return namesPurpose(folder) && namesPurpose(strings.ReplaceAll(strings.ToLower(folder), "preset", ""))
}

// looksRandom reports whether the name of a folder or a file is something else than words, as deploy-to-aws-ec2 is.
func looksRandom(name string) bool {
	if !isMixed(name) {
		return false
	}

	parts := strings.FieldsFunc(name, func(r rune) bool { return r == '-' || r == '_' || r == '.' })
	isRandom := func(part string) bool { return isMixed(part) && !isTerm(part) }
	return len(parts) == 1 || hasUUID(name) || !hasWord(name) || slices.ContainsFunc(parts, isRandom)
}

// withoutPathTokens replaces each secret in the path of a URL with {token}. That includes a route after the #.
func withoutPathTokens(address string) string {
	var folders [tokenDepth]string // the last ones
	for part := range strings.SplitSeq(address, "/") {
		name := part
		if end := strings.IndexAny(part, "?#&;"); end >= 0 {
			name = part[:end]
		}

		if len(name) >= minPathToken && slices.ContainsFunc(folders[:], isForSecrets) && looksRandom(name) {
			address = strings.ReplaceAll(address, name, "{token}")
		}
		copy(folders[:], folders[1:])
		folders[tokenDepth-1] = part
	}
	return address
}
