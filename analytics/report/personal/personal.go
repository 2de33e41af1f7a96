// Package personal guesses whether the values of a variable identify a person or a machine. The guess only leads to a warning; a
// maintainer decides what happens to the values.
package personal

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// Kind is the type of personal data that a variable's values resemble. It is empty for harmless values.
type Kind string

// The kinds.
const (
	Email Kind = "email"
	Host  Kind = "host"
	ID    Kind = "id"
)

// Plural returns the kind as it is written in a sentence.
func (k Kind) Plural() string {
	return map[Kind]string{Email: "e-mail addresses", Host: "host names", ID: "IDs"}[k]
}

var (
	// email requires a top-level domain of letters, so that rocket@1.2.0 doesn't match.
	email = regexp.MustCompile(`[\pL\d_.+-]@\pL[\pL\d-]*(\.[\pL\d-]+)*\.\pL{2,}|@\d+\.(com|net)\b`)

	// host matches a host name with a domain, on its own or in a URL. It accepts only two-letter and common top-level domains,
	// because most others are ordinary words that occur in event names, such as dag.run.
	host = regexp.MustCompile(`(?i)^([a-z+]+://)?([a-z0-9_-]+\.)+` +
		`(?P<top>[a-z]{2}|com|net|org|edu|gov|info|dev|cloud|xyz|local|localdomain|lan|home|corp|internal|example|test)\.?([:/].*)?$`)

	// defaultHost matches the names that systems and clouds give to a machine.
	defaultHost = regexp.MustCompile(`(?i)^(ip-\d+-\d+-\d+-\d+|(desktop|laptop|win)-[a-z0-9]{7,11}|\w+-(macbook|mbp|imac)[\w-]*)$`)
	hostName    = regexp.MustCompile(`(host|hostname|fqdn|(machine|computer|node|device|server)name)$`)

	// id matches UUIDs and long hexadecimal numbers, with or without a prefix, and MAC addresses.
	id     = regexp.MustCompile(`(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|^([a-z0-9]+[_:-])?[0-9a-f]{16,}$|^([0-9a-f]{2}[:-]){5}[0-9a-f]{2}$`)
	token  = regexp.MustCompile(`^[\w+/=-]{20,}$`)
	digits = regexp.MustCompile(`\d+`)
	idName = regexp.MustCompile(`(?i:(^|[^a-z])(id|uid|uuid|guid))$|[a-z]I[Dd]$`)

	// buildName matches the names of hashes that all installations of a build share.
	buildName = regexp.MustCompile(`commit|sha$|revision|build|digest|version|^rev$|^git`)
)

// notCountries are two-letter suffixes that more often end a file name or an event name than a host name.
var notCountries = []string{"cs", "db", "go", "gz", "js", "md", "ok", "py", "rb", "rs", "sh", "so", "tf", "ts", "up", "xz"}

// fewestIDs is how many distinct values a variable with a name like user_id needs for them to count as IDs, whatever they look like.
const fewestIDs = 20

// KindOf returns the kind of personal data that a sample of a variable's distinct values resembles. One e-mail address is enough.
// Host names and IDs must be the majority, because other values can look like them by chance.
func KindOf(name string, values []string) Kind {
	most := func(matches func(string) bool) bool {
		others := slices.DeleteFunc(slices.Clone(values), matches)
		return 2*len(others) < len(values)
	}
	letters := text.Letters(name)

	switch {
	case slices.ContainsFunc(values, email.MatchString):
		return Email
	case name == "page": // a URL by definition
		return ""
	case most(isHost), hostName.MatchString(letters) && most(mayBeHost):
		return Host
	case buildName.MatchString(letters):
		return ""
	case most(isID), idName.MatchString(name) && len(values) >= fewestIDs:
		return ID
	}
	return ""
}

func isHost(value string) bool {
	match := host.FindStringSubmatch(value)
	if match == nil {
		return defaultHost.MatchString(value)
	}

	top := strings.ToLower(match[host.SubexpIndex("top")])
	isVersion := strings.Trim(value[:strings.IndexByte(value, '.')], "v0123456789") == "" // as in 1.2.dev
	return !slices.Contains(notCountries, top) && !isVersion
}

// mayBeHost reports whether a value could name a particular machine. It rules out localhost, and the numbers and booleans that a
// variable such as "is_host" would hold.
func mayBeHost(value string) bool {
	return strings.Trim(value, "0123456789") != "" && !slices.Contains([]string{"true", "false", "localhost"}, strings.ToLower(value))
}

// isID reports whether a value looks like a random ID. Long names such as x86_64-unknown-linux-musl are ruled out by having more
// than two separators, or fewer than two runs of digits.
func isID(value string) bool {
	if id.MatchString(value) {
		return strings.Trim(value, "0123456789") != "" // not a time in nanoseconds
	}

	separators := strings.Count(value, "-") + strings.Count(value, "_")
	return token.MatchString(value) && separators <= 2 && len(digits.FindAllString(value, 2)) == 2
}
