package variables

import (
	"regexp"
	"slices"
	"strings"
)

// One rule knows a secret by its name, in a query, a URL and a body alike. English names end with the noun that says what a value is:
// npm_token is a token, but tokens_used and token_type aren't. The value has a say too, because has_password=true reveals nothing.

// IsSecret reports whether a variable or a parameter is a password, a token or another credential. It doesn't allocate.
func IsSecret(name, value string) bool {
	n := readSecretName(name)
	switch {
	case n.noun == noSecret, settingValue.MatchString(value):
		return false
	case n.noun == plural, n.noun == countable && n.counts:
		return !number.MatchString(value)
	}
	return true
}

// NamesSecret reports whether some value makes a variable with the name a secret.
func NamesSecret(name string) bool { return readSecretName(name).noun != noSecret }

var (
	// settingValue matches the values of has_password=true, pass=412 and cost_per_token=0.02.
	settingValue = regexp.MustCompile(`^(?i:\d{0,3}|\d+\.\d+(?:e-?\d+)?|\de-\d+|true|false|yes|no|on|off|ok|none|null)$`)
	number       = regexp.MustCompile(`^-?\d+$`)
)

// noun is the kind of secret that a name stands for.
type noun int

const (
	noSecret  noun = iota
	secret         // such as password
	countable      // also something that programs count, such as a test's pass
	plural         // a list of secrets, or their number
)

// nouns are secrets at the end of a name, in lower case and without separators. So they also end names such as ghtoken and apiKey. A key
// needs a word that says which one, because programs also report harmless values under key and primary_key.
var nouns = map[noun][]string{
	secret: strings.Fields("password passwords passwd passphrase passcode passwort passwordhash pswd pwd dbpass userpass secret credential authorization bearer jwt " +
		"tokenauth phpsessid jsessionid accesskeyid amzsignature googsignature hubsignature " +
		"apikey accesskey secretkey privatekey licensekey licencekey resetkey masterkey adminkey authkey appkey accountkey " +
		"signingkey encryptionkey subscriptionkey sshkey deploykey"),
	countable: {"token"},
	plural:    strings.Fields("secrets credentials tokens apikeys"),
}

type ending struct {
	text string
	noun noun
}

// endings has the nouns by their last letter, because each variable of each event is compared with them.
var endings = func() (byLetter [26][]ending) {
	for noun, texts := range nouns {
		for _, text := range texts {
			last := text[len(text)-1] - 'a'
			byLetter[last] = append(byLetter[last], ending{text, noun})
		}
	}
	return byLetter
}()

var (
	// afterNoun are words that may follow the noun, and leave the value a secret.
	afterNoun = setOf("confirmation confirm repeat hash value base old new prod production")

	// counting are words with which a number is a count or a measurement, as in tests.pass and time_to_first_token.
	counting = setOf("test tests spec specs check checks case cases suite suites result results summary stats " +
		"count total num max min per first time usage input output prompt")

	// describing are the members of a secret that only describe it, as in token.type.
	describing = setOf("type kind name count total length size algorithm policy provider backend source method mode scope scopes model " +
		"used usage limit input output ttl")
)

type secretName struct {
	noun   noun
	counts bool // it has one of the counting words
}

// readSecretName finds the noun of a name. Members of a secret are secrets too, as in password.old and user[token][value].
func readSecretName(name string) (n secretName) {
	var words nameWords
	words.split(name)

	last := words.count - 1
	for i := last; i >= 0 && n.noun == noSecret; i-- {
		if i == last || words.list[i].endsMember && !describing[string(words.text(last))] {
			n.noun = words.nounAt(i)
		}
	}

	for i := 0; i <= last && n.noun == countable && !n.counts; i++ {
		n.counts = counting[string(words.text(i))]
	}
	return n
}

// nameWords are the words of a name, which end at anything but a letter, and before the capitals of camelCase.
type nameWords struct {
	letters [MaxName]byte // in lower case
	list    [MaxName]word
	count   int
}

// word is a part of [nameWords.letters].
type word struct {
	start, end  uint8
	endsMember  bool // a dot or a bracket follows
	isBracketed bool // it follows [ or the ; of &amp;
}

// split reads the end of a name, up to [MaxName] bytes.
func (w *nameWords) split(name string) {
	var end uint8
	var before byte
	for _, c := range []byte(name[max(0, len(name)-MaxName):]) {
		switch {
		case isUpper(c) || isLower(c):
			if continues := isUpper(before) || isLower(before) && isLower(c); !continues {
				w.list[w.count] = word{start: end, isBracketed: before == '[' || before == ';'}
				w.count++
			}
			w.letters[end] = c | ('a' - 'A')
			end++
			w.list[w.count-1].end = end
		case w.count > 0 && (c == '.' || c == '['):
			w.list[w.count-1].endsMember = true
		}
		before = c
	}
}

func (w *nameWords) text(i int) []byte { return w.letters[w.list[i].start:w.list[i].end] }

// nounAt returns the noun that ends with the i-th word.
func (w *nameWords) nounAt(i int) noun {
	for i > 0 && !w.list[i-1].endsMember && afterNoun[string(w.text(i))] {
		i--
	}

	upToWord := w.letters[:w.list[i].end]
	for _, e := range endings[upToWord[len(upToWord)-1]-'a'] {
		if start := len(upToWord) - len(e.text); start >= 0 && string(upToWord[start:]) == e.text {
			return e.noun
		}
	}

	// These also end other words, or are harmless after them: bypass, crash_signature.
	switch string(w.text(i)) {
	case "pass":
		return countable
	case "pw":
		return secret
	case "sig", "signature":
		if i == 0 || w.list[i].isBracketed {
			return secret
		}
	}
	return noSecret
}

func isUpper(c byte) bool { return 'A' <= c && c <= 'Z' }
func isLower(c byte) bool { return 'a' <= c && c <= 'z' }

// secretInText matches the name and the value of an option in a command line, or of a member in JSON.
var secretInText = regexp.MustCompile(`--([\w-]+)[= ]["']?([^\s"'-][^\s"']*|-[^\s"'-][^\s"']{3,})|([\w.-]+)["']\s*:\s*["']([^"']+)`)

// HasSecret reports whether a variable is a secret, or has one in a command line or in JSON that a program reports as one text.
func HasSecret(name, value string) bool {
	if IsSecret(name, value) {
		return true
	}

	mayNameOne := strings.Contains(value, "--") || strings.ContainsAny(value, `"'`)
	isSecret := func(m []string) bool { return IsSecret(m[1]+m[3], m[2]+m[4]) }
	return mayNameOne && slices.ContainsFunc(secretInText.FindAllStringSubmatch(value, -1), isSecret)
}
