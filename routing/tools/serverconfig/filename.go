package serverconfig

import (
	"strings"

	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// The gateway parses the name of a file to find its version. Caddy and nginx have only regular expressions, so this file describes
// those names a second time. Where it can't be exact, it refuses too much. TestExportsRefuseWhatTheGatewayRefuses compares the two.

// escapedSuffix is [versioning.BuildSuffix] for URLs, in which apt percent-encodes "~" and "+".
var escapedSuffix = strings.Replace(versioning.BuildSuffix, "[~+]", "(?:[~+]|%7E|%2B)", 1)

// nameWith returns an expression for the names of files and folders that have a version, which is itself an expression. The
// parameter "ends" lists the characters that end a name, such as "/?".
func nameWith(version string, isDottedOrDate bool, ends string) string {
	name := "(?:[^0-9" + ends + "]*[-_@])?" + version + "(?:[-_.][a-z][^" + ends + "]*)?" // a small number may be anything
	if isDottedOrDate {
		name = beforeVersion(ends) + version + afterVersion(ends)
	}
	return "(?i:" + name + ")"
}

// beforeVersion matches the start of a name up to its version. It doesn't end within a number, so 1.2.0 isn't found in 11.2.0 or
// 0.1.2.0. It has no version of three numbers, except that of a platform, as in rocket-cuda-12.1.0-1.2.0.
func beforeVersion(ends string) string {
	other := "(?:[^0-9%" + ends + "]|%..)"
	otherButDot := "(?:[^0-9.%" + ends + "]|%..)"

	shortNumber := "[0-9]+(?:[.][0-9]+)?(?:" + otherButDot + "|[.]" + other + ")"
	platform := "(?:[a-uw-z]|(?:" + strings.Join(variables.NumberedPlatforms(), "|") + ")[-_])[0-9]+(?:[.][0-9]+){2,}" + otherButDot
	return "(?:" + other + "|" + shortNumber + "|" + platform + ")*"
}

// afterVersion matches the rest of a name, unless it continues the version, as in 1.2.0.1 and 1.2.0-rc.1.
func afterVersion(ends string) string {
	rest := "[^" + ends + "]*"
	restAfterWord := "(?:[^a-z" + ends + "]" + rest + ")?"

	// The names of packages state their whole version, so 1.2.0+cpu and 1.2.0.post1 are other versions there.
	otherExtension := "[.]" + wordExcept("", "whl", "deb", "rpm") + "[0-9]*"
	inOtherFiles := "(?:[.]post|[+~]|%2B|%7E)(?:" + rest + "(?:" + otherExtension + "|[.]7z)|[^." + ends + "]*)"

	return "(?:" + strings.Join([]string{
		"-" + wordExcept(variables.PreReleaseWords...) + restAfterWord,
		"[.]" + wordExcept(append([]string{"", "post"}, variables.PreReleaseWords...)...) + restAfterWord,
		"(?:[.](?:7z|386|32-?bit|64-?bit)|[^a-z0-9.+~%" + ends + "-]|%(?:[^27]|2[^b]|7[^e])|" + escapedSuffix + ")" + rest,
		inOtherFiles,
	}, "|") + ")?"
}

// wordExcept returns an expression for a word of letters, which may be empty, that is none of the given words. Caddy's expressions
// have no lookahead, so it spells out where a word may differ from them.
func wordExcept(words ...string) string {
	rests := map[byte][]string{}
	mayEnd := "?"
	for _, word := range words {
		if word == "" {
			mayEnd = ""
		} else {
			rests[word[0]] = append(rests[word[0]], word[1:])
		}
	}

	var branches []string
	others, from := "", byte('a') // the letters with which no word begins, as ranges
	for letter := byte('a'); letter <= 'z'+1; letter++ {
		if letter <= 'z' && rests[letter] == nil {
			continue
		}
		if from < letter {
			others += string(from) + "-" + string(letter-1)
		}
		if letter <= 'z' {
			branches = append(branches, string(letter)+wordExcept(rests[letter]...))
		}
		from = letter + 1
	}
	return "(?:" + strings.Join(append(branches, "["+others+"][a-z]*"), "|") + ")" + mayEnd
}
