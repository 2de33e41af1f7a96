package privacy

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
)

var (
	// settingValue matches the values of has_password=true and tests.pass=412.
	settingValue = regexp.MustCompile(`^(?i:\d{0,3}|true|false|yes|no|on|off|ok|none|null)$`)

	// passwordInText matches a password in a command line or in JSON, which a program reports as one text.
	passwordInText = regexp.MustCompile(`(?i)(?:--[\w-]*pass(?:word|wd)?[= ]|(?:password|passwd|pwd)["']\s*:\s*["'])[^\s"']`)
)

// hasPassword reports whether a variable is a password, or contains one outside of a URL.
func hasPassword(v event.Variable) bool {
	mayNameOne := strings.Contains(v.Value, "--") || strings.ContainsAny(v.Value, `"'`)
	return isPassword(v.Name, v.Value) || mayNameOne && passwordInText.MatchString(v.Value)
}

// isPassword reports whether a variable or a parameter is a password.
func isPassword(name, value string) bool {
	return isPasswordName(name) && !settingValue.MatchString(value)
}

// isPasswordName matches names such as pwd, db.pass, user[password], adminPassword, password_confirmation and passwords.0.
func isPasswordName(name string) bool {
	// Each variable of each event gets here, and all these names have the letters of "ps" or "pw".
	if !strings.ContainsAny(name, "pP") || !strings.ContainsAny(name, "sSwW") {
		return false
	}

	for part := range strings.SplitSeq(name, ".") {
		if namesPassword(part) {
			return true
		}
	}
	return false
}

// namesPassword is [isPasswordName] for a name without dots.
func namesPassword(name string) bool {
	name = strings.TrimRight(name, "[]0123456789_-")
	for _, ending := range [...]string{"confirmation", "confirm", "repeat", "hash"} {
		name, _ = cutSuffixFold(name, ending)
	}
	name = strings.TrimRight(name, "_-")

	for _, ending := range [...]string{"password", "passwords", "passwd", "passphrase", "passcode", "passwort", "pswd", "pwd"} {
		if _, found := cutSuffixFold(name, ending); found {
			return true
		}
	}

	// These also end other words, such as bypass.
	lastWord := name[strings.LastIndexAny(name, "_-[;")+1:]
	isLastWord := func(word string) bool { return strings.EqualFold(lastWord, word) }
	return strings.HasSuffix(name, "Pass") || slices.ContainsFunc([]string{"pass", "pw", "dbpass", "userpass"}, isLastWord)
}

func cutSuffixFold(text, suffix string) (before string, found bool) {
	if start := len(text) - len(suffix); start >= 0 && strings.EqualFold(text[start:], suffix) {
		return text[:start], true
	}
	return text, false
}
