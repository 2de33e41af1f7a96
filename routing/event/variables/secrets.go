package variables

import (
	"regexp"
	"slices"
	"strings"
)

// Secrets are recognized by their names, in queries, URLs and bodies alike. The last noun of an English name describes the value:
// npm_token is a token, but tokens_used and token_type aren't. The value matters too, because has_password=true reveals nothing.

// IsSecret reports whether a variable or a parameter is a password, a token or another credential. It doesn't allocate.
func IsSecret(name, value string) bool {
	n := readSecretName(name)
	switch {
	case n.noun == noSecret, isSetting(value):
		return false
	case n.noun == mentioned:
		return isRandom(value)
	case n.noun == plural:
		return !n.isMeasured && !isAmount(value)
	case n.noun == countable:
		return !isShare(value) && !(n.isMeasured && isMeasurement(value))
	}
	return true
}

// isRandom reports whether a value is long and random enough to be a secret, whatever its name.
func isRandom(value string) bool {
	return len(value) >= minRandomBytes && !strings.ContainsAny(value, " /") && looksRandom(value)
}

// NamesSecret reports whether some value makes a variable with the name a secret.
func NamesSecret(name string) bool { return readSecretName(name).noun != noSecret }

var (
	// isSetting matches flags, small numbers and versions, as in has_password=true, pass=412 and dependencies.pyjwt=2.9.0.
	isSetting = regexp.MustCompile(`^(?i:true|false|yes|no|y|n|on|off|ok|none|null|enabled|disabled|auto|default|set|unset|` +
		`\d{0,3}|[v^~<>=]{0,2}\d{1,3}\.\d{1,2}|[v^~<>=]{0,2}\d{1,4}\.\d{1,3}\.\d{1,3}(?:[-+][\w.]{1,12})?)$`).MatchString

	isAmount      = regexp.MustCompile(`^-?[\d.]+$`).MatchString
	isShare       = regexp.MustCompile(`^\d{1,3}\.\d+$`).MatchString
	isMeasurement = regexp.MustCompile(`^\d{1,6}(?:\.\d+)?(?:e-\d+)?$`).MatchString
)

// noun classifies the last noun of a name.
type noun int

const (
	noSecret  noun = iota
	mentioned      // a secret's noun comes before other words, as in secret_santa and api_key_openai, so only a random value is one
	secret         // such as password
	countable      // a secret, or something that programs count, such as a test's pass
	plural         // a list of secrets, or their number
)

// nouns are in lower case and without separators, so they also end names such as ghtoken and apiKey. A key needs a word that says
// which one, because programs also report harmless values under key and primary_key.
var nouns = map[noun]string{
	secret: "password passwords passwd passphrase passcode passwort pswd pwd secret credential authorization bearer jwt " +
		"tokenauth phpsessid jsessionid accesskeyid amzsignature googsignature hubsignature " +
		"apikey accesskey secretkey privatekey licensekey licencekey resetkey masterkey adminkey authkey appkey accountkey " +
		"signingkey encryptionkey subscriptionkey sshkey deploykey",
	countable: "token pass",
	plural:    "secrets credentials tokens apikeys accesskeys privatekeys",
}

var (
	// lookalikes are words that only happen to end with a noun.
	lookalikes = setOf("bypass compass encompass surpass trespass overpass underpass lowpass highpass bandpass multipass renderpass")

	// repetitions may follow a noun, as in password_confirmation, and leave the value a secret.
	repetitions = []string{"confirmation", "confirm", "repeat", "hash", "value", "old", "new"}

	// measuring are words with which a number is a count or a measurement, as in tests.pass and time_to_first_token.
	measuring = setOf("test tests spec specs check checks case cases suite suites result results summary stats " +
		"count total num max min per first time usage input output prompt")

	// attributes only describe a secret, as in token.type and token_expires_at.
	attributes = setOf("type kind name version count total length size alg algorithm policy provider backend engine helper source method mode " +
		"scope scopes model used usage limit input output cached ttl at time date expires commit")
)

// secretName is what a name says about its value.
type secretName struct {
	noun       noun
	isMeasured bool // it has one of the measuring words
}

