package serverconfig

import (
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/table/template"
)

// match is one expression of a route, with the names of its groups.
type match struct {
	expr   string // matches the path, and also the query if query is set
	groups []string
	query  bool

	slashes []string // names of groups whose values may contain a slash
}

// route returns the responses of a template, regular expression, event rule or catch-all. The parameter "whole" is the result of
// [withdrawalOfRoute].
func (w *writer) route(r *table.Rule, whole *catalog.Withdrawal) ([]response, error) {
	if r.Route.Kind == catalog.CheckRoute && r.Route.OutgoingURL == nil {
		return nil, errors.New("not included, because the newest version changes; serve a file there that has it")
	}
	if r.Route.Version != "" {
		return nil, errors.New("not included, because its version changes; add a redirect to the current one")
	}
	matches, err := w.matches(r)
	if err != nil {
		return nil, fmt.Errorf("not included, because it %w", err)
	}
	code := found
	switch {
	case r.Route.OutgoingURL == nil && r.Kind == table.EventRule:
		code = gone
		w.differ(r.String(), "events are not recorded; the response is 410 Gone")
	case r.Route.OutgoingURL == nil:
		code = "200"
	case r.Route.RedirectStatus != 0:
		code = strconv.Itoa(r.Route.RedirectStatus)
	}
	var list []response
	for _, m := range matches {
		if r.Route.OutgoingURL == nil {
			list = append(list, response{about: r.String(), expr: m.expr + end(m), code: code})
			continue
		}
		url, fragment, query, err := m.outgoing(r)
		if err != nil {
			return nil, fmt.Errorf("not included, because its outgoing URL %w", err)
		}
		if r.Route.Kind != catalog.CheckRoute {
			list = append(list, w.withdrawn(r, m, whole)...)
		}
		// The rest of the query is passed on.
		rest := "$" + strconv.Itoa(len(m.groups)+1)
		add := func(expr, url string) {
			list = append(list, response{about: r.String(), expr: m.expr + expr, code: code, text: url + fragment})
		}
		switch {
		case m.query:
			add("$", url)
		case query:
			add("[?]?$", url)
			add("[?](.+)$", url+"&"+rest)
		default:
			add("([?].*)?$", url+rest)
		}
		if len(m.groups) >= 9 {
			return nil, errGroups
		}
	}
	return list, nil
}

func end(m match) string {
	if m.query {
		return "$"
	}
	return "(?:[?]|$)"
}

func (w *writer) matches(r *table.Rule) ([]match, error) {
	path := r.Route.IncomingPath
	switch r.Kind {
	case table.RegexpRule:
		m, err := pathExpr(path)
		for _, name := range m.slashes {
			if r.Route.OutgoingURL != nil && strings.Contains(*r.Route.OutgoingURL, "{"+name+"}") {
				w.differ(r.String(), "slashes in {"+name+"} are not encoded in the outgoing URL")
			}
		}
		return []match{m}, err
	case table.CatchAllRule:
		path = strings.TrimSuffix(path, "*")
	}
	t, err := template.ParseIncoming(path)
	if err != nil {
		return nil, err
	}
	// Only nginx supports backreferences, which a repeated variable needs.
	list, exact, err := t.Regexps(w.opts.Format == "nginx")
	if err != nil {
		return nil, err
	}
	if !exact {
		w.differ(r.String(), "a simpler rule finds the variables in file names; check some redirects")
	}
	var matches []match
	for _, x := range list {
		m := match{expr: x.Expr, query: strings.Contains(path, "?") || strings.Contains(path, "{?")}
		for _, v := range x.Groups {
			if slices.Contains(m.groups, t.Name(v)) {
				w.differ(r.String(), "Caddy can't check that "+t.Name(v)+" is the same everywhere, so it redirects more URLs")
			}
			m.groups = append(m.groups, t.Name(v))
		}
		if r.Kind == table.CatchAllRule {
			m.expr += "([^?]*)"
			m.groups = append(m.groups, "*")
		}
		matches = append(matches, m)
	}
	if matches[0].query && r.Route.OutgoingURL != nil {
		w.differ(r.String(), "other query parameters are not passed on")
	}
	return matches, nil
}

