package page

import (
	"cmp"
	"html/template"
	"regexp"
	"slices"
	"strings"
)

// Errors reach pages as text: from the API, from other nodes and from the catalog. So a failed connection can only be recognized
// by its wording. Text that isn't recognized is shown unchanged.
var (
	// clauseEnd separates an error from the text around it, and from a remedy.
	clauseEnd = regexp.MustCompile(`\)?(?:\.\s+|\.$|;\s+|\n|$)| \(|\)`)

	failedDial = regexp.MustCompile(`(?i)(?:dial tcp[46]?|\blookup)[ :].*(?:no such host|server misbehaving|name resolution|` +
		`connection refused|is unreachable|no route to host|host is down|i/o timeout|timed out)$`)
	noResponse = regexp.MustCompile(`": (?:origin did not respond in time|net/http: TLS handshake timeout)$`)

	// serverAnswer matches a server's refusal, which may quote a failed connection of that server.
	serverAnswer = regexp.MustCompile(`\banswered\b|acme:error`)

	// failedAction matches the words before an error that say what was tried, or when it is tried again.
	failedAction = regexp.MustCompile(`^([^:]* (?:failed|delivered)|next attempt (?:due|at \S+)): `)

	lookedUpHost  = regexp.MustCompile(`(?i)\blookup ([\w.-]*\w)`)
	requestedHost = regexp.MustCompile(`(?:"https?://(?:[^/"]*@)?|\.mmdb from |\b[Cc]onnect to )([^/"?\s]*[^/"?\s:])`)
	dialedAddress = regexp.MustCompile(`(?i)dial tcp[46]? (\S+): `)

	lastParenthesis = regexp.MustCompile(` \((Can’t reach [^()]+)\)\.`)
)

// brief returns a message in which each failed connection reads "Can’t reach HOST". [folded] has what it leaves out.
func brief(message string) string { return briefAt("", message) }

// briefAt is [brief] for a message about a known host, whose name replaces an IP address. host may be empty.
func briefAt(host, message string) string {
	var parts []string // clauses and their ends, in turn
	start := 0
	for _, end := range clauseEnd.FindAllStringIndex(message, -1) {
		clause := message[start:end[0]]
		short := briefClause(host, clause)
		start = end[1]

		isRepeated := short != clause && slices.Contains(parts, short)
		if isRepeated {
			parts = parts[:len(parts)-1]
		} else {
			parts = append(parts, short)
		}
		parts = append(parts, message[end[0]:end[1]])
	}

	shortened := strings.ReplaceAll(strings.Join(parts, ""), "; Can’t reach ", ". Can’t reach ")
	return lastParenthesis.ReplaceAllString(shortened, ". $1.")
}

// briefClause shortens a clause that is a failed connection, and returns others unchanged.
func briefClause(host, clause string) string {
	isUnreachable := failedDial.MatchString(clause) || noResponse.MatchString(clause)
	if !isUnreachable || serverAnswer.MatchString(clause) {
		return clause
	}

	host = cmp.Or(submatch(requestedHost, clause), host)
	if strings.Contains(clause, "proxyconnect") { // the proxy is down, not the host behind it
		host = ""
	}
	host = cmp.Or(submatch(lookedUpHost, clause), host, submatch(dialedAddress, clause))
	if host == "" {
		return clause
	}

	action := submatch(failedAction, clause)
	if action != "" {
		action += ". "
	}
	return action + "Can’t reach " + host
}

// submatch returns the first group of a pattern's first match, or "".
func submatch(pattern *regexp.Regexp, text string) string {
	match := pattern.FindStringSubmatch(text)
	if match == nil {
		return ""
	}
	return match[1]
}

// folded returns a message as a closed details element if [brief] shortens it, and otherwise nothing.
func folded(message string) template.HTML {
	if brief(message) == message {
		return ""
	}
	return `<details class="failure-details"><summary>Details</summary> ` + prose(message) + `</details>`
}
