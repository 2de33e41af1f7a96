package table

import (
	"cmp"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// The placeholders of other servers are valid text in a URL, and some real paths have them. So they only get warnings.
var (
	namedByColon = regexp.MustCompile(`/:([A-Za-z_]\w*)`) // _redirects and many routers
	groupOfNginx = regexp.MustCompile(`\$([0-9]|[A-Za-z_]\w*)`)
	expression   = regexp.MustCompile(`\{[^}]*\}`)
)

// variablesOfNginx are the nginx variables that commonly appear in redirects.
var variablesOfNginx = []string{"request_uri", "uri", "args", "is_args", "query_string"}

// misspellings returns warnings about a route that is written in another server's syntax. Each warning is the end of a sentence.
func misspellings(r *catalog.Route) (texts []string) {
	add := func(text string) {
		if text != "" && !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}

	kind := r.Kind.For(r.IncomingPath)
	if kind != catalog.RegexpRoute {
		add(colonIn(r.IncomingPath, "path"))
	}
	if kind != catalog.RegexpRoute && kind != catalog.CatchAllRoute {
		add(starInPath(r.IncomingPath))
	}

	for _, url := range r.Targets() {
		_, rest, _ := strings.Cut(url, "://")
		path, _, _ := strings.Cut(rest[strings.IndexAny(rest+"/", "/?"):], "?")

		add(dollarIn(url, r))
		if kind == catalog.CatchAllRoute {
			add(cmp.Or(colonIn(path, "outgoing URL"), appendsToFile(r, path)))
			continue
		}
		add(colonIn(path, "outgoing URL"))
		add(starInURL(path))
		add(escapedSlashes(r, path))
	}
	return texts
}

func hasStar(template string) bool {
	return strings.Contains(expression.ReplaceAllString(template, ""), "*")
}

func starInPath(path string) string {
	if !hasStar(path) {
		return ""
	}

	ours := "{name}"
	if strings.HasSuffix(path, "*") {
		ours = "{+rest}"
	}
	return fmt.Sprintf(`only matches a literal "*"; write %s in the path and in the outgoing URL`, ours)
}

func starInURL(path string) string {
	if !hasStar(path) {
		return ""
	}
	return `has a literal "*" in its outgoing URL; write a variable of the path there, such as {+rest}`
}

func colonIn(path, where string) string {
	found := namedByColon.FindStringSubmatch(path)
	switch {
	case found == nil:
		return ""
	case found[1] == "splat":
		return fmt.Sprintf(`has the plain text ":splat" in its %s; write * after a path that ends with /*, or else {+rest}`, where)
	}
	return fmt.Sprintf(`has the plain text ":%s" in its %s; write {%[1]s}`, found[1], where)
}

func dollarIn(url string, r *catalog.Route) string {
	for _, found := range groupOfNginx.FindAllStringSubmatch(url, -1) {
		name := found[1]
		switch {
		case name[0] <= '9':
			return fmt.Sprintf(`has the plain text "$%s" in its outgoing URL; name the group, as in (?<rest>.*), and write {+rest}`, name)
		case slices.Contains(variablesOfNginx, name):
			return fmt.Sprintf(`has the plain text "$%s" in its outgoing URL; write /* in both to keep the path; the query is always passed on`, name)
		case strings.Contains(r.IncomingPath, "<"+name+">"), strings.Contains(r.IncomingPath, name+"}"):
			return fmt.Sprintf(`has the plain text "$%s" in its outgoing URL; write {+%[1]s}`, name)
		}
	}
	return ""
}

// appendsToFile returns a warning if a catch-all seems intended to send all requests to one file, or else "".
func appendsToFile(r *catalog.Route, path string) string {
	if path == "" || strings.HasSuffix(path, "/") || strings.HasSuffix(path, "*") || !variables.HasExtension(path) {
		return ""
	}

	folder := regexp.QuoteMeta(strings.TrimSuffix(r.IncomingPath, "*"))
	return fmt.Sprintf("appends the rest of the path to %s; to send all requests to that file, use the path ^%s with kind: regexp", path, folder)
}

// escapedSlashes returns a warning if a variable can contain slashes, and the outgoing URL's path would encode them as %2F.
// Otherwise, it returns "".
func escapedSlashes(r *catalog.Route, path string) string {
	for _, written := range expression.FindAllString(path, -1) {
		name := strings.Trim(written, "{}")
		if takesSlashes(r, name) {
			return fmt.Sprintf("writes the slashes in {%s} as %%2F; write {+%[1]s} in the outgoing URL to keep them", name)
		}
	}
	return ""
}

// takesSlashes reports whether a variable of a route's path can match a slash.
func takesSlashes(r *catalog.Route, name string) bool {
	if r.Kind != catalog.RegexpRoute {
		return strings.Contains(r.IncomingPath, "{+"+name+"}")
	}

	tree, err := syntax.Parse(r.IncomingPath, syntax.Perl)
	if err != nil {
		return false
	}

	var inGroup func(*syntax.Regexp) bool
	inGroup = func(re *syntax.Regexp) bool {
		isGroupWithSlash := re.Op == syntax.OpCapture && re.Name == name && HasSlash(re)
		return isGroupWithSlash || slices.ContainsFunc(re.Sub, inGroup)
	}
	return inGroup(tree)
}

// HasSlash reports whether a slash is among the characters of an expression.
func HasSlash(re *syntax.Regexp) bool {
	if re.Op == syntax.OpLiteral {
		return slices.Contains(re.Rune, '/')
	}
	return fits(re, "/") || slices.ContainsFunc(re.Sub, HasSlash)
}
