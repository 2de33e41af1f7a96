package container

import (
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/httpheader"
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
			target, params, rest, ok := httpheader.CutLink(line)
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

// nextPage returns the query of the link to a list's next page, or "". ok is false if there may be a next page that can't be
// requested.
func nextPage(lines []string) (query string, ok bool) {
	target, ok := httpheader.NextLink(lines)
	if target == "" {
		return "", ok
	}

	_, query, _ = strings.Cut(target, "?")
	return query, query != ""
}

// validInLink reports whether a part of a URL is valid between the brackets of a link.
func validInLink(part string) bool {
	return !strings.ContainsFunc(part, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == '<' || r == '>' || r == '"' })
}