// outgoing returns the route's outgoing URL with references such as $1 in place of its variables. The fragment is returned separately.
func (m *match) outgoing(r *table.Rule) (url, fragment string, query bool, err error) {
	names := slices.Clone(m.groups)
	slices.Sort(names)
	names = slices.Compact(names)
	outgoing := *r.Route.OutgoingURL
	if r.Kind == table.CatchAllRule {
		names = nil
	}
	o, err := template.ParseOutgoing(outgoing, names)
	if err != nil {
		return "", "", false, err
	}
	// A variable may have several groups, because it occurs several times. If the URL repeats it as well, each occurrence gets its
	// own group.
	used := map[int]int{}
	url, fragment, query, err = o.Replacement(func(v int) string {
		group, seen := 0, 0
		for i, name := range m.groups {
			if name == names[v] && seen <= used[v] {
				group = i + 1
				seen++
			}
		}
		used[v]++
		return "$" + strconv.Itoa(group)
	})
	if r.Kind == table.CatchAllRule {
		base, own, _ := strings.Cut(url, "?")
		url = strings.TrimSuffix(strings.TrimSuffix(base, "*"), "/") + "/$" + strconv.Itoa(len(m.groups))
		if query {
			url += "?" + own
		}
	}
	return url, fragment, query, err
}

var (
	errEnd     = errors.New(`has a "$" that is not at its end`)
	errEncoded = errors.New("contains characters that clients encode")
)

// pathExpr changes a regular expression for a path so that it matches the path of a URL with a
// query. Its groups lose their names, because nginx would define variables with them.
func pathExpr(src string) (match, error) {
	tree, err := syntax.Parse(src, syntax.Perl)
	if err != nil {
		return match{}, err
	}
	m := match{groups: tree.CapNames()[1:]}
	start, finish := "^[^?]*?", "[^?]*"
	parts := []*syntax.Regexp{tree}
	if tree.Op == syntax.OpConcat {
		parts = tree.Sub
	}
	if parts[0].Op == syntax.OpBeginText {
		start, parts = "^", parts[1:]
	}
	if n := len(parts); n > 0 && parts[n-1].Op == syntax.OpEndText {
		finish, parts = "", parts[:n-1]
	}
	m.expr = start
	for _, p := range parts {
		if err := m.withoutQuery(p); err != nil {
			return match{}, err
		}
		text := printExpr(p)
		if p.Op == syntax.OpAlternate {
			text = "(?:" + text + ")"
		}
		m.expr += text
	}
	m.expr += finish
	return m, nil
}

// printExpr returns the text of an expression, and modifies re in the process. [syntax.Regexp.String] takes milliseconds for a
// class such as [^/?], because it checks the case of every Unicode character. So such classes are printed separately.
func printExpr(re *syntax.Regexp) string {
	var replacements []string
	var replace func(*syntax.Regexp)
	replace = func(re *syntax.Regexp) {
		for _, sub := range re.Sub {
			replace(sub)
		}
		n := len(re.Rune)
		if re.Op != syntax.OpCharClass || n < 4 {
			return
		}
		isNegated := re.Rune[0] == 0 && re.Rune[n-1] == unicode.MaxRune
		mayExcludeLetters := re.Rune[n-2] > 'A'
		if !isNegated || mayExcludeLetters {
			return
		}
		excluded := &syntax.Regexp{Op: syntax.OpCharClass} // no letters, so that (?i) doesn't matter
		for i := 1; i < n-1; i += 2 {
			excluded.Rune = append(excluded.Rune, re.Rune[i]+1, re.Rune[i+1]-1)
		}
		const privateUse = 0xe000 // safe as a placeholder, because withoutQuery rejects non-ASCII literals
		*re = syntax.Regexp{Op: syntax.OpLiteral, Rune: []rune{privateUse + rune(len(replacements))}}
		replacements = append(replacements, re.String(), "[^"+excluded.String()[1:])
	}
	replace(re)
	return strings.NewReplacer(replacements...).Replace(re.String())
}

