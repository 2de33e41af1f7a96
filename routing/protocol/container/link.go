package container

import (
	"net/url"
	"strings"
)

// maxLinks limits the links of one response. Pagination needs one.
const maxLinks = 8

// rewriteLinks rewrites the Link headers (RFC 8288) of a registry's list of tags or referrers. The links become paths on our
// host, with the repository name that the client uses. Links to anything but these lists are removed, because the client couldn't
// follow them.
func rewriteLinks(lines []string, base *url.URL, repository, name string) string {
	var out []string
	for _, line := range lines {
		if len(line) > maxForwarded {
			continue
		}
		for line != "" && len(out) < maxLinks {
			target, params, rest, ok := cutLink(line)
			if !ok {
				break
			}
			line = rest

			ref, err := url.Parse(target)
			if err != nil {
				continue
			}
			resolved := base.ResolveReference(ref)
			path, found := strings.CutPrefix(resolved.EscapedPath(), "/v2/"+repository+"/")
			isList := found && (path == "tags/list" || strings.HasPrefix(path, "referrers/"))
			if !isList || !validInLink(path) || !validInLink(resolved.RawQuery) {
				continue
			}

			link := "</v2/" + name + "/" + path
			if resolved.RawQuery != "" {
				link += "?" + resolved.RawQuery
			}
			out = append(out, link+">"+params)
		}
	}
	return strings.Join(out, ", ")
}

// nextPage returns the query of the link to a list's next page, or "". Some registries also link to the previous page. ok is false
// if there may be a next page that can't be requested.
func nextPage(lines []string) (query string, ok bool) {
	for _, line := range lines {
		for strings.Trim(line, " \t,") != "" {
			target, params, rest, ok := cutLink(line)
			if !ok {
				return "", false
			}
			line = rest

			params = strings.ToLower(params)
			if strings.Contains(params, "next") || !strings.Contains(params, "rel") {
				_, query, _ = strings.Cut(target, "?")
				return query, query != ""
			}
		}
	}
	return "", true
}

// cutLink removes the first link: <target>, and its parameters up to an unquoted comma.
func cutLink(s string) (target, params, rest string, ok bool) {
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

// validInLink reports whether a part of a URL is valid between the brackets of a link.
func validInLink(part string) bool {
	return !strings.ContainsFunc(part, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == '<' || r == '>' || r == '"' })
}