// readSecretName finds the noun of a name. Members of a secret are secrets too, as in password.old and user[token][value].
func readSecretName(name string) (n secretName) {
	var words nameWords
	words.split(name)

	last := words.count - 1
	for i := last; i >= 0 && n.noun <= mentioned; i-- {
		found := nounAt(&words, i)
		switch {
		case found == noSecret, i < last && attributes[string(words.text(last))]:
		case i == last, words.list[i].endsMember:
			n.noun = found
		default:
			n.noun = mentioned
		}
	}

	for i := 0; i <= last && n.noun >= countable && !n.isMeasured; i++ {
		n.isMeasured = measuring[string(words.text(i))]
	}
	return n
}

// nounAt returns the noun that ends with the i-th word of a name, or before a repetition there.
func nounAt(words *nameWords, i int) noun {
	w := words.list[i]
	letters := words.letters[:w.end]
	for _, repetition := range repetitions {
		if hasSuffix(letters, repetition) && len(letters) > len(repetition) {
			letters = letters[:len(letters)-len(repetition)]
			break
		}
	}
	if len(letters) == int(w.start) { // the repetition was a word of its own
		w = words.list[i-1]
	}

	// These short ones must be whole words, and a signature the whole name: crash_signature is harmless.
	word := letters[min(int(w.start), len(letters)):]
	switch string(word) {
	case "pw":
		return secret
	case "sig", "signature":
		if w.start == 0 || w.isBracketed {
			return secret
		}
	}

	for _, e := range endings[letters[len(letters)-1]-'a'] {
		if hasSuffix(letters, e.text) && !lookalikes[string(word)] {
			return e.noun
		}
	}
	return noSecret
}

func hasSuffix(letters []byte, suffix string) bool {
	start := len(letters) - len(suffix)
	return start >= 0 && string(letters[start:]) == suffix
}

type ending struct {
	text string
	noun noun
}

// endings has the nouns by their last letter, because each variable of each event is compared with them.
var endings = func() (byLetter [26][]ending) {
	for noun, texts := range nouns {
		for text := range strings.FieldsSeq(texts) {
			last := text[len(text)-1] - 'a'
			byLetter[last] = append(byLetter[last], ending{text, noun})
		}
	}
	return byLetter
}()

// namedValues find a name and its value in a text. Each is tried only if the text has one of its signs.
var namedValues = []struct {
	signs   []string
	pattern *regexp.Regexp
}{
	{[]string{"--"}, regexp.MustCompile(`--([\w-]+)[= ]["']?(-?[^\s"'-][^\s"']*)`)},             // an option
	{[]string{"="}, regexp.MustCompile(`(?:^|[\s"']|-\w+=)([A-Za-z_][\w.]*)=["']?([^\s"'&]+)`)}, // an assignment
	{[]string{`":`, `':`, `" :`}, regexp.MustCompile(`([\w.-]+)["']\s*:\s*["']([^"']+)`)},       // a member in JSON
}

// ordinaryInTexts are the nouns that messages and commands often assign something harmless to, as in pass=1500 and PWD=/src.
var ordinaryInTexts = setOf("pass token PWD")

// HasSecret reports whether a variable is a secret, or has one in a command line or in JSON that a program reports as one text.
func HasSecret(name, value string) bool {
	if IsSecret(name, value) {
		return true
	}

	isSecret := func(found []string) bool {
		isFlag := strings.HasPrefix(found[1], "no-") // what follows it is no value
		isOrdinary := ordinaryInTexts[found[1]] && !strings.HasPrefix(found[0], "--") && strings.Contains(found[0], found[1]+"=")
		return !isFlag && IsSecret(found[1], found[2]) && (!isOrdinary || isRandom(found[2]))
	}
	for _, form := range namedValues {
		hasSign := slices.ContainsFunc(form.signs, func(sign string) bool { return strings.Contains(value, sign) })
		if hasSign && slices.ContainsFunc(form.pattern.FindAllStringSubmatch(value, -1), isSecret) {
			return true
		}
	}
	return false
}