// withoutQuery keeps an expression from matching "?".
func (m *match) withoutQuery(re *syntax.Regexp) error {
	switch re.Op {
	case syntax.OpEndText:
		return errEnd
	case syntax.OpCapture:
		if table.HasSlash(re.Sub[0]) {
			m.slashes = append(m.slashes, re.Name)
		}
		re.Name = ""
	case syntax.OpLiteral:
		if slices.ContainsFunc(re.Rune, func(r rune) bool { return r > unicode.MaxASCII || strings.ContainsRune(" ?#%\"<>\\^`{|}", r) }) {
			return errEncoded
		}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		re.Op, re.Rune = syntax.OpCharClass, []rune{0, unicode.MaxRune}
		return m.withoutQuery(re)
	case syntax.OpCharClass:
		var ranges []rune
		for i := 0; i < len(re.Rune); i += 2 {
			low, high := re.Rune[i], re.Rune[i+1]
			if low > '?' || high < '?' {
				ranges = append(ranges, low, high)
				continue
			}
			if low < '?' {
				ranges = append(ranges, low, '?'-1)
			}
			if high > '?' {
				ranges = append(ranges, '?'+1, high)
			}
		}
		re.Rune = ranges
	}
	for _, sub := range re.Sub {
		if err := m.withoutQuery(sub); err != nil {
			return err
		}
	}
	return nil
}

// fileHost serves the files of PyPI at URLs that can be derived from their names.
const fileHost = "https://files.pythonhosted.org/packages/"

// project adds a Python project. If the project has an origin index, its page redirects there, so that the page's relative links
// lead installers to the origin's files.
func (w *writer) project(s *site, r *table.Rule) {
	index := r.Package.Index
	project := "^/simple/" + strings.ReplaceAll(index.Project, "-", "[-_.]+")
	about := r.String()
	if index.RepositoryURL != "" {
		for _, withdrawal := range withdrawals(r) {
			release, local, _ := strings.Cut(withdrawal.Version, "+")
			version := versionExpr(versioning.ReleaseKey(catalog.Python, release)) + "(?:[.]0)*" // 1.4 is also 1.4.0
			if local != "" || versioning.Numbers(release) != catalog.BareVersion(release) {
				version = versionExpr(withdrawal.Version)
			}
			s.add(response{about: about, expr: project + "/[^/?]+-" + version + "(?:[-+]|%2B|[.](?:tar|zip))", code: gone, text: goneText(r.Package, withdrawal)})
			w.differ(about, "installers find withdrawn versions on the origin's page; yank them there")
		}
		s.add(response{about: about, expr: "(?i)" + project + "/?(?:[?]|$)", code: found, text: strings.ReplaceAll(index.RepositoryURL+index.Project+"/", "$", "%24")})
		w.differ(about, "installers get the files from the origin, so the log has no downloads")
		if strings.HasPrefix(index.RepositoryURL, "https://pypi.org/") {
			dir := "/" + index.Project[:1] + "/" + index.Project + "/"
			s.add(
				response{about: about, expr: project + "/([^/?]+-([^-/?]+)-[^-/?]+-[^-/?]+[.]whl)(?:[?]|$)", code: found, text: fileHost + "$2" + dir + "$1"},
				response{about: about, expr: project + "/([^/?]+[.](?:tar[.]gz|zip))(?:[?]|$)", code: found, text: fileHost + "source" + dir + "$1"},
			)
		} else {
			w.differ(about, "links to single files, as in lock files, don't work; lock again")
		}
		return
	}
	var files []catalog.PythonFile
	for _, f := range index.Files {
		if withdrawal := versioning.Withdrawal(r.Package, f.Version); withdrawal != nil {
			s.add(response{about: about, expr: project + "/" + quote(f.FileName) + "(?:[?]|$)", code: gone, text: goneText(r.Package, withdrawal)})
		} else if f.Domain == "" || f.Domain == s.name {
			files = append(files, f)
		}
	}
	page := projectPage(index.Project, files)
	if w.opts.Format == "nginx" && len(page) > maxNginxText {
		w.differ(about, "its page with links to the files is too long for nginx; only links to single files work")
	} else {
		s.add(response{about: about, expr: "(?i)" + project + "/?(?:[?]|$)", code: "200", text: page})
	}
	for _, f := range files {
		s.add(response{about: about, expr: project + "/" + quote(f.FileName) + "(?:[?]|$)", code: found, text: strings.ReplaceAll(f.URL, "$", "%24")})
	}
}
