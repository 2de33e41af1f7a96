package manual

import (
	"slices"
	"strings"
	"unicode"
)

// maxTerms limits the work of a search: each form of a term is a pass over the manual.
const maxTerms = 8

// term is a word or an expression of a query. Its forms begin with a space, as in [wordsOf], so they match the start of a word.
type term struct {
	stem     string
	synonyms []string
}

// fillers are left out of a query, so that it can be a question.
var fillers = strings.Fields(`about am an and any are as at be but by can could did do does for from get has have how if in into is it
	its me my need of on or our please should so some that the their there this to us want was we what when where which who why will
	with would you your`)

// vocabulary lists what people call things, and after the colon what the manual calls them.
var vocabulary = readVocabulary(`
	2fa, mfa, otp, totp, two factor, multi factor, authenticator: two step sign in, second factor
	forgot, forgotten, forget, locked out: lost
	log in, login, logon, log on, signin: sign in
	log out, logout, sign out: session
	sso, single sign on, saml, oauth, ldap, okta, keycloak: identity provider, oidc
	api key, access key: token
	colleague, coworker, teammate, employee, someone, somebody: member, people, user
	team, workspace: organization
	permission, rights, rbac, read only: role, access
	project, app, software: package
	customer, business: company
	remove, get rid of, drop: delete
	delete: remove, erase
	purge, wipe: erase, delete
	modify, edit: change
	make, new: create, add
	disable, turn off, switch off: off, stop
	update: upgrade
	downgrade, roll back, rollback: go back, older version, undo
	revert, undelete: undo
	yank, unpublish, retract, recall, take down: withdraw
	migrate, migration, relocate: move
	recover, recovery: restore, lost
	backup, snapshot: back up
	ssl, tls, https, cert, letsencrypt: certificate
	hostname, cname, vanity: domain
	alert, alarm, notify: notification
	email, mail, smtp: e mail
	slack, discord, mattermost: notification, webhook
	stats, analytics, metrics, dashboard: statistics, report
	graph, diagram: chart
	excel, spreadsheet: csv, export
	gdpr, personal data, pii, anonymous, anonymize: privacy
	ignore, filter out, hide: exclude, don t count
	crawler, scraper, spam, robot: bot
	spike, surge, peak: jump
	wrong, incorrect, inaccurate, mismatch: differ, correct
	broken, not working, doesn t work: fail
	location, geoip, geolocation: country
	docker: container, image
	k8s: kubernetes
	brew: homebrew
	deb, debian, ubuntu: apt
	yum, dnf, fedora: rpm
	s3: bucket
	cli, terminal: command line
	config, configuration, configure, option: setting
	server, machine, instance: node
	high availability, redundancy: cluster
	hardware, requirements, ram, cpu: sizing, memory
	storage, space: disk
	firewall: port
	prometheus, monitor: monitoring
	cve, vulnerability: vulnerable, advisory
	shield: badge
	timezone: time zone
`)

// readVocabulary returns the synonyms of each expression, by its stems.
func readVocabulary(text string) map[string][]string {
	synonyms := map[string][]string{}
	for line := range strings.Lines(strings.TrimSpace(text)) {
		everyday, ours, _ := strings.Cut(line, ":")
		for expression := range strings.SplitSeq(everyday, ",") {
			key := stemsOf(strings.Fields(expression))
			for synonym := range strings.SplitSeq(ours, ",") {
				synonyms[key] = append(synonyms[key], stemOf(wordsOf(synonym)))
			}
		}
	}
	return synonyms
}

// termsOf returns the terms of a phrase that matter.
func termsOf(phrase string) (terms []term) {
	words := strings.Fields(phrase)
	for len(words) > 0 && len(terms) < maxTerms {
		n := expressionLength(words)
		text := strings.Join(words[:n], " ")
		if len(text) > 1 && !slices.Contains(fillers, text) {
			terms = append(terms, term{stem: stemOf(" " + text), synonyms: vocabulary[stemsOf(words[:n])]})
		}
		words = words[n:]
	}
	return terms
}

// expressionLength returns how many of the first words form an expression of the vocabulary, or 1.
func expressionLength(words []string) int {
	const longest = 3
	n := min(longest, len(words))
	for n > 1 && vocabulary[stemsOf(words[:n])] == nil {
		n--
	}
	return n
}

// endings are those of English plurals, verbs and their nouns. The first that fits is removed.
var endings = strings.Fields("ations ation ating ated ates ate ions ion ing ies ied ed es e s y")

// stemOf removes the ending of a text's last word, so that "invite" also finds "invitation". It leaves enough letters to tell
// words apart.
func stemOf(text string) string {
	word := text[strings.LastIndexByte(text, ' ')+1:]
	for _, ending := range endings {
		shortest := 4
		if ending == "s" {
			shortest = 3 // bots, tags
		}
		if strings.HasSuffix(word, ending) && len(word)-len(ending) >= shortest {
			return strings.TrimSuffix(text, ending)
		}
	}
	return text
}

func stemsOf(words []string) (stems string) {
	for _, word := range words {
		stems += " " + stemOf(word)
	}
	return stems
}

// wordsOf returns the letters and digits of a text in lower case, with a space before each word.
func wordsOf(text string) string {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	return " " + strings.Join(words, " ")
}
