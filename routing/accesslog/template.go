package accesslog

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// template is a parsed log_format of nginx: a literal prefix, then variables that are each followed by literal text.
type template struct {
	prefix string
	parts  []part

	hasTime         bool
	hasCaptures     bool // headers are in braces, as HAProxy writes them
	isGoogleStorage bool
}

type part struct {
	alias  alias  // its rank is zero for a variable that is dropped
	spaces int    // the number of spaces inside each value
	after  string // empty at the end of the line
}

var (
	// directive matches the beginning of the whole directive, as people copy it from nginx.conf.
	directive = regexp.MustCompile(`^\s*log_format\s+\S+\s+(?:escape=\w+\s+)?`)
	// quoted matches one of the strings that a directive joins.
	quoted = regexp.MustCompile(`'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"`)

	variable = regexp.MustCompile(`\$(?:\{\w+\}|\w+)`)

	// joined replaces variables that people write without text between them.
	joined = strings.NewReplacer(
		"$scheme://$host$request_uri", "$url", "$scheme://$http_host$request_uri", "$url", "$uri$is_args$args", "$request_uri")

	configEscapes = strings.NewReplacer(`\t`, "\t", `\"`, `"`, `\'`, `'`, `\\`, `\`)
)

// spacesIn gives the number of spaces in the values of the variables that always contain some.
var spacesIn = map[string]int{"time_local": 1, "request": 2}

// parseTemplate parses a log_format, or only its text.
func parseTemplate(text string) (*template, error) {
	text = joined.Replace(configEscapes.Replace(unquoteDirective(text)))
	places := variable.FindAllStringIndex(text, -1)
	if len(places) == 0 {
		return nil, errors.New(`the log format has no variables of nginx; write it in single quotes, as in '$remote_addr [$time_local] "$request" $status'`)
	}

	t := &template{prefix: strings.TrimLeft(text[:places[0][0]], " \t")}
	var has values
	for i, at := range places {
		name := strings.Trim(text[at[0]:at[1]], "${}")
		p := part{alias: aliases[strings.ToLower(name)], spaces: spacesIn[name]}

		if i == len(places)-1 {
			p.after = strings.TrimRight(text[at[1]:], " \t\n")
		} else if p.after = text[at[1]:places[i+1][0]]; p.after == "" {
			return nil, fmt.Errorf("the log format has no text after $%s, so it is unclear where that ends; replace it and the next variable by one", name)
		}

		t.parts = append(t.parts, p)
		if p.alias.rank > 0 {
			has.offer(p.alias, name)
		}
	}

	t.hasTime = has.has(timeOfDay)
	t.hasCaptures = strings.Contains(text, " {$")
	t.isGoogleStorage = has.has(googleBucket)

	switch {
	case !has.has(request) && !has.has(path):
		return nil, errors.New("the log format needs $request or $request_uri")
	case !has.has(status):
		return nil, errors.New("the log format needs $status")
	}
	return t, nil
}

// unquoteDirective returns the text of a whole directive, or of its strings in single quotes. Other text stays as it is.
func unquoteDirective(text string) string {
	text = strings.TrimSpace(text)
	if !directive.MatchString(text) && !strings.HasPrefix(text, "'") {
		return text
	}

	var b strings.Builder
	for _, s := range quoted.FindAllString(text, -1) {
		b.WriteString(s[1 : len(s)-1])
	}
	return b.String()
}

var errMismatch = errors.New("the line doesn't match the log format")

// split splits a line into the template's variables. If the template ends with literal text, the line may continue after it.
func (t *template) split(line string, v *values) error {
	if t.isGoogleStorage {
		line = escapeCSV(line)
	}

	rest, ok := strings.CutPrefix(line, t.prefix)
	if !ok {
		return errMismatch
	}

	for _, p := range t.parts {
		end := p.end(rest)
		if end < 0 {
			return errMismatch
		}
		if p.alias.rank > 0 {
			v.offer(p.alias, unescape(rest[:end]))
		}
		rest = rest[end+len(p.after):]
	}

	namesColumns := aliases[normalName(v.text[status])].field == status
	if namesColumns {
		return ErrNoRequest
	}
	return nil
}

// escapeCSV returns a row of CSV with backslashes as escapes, instead of doubled quotes.
func escapeCSV(row string) string {
	escaped := make([]byte, 0, len(row))
	inQuotes := false
	for i := 0; i < len(row); i++ {
		switch {
		case inQuotes && strings.HasPrefix(row[i:], `""`):
			escaped = append(escaped, '\\')
			i++
		case row[i] == '\\':
			escaped = append(escaped, '\\')
		case row[i] == '"':
			inQuotes = !inQuotes
		}
		escaped = append(escaped, row[i])
	}
	return string(escaped)
}

// captureEscapes undoes the escapes of printable characters in a header that HAProxy has captured.
var captureEscapes = strings.NewReplacer("#22", `"`, "#23", "#", "#7B", "{", "#7C", "|", "#7D", "}")

// decode undoes what servers other than nginx do to a request when they log it.
func (t *template) decode(v *values, r *Request) {
	if t.hasCaptures {
		v.text[userAgent] = captureEscapes.Replace(v.text[userAgent])
		v.text[referer] = captureEscapes.Replace(v.text[referer])
	}
	if t.isGoogleStorage {
		decodeGoogleStorage(v, r)
	}
}

// end returns the length of the value with which text begins, or -1.
func (p *part) end(text string) int {
	if p.after == "" {
		return len(text)
	}

	skip := 0
	if p.after == " " {
		skip = p.spaces
	}
	for from := 0; ; from++ {
		i := indexUnescaped(text[from:], p.after)
		if i < 0 {
			return -1
		}
		from += i

		isInList := p.after == " " && strings.HasSuffix(text[:from], ",") // of addresses, or of upstream servers
		switch {
		case skip > 0:
			skip--
		case !isInList:
			return from
		}
	}
}
