package variables

import (
	"regexp"
	"slices"
	"strings"
)

// Links that reset a password or accept an invitation often have their secret in the path. A long random part alone could be the ID
// of a document or a commit, so it counts as a secret only right below a folder that is named for such a purpose.

const (
	minRandomBytes = 16
	maxWordBytes   = 12
	tokenDepth     = 2 // folders between the purpose and the secret, as in /reset/USER/SECRET
)

var (
	namesPurpose = regexp.MustCompile(`(?i)^[\w-]*(?:reset|password|recover|confirm|verif|activat|invit|unsubscribe|magic|login|token)[\w-]*$`).MatchString

	// isMixed reports whether a text mixes digits and letters, or the cases of letters, as plain words and dates don't.
	isMixed = regexp.MustCompile(`[0-9][A-Za-z]|[A-Za-z][0-9]|[a-z][A-Z]{2}`).MatchString

	// isTerm matches the mixed words of our field.
	isTerm = regexp.MustCompile(`^(?:` + strings.Join([]string{
		`(?:[A-Z]?[a-z]{1,10}|[A-Z]{1,6})\d{1,5}`,    // ec2, Auth0, X509, ed25519
		`(?:[a-z]?|[a-z]{3,10})\d{1,3}[a-z]{1,6}\d?`, // 2fa, k8s, v1beta1, sha256sum
		`\d[A-Z]{1,2}`,                          // 2FA
		`[A-Z]{0,2}[a-z]{1,8}[A-Z]{0,4}\d{0,2}`, // OAuth2, gRPC, iOS17
	}, "|") + `)$`).MatchString

	// isWord matches a plain word, perhaps with a number. Random parts often look like terms, but rarely like this.
	isWord = regexp.MustCompile(`^(?:[a-z]{3,}\d*|[A-Z][a-z]{3,})$`).MatchString

	// isPlainCode matches the codes that don't mix digits and letters: long numbers, groups of capitals, and letters that often change case.
	isPlainCode = regexp.MustCompile(`^(?:\d{9,}|[A-Z\d]{4,}(?:-[A-Z\d]{4,}){2,}|[A-Z]?(?:[a-z]{1,2}[A-Z]){4,}[a-z]*)$`).MatchString

	namesVersion = regexp.MustCompile(`(?:^|[-_])v?\d+\.\d+`).MatchString

	isPreset = regexp.MustCompile(`(?:^|[-_])(?i:preset)|Preset`).MatchString
	hasUUID  = regexp.MustCompile(`[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}`).MatchString
)

// isForSecrets reports whether a folder is named for links with secrets. "Presets" only happens to contain "reset".
func isForSecrets(folder string) bool { return namesPurpose(folder) && !isPreset(folder) }

// looksRandom reports whether the name of a folder or a file is something else than words, as deploy-to-aws-ec2 is.
func looksRandom(name string) bool {
	if !isMixed(name) {
		return false
	}

	parts := strings.FieldsFunc(name, func(r rune) bool { return r == '-' || r == '_' || r == '.' })
	isRandomPart := func(part string) bool { return isMixed(part) && !isTerm(part) }
	return len(parts) == 1 || hasUUID(name) || !slices.ContainsFunc(parts, isWord) || slices.ContainsFunc(parts, isRandomPart)
}

// MayHaveCode reports whether a part of a path could be the code of a link that works only once. It errs on that side.
func MayHaveCode(path string) bool {
	const minCodeBytes = 8
	for name := range strings.SplitSeq(path, "/") {
		if len(name) >= minCodeBytes && !namesVersion(name) && (looksRandom(name) || isPlainCode(name)) || isShortCode(name) {
			return true
		}
	}
	return false
}

// isShortCode reports whether a name looks like the code of a link shortener, such as aB3xK9.
func isShortCode(name string) bool {
	const shortest, longest = 6, 7
	if len(name) < shortest || len(name) > longest || strings.ContainsAny(name, "._-") {
		return false
	}
	return strings.ToLower(name) != name && strings.ToUpper(name) != name && isMixed(name) && !isTerm(name)
}

// IsWord reports whether a value is a plain word, such as "stable".
func IsWord(value string) bool { return len(value) <= maxWordBytes && isWord(value) }

// withoutPathTokens replaces each secret in the path of a URL with {token}. That includes a route after the #.
func withoutPathTokens(address string) string {
	var folders [tokenDepth]string // the last ones
	for part := range strings.SplitSeq(address, "/") {
		name := part
		if end := strings.IndexAny(part, "?#&;"); end >= 0 {
			name = part[:end]
		}

		if len(name) >= minRandomBytes && slices.ContainsFunc(folders[:], isForSecrets) && looksRandom(name) {
			address = strings.ReplaceAll(address, name, "{token}")
		}
		copy(folders[:], folders[1:])
		folders[tokenDepth-1] = part
	}
	return address
}
