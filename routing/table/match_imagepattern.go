package table

import (
	"errors"
	"regexp"
	"strings"
)

// imagePattern is a collection's pattern for repository names. "*" matches one or more characters within a path component, and "**"
// also matches across components. "{a, b}" matches either alternative; spaces around the alternatives are ignored. "\" escapes the
// next character.
type imagePattern struct {
	re       *regexp.Regexp
	prefix   string // the literal prefix
	literals int    // total length of the literals in bytes, counting the shortest of each set of alternatives
	wild     int    // stars
}

const (
	maxPatternLength  = 512
	maxStarsAndBraces = 32
	maxImageName      = 255
)

func parseImagePattern(s string) (*imagePattern, error) {
	if s == "" {
		return nil, errors.New("the pattern is empty")
	}
	if len(s) > maxPatternLength {
		return nil, errors.New("the pattern is too long")
	}

	p := new(imagePattern)
	var lit strings.Builder
	expr := []string{"(?s)^"}
	flush := func() {
		if len(expr) == 1 {
			p.prefix = lit.String()
		}
		expr = append(expr, regexp.QuoteMeta(lit.String()))
		p.literals += lit.Len()
		lit.Reset()
	}

	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
			if i == len(s) {
				return nil, errors.New(`a "\" must be followed by the character to escape`)
			}
			lit.WriteByte(s[i])

		case '*':
			flush()
			wildcard := "[^/]+"
			for i+1 < len(s) && s[i+1] == '*' {
				wildcard = ".+"
				i++
			}
			expr = append(expr, wildcard)
			p.wild++

		case '{':
			flush()
			end := strings.IndexByte(s[i:], '}')
			if end < 0 {
				return nil, errors.New("\"{\" without a \"}\"")
			}
			group, shortest, err := parseAlternatives(s[i+1 : i+end])
			if err != nil {
				return nil, err
			}
			expr = append(expr, group)
			p.literals += shortest
			i += end

		case '}':
			return nil, errors.New("\"}\" without a \"{\" before it")

		default:
			lit.WriteByte(s[i])
		}
	}
	flush()

	if len(expr) > 2+2*maxStarsAndBraces { // the anchor and a literal, plus two parts for each star or pair of braces
		return nil, errors.New("the pattern has too many stars and braces")
	}
	re, err := regexp.Compile(strings.Join(expr, "") + "$")
	if err != nil {
		return nil, errors.New("the pattern is not valid UTF-8")
	}
	p.re = re
	return p, nil
}

// parseAlternatives returns a regular expression for the text between braces, and the length of its shortest alternative.
func parseAlternatives(text string) (group string, shortest int, err error) {
	var quoted []string
	shortest = maxPatternLength
	for alternative := range strings.SplitSeq(text, ",") {
		alternative = strings.TrimSpace(alternative)
		if strings.ContainsAny(alternative, "{*") {
			return "", 0, errors.New(`braces must contain plain text, without "*" or "{"`)
		}
		quoted = append(quoted, regexp.QuoteMeta(alternative))
		shortest = min(shortest, len(alternative))
	}
	return "(?:" + strings.Join(quoted, "|") + ")", shortest, nil
}

// match reports whether the pattern matches a whole repository name.
func (p *imagePattern) match(name string) bool {
	return len(name) <= maxImageName && p.re.MatchString(name)
}

// specificity returns a number by which patterns are sorted: by the longest literal prefix, then
// the most literal characters, then the fewest stars.
func (p *imagePattern) specificity() uint64 {
	return rankOf(len(p.prefix), p.literals, p.wild)
}

// PatternTakes reports whether a collection's pattern is valid and matches the name of an image.
func PatternTakes(pattern, image string) bool {
	p, err := parseImagePattern(pattern)
	return err == nil && p.match(image)
}
