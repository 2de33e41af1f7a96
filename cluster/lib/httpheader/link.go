package httpheader

import (
	"regexp"
	"strings"
)

// relParam captures the relations in the parameters of a link.
var relParam = regexp.MustCompile(`(?:^|[;\s])rel\s*=\s*("[^"]*"|[^;]*)`)

// NextLink returns the target of the link to a list's next page, or "". Some servers also link to the previous page, and some name no
// relation. ok is false if the Link headers are malformed, so that there may be a next page.
func NextLink(lines []string) (target string, ok bool) {
	for _, line := range lines {
		for strings.Trim(line, " \t,") != "" {
			target, params, rest, ok := CutLink(line)
			if !ok {
				return "", false
			}
			line = rest

			rel := relParam.FindStringSubmatch(strings.ToLower(params))
			if rel == nil || strings.Contains(rel[1], "next") {
				return target, target != ""
			}
		}
	}
	return "", true
}

// CutLink removes the first link from the value of a Link header (RFC 8288): <target>, and its parameters up to an unquoted comma.
func CutLink(s string) (target, params, rest string, ok bool) {
	s = strings.TrimLeft(s, " \t,")
	if !strings.HasPrefix(s, "<") {
		return "", "", "", false
	}
	target, s, ok = strings.Cut(s[1:], ">")
	if !ok {
		return "", "", "", false
	}

	quoted := false
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '"':
			quoted = !quoted
		case s[i] == '\\' && quoted:
			i++
		case s[i] == ',' && !quoted:
			return target, strings.TrimRight(s[:i], " \t"), s[i+1:], true
		}
	}
	return target, strings.TrimRight(s, " \t"), "", true
}
