package table

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/table/template"
)

// ErrNoOrigin is returned by [Match.Location] if the rule has no such origin.
var ErrNoOrigin = errors.New("the rule has no such origin")

// Match is the rule that matches a request, with the values of its variables. Callers should reuse
// it, because it is large. Each use overwrites the slices, but the strings may be kept. It is not
// safe for concurrent use.
type Match struct {
	Rule  *Rule
	Vars  []Var // decoded, in order of first appearance
	Extra []Var // query parameters that aren't in the template, decoded, in their order

	// VariesByPlatform is true if [Match.ChoosePlatform] was called for a route with URLs for platforms.
	VariesByPlatform bool

	mirrors []uint8 // the mirrors that apply to the client, as indexes into the rule's mirrors
	rawPath string
	subject template.Subject
	search  search
	buf     []byte
}

// Match finds the rule for a request among templates, event rules, regular expressions and catch-alls, in the order of
// [Rule.compare]. If that rule's package has first_match set, the package's first matching rule is selected instead. Match fills m,
// which the caller owns and may reuse, and reports whether there is a match.
//
// Images and Python projects have separate lookups: a caller that serves Python calls
// [Host.ServesIndex] before it uses a match.
//
// The request's method doesn't affect the selection. So a request with an unsupported method gets
// an error instead of the response of a less specific catch-all.
func (h *Host) Match(escapedPath, rawQuery string, m *Match) bool {
	return h.match(escapedPath, rawQuery, false, m)
}

// MatchEvent is for a request that [Host.Match] finds no rule for. It tries the routes that collect events once more, and lets their
// variables be empty, because a program sends /start/1.2//x if it doesn't know a value. A host's root is never such an event.
func (h *Host) MatchEvent(escapedPath, rawQuery string, m *Match) bool {
	return strings.Trim(escapedPath, "/") != "" && h.match(escapedPath, rawQuery, true, m)
}

func (h *Host) match(escapedPath, rawQuery string, allowsEmpty bool, m *Match) bool {
	m.Rule, m.Vars, m.Extra, m.mirrors = nil, m.Vars[:0], m.Extra[:0], m.mirrors[:0]
	m.rawPath = cmp.Or(escapedPath, "/")
	m.VariesByPlatform = false

	valid := m.subject.Reset(escapedPath, rawQuery)
	m.subject.AllowsEmpty = allowsEmpty
	if valid {
		m.search.reset(&m.subject)
		r := m.search.find(h.patterns)
		if r != nil {
			m.Rule = &r.Rule
			m.Vars = r.appendVars(m.Vars, m.bound())
		}
	}
	if h.has(CatchAllRule) {
		m.preferCatchAll(h.catchAll(m.subject.Path()))
	}
	if m.Rule == nil {
		return false
	}

	if m.Rule.ordered {
		m.preferEarlier(h.name, valid)
	}
	if m.Rule.shortLink {
		m.addVersion()
	}
	if m.subject.RawQuery() != "" {
		m.bound().Extra(&m.subject, func(name, value string) {
			m.Extra = append(m.Extra, Var{Name: name, Value: value})
		})
	}
	return true
}

// preferCatchAll selects the matching catch-all r, unless r is nil, or the rule that is already selected has a literal prefix at
// least as long.
func (m *Match) preferCatchAll(r *Rule) {
	if r == nil {
		return
	}
	if m.Rule == nil || r.prefix() > m.Rule.prefix() {
		m.selectCatchAll(r)
	}
}

func (m *Match) selectCatchAll(r *Rule) {
	m.Rule = r
	m.Vars = m.Vars[:0]
	m.bound().Reset(0)
}

// addVersion appends a short link's implicit version variable, with the value "latest", to the variables captured from the path.
func (m *Match) addVersion() {
	m.bound().Add(catalog.LatestVersion)
	m.Vars = append(m.Vars, Var{Name: variables.Version, Value: catalog.LatestVersion})
}

// preferEarlier implements first_match: it selects the package's first rule that matches the request on the given host. If
// validPath is false, only catch-alls can match.
func (m *Match) preferEarlier(host string, validPath bool) {
	for _, r := range m.Rule.rest.earlier {
		if !r.at(host) {
			continue
		}

		if r.Kind == CatchAllRule {
			if strings.HasPrefix(m.subject.Path(), r.key()) {
				m.selectCatchAll(r)
				return
			}
			continue
		}

		matches := validPath && r.pattern.match(&m.subject, m.search.trial())
		if matches {
			m.search.keepTrial()
			m.Rule = r
			m.Vars = r.pattern.appendVars(m.Vars[:0], m.bound())
			return
		}
	}
}

// HasPlatformURLs reports whether the clients of some platforms get another outgoing URL.
func (r *Rule) HasPlatformURLs() bool { return r.rest != nil && r.rest.byPlatform != nil }

// ChoosePlatform selects the route's outgoing URL for the clients of a platform, if it has one.
func (m *Match) ChoosePlatform(platform string) {
	if !m.Rule.HasPlatformURLs() {
		return
	}

	general := m.Rule
	m.Rule = cmp.Or(general.rest.byPlatform[platform], general)
	m.VariesByPlatform = true

	switch {
	case m.Rule.shortLink && !general.shortLink:
		m.addVersion()
	case general.shortLink && !m.Rule.shortLink:
		m.Vars = m.Vars[:len(m.Vars)-1]
	}
}

// bound returns the captures of the selected rule.
func (m *Match) bound() *template.Captures { return &m.search.captures[m.search.current] }

// SetVariable replaces the value of a variable that the match has captured. The new value also applies to [Match.Location].
func (m *Match) SetVariable(name, value string) {
	for i := range m.Vars {
		if m.Vars[i].Name == name {
			m.Vars[i].Value = value
		}
	}

	if m.Rule.shortLink && name == variables.Version {
		m.bound().Replace(m.bound().Len()-1, value)
	}
	for i, n := range m.Rule.pattern.names() {
		if n == name {
			m.bound().Replace(i, value)
		}
	}
}

// HasClientValues reports whether the client has chosen a part of the outgoing URLs.
func (m *Match) HasClientValues() bool { return m.Rule.Kind == CatchAllRule || m.hasPathVariables() }

// hasPathVariables reports whether the match has variables besides the version of a short link.
func (m *Match) hasPathVariables() bool {
	onlyVersion := len(m.Vars) == 1 && m.Rule.shortLink
	return len(m.Vars) > 0 && !onlyVersion
}

// HasMirrors reports whether the rule has outgoing URLs for certain clients.
func (m *Match) HasMirrors() bool { return m.Rule.mirrors > 0 }

// Prefer puts the mirrors that apply to a client before the general outgoing URLs. Without this call, a match uses only the
// general URLs.
func (m *Match) Prefer(client catalog.Place) {
	m.mirrors = catalog.MirrorsFor(m.mirrors[:0], m.Rule.Route.Mirrors, client)
}

// PreferListed is like [Match.Prefer], for the mirrors that have an entry in their [catalog.Mirror.For].
func (m *Match) PreferListed(clients string) {
	m.mirrors = m.mirrors[:0]
	for i := range m.Rule.mirrors {
		if slices.Contains(m.Rule.Route.Mirrors[i].For, clients) {
			m.mirrors = append(m.mirrors, i)
		}
	}
}

// Origins returns the number of outgoing URLs, including failovers. It is zero for a route that
// the gateway answers itself.
func (m *Match) Origins() int { return len(m.mirrors) + m.general() }

// Mirrors returns the number of mirrors for the client. They come first among the [Match.Origins].
func (m *Match) Mirrors() int { return len(m.mirrors) }

// general returns the number of outgoing URLs that are for all clients.
func (m *Match) general() int {
	if m.Rule.Kind == CatchAllRule {
		return len(m.Rule.rest.catchAll.outs) - int(m.Rule.mirrors)
	}
	return len(m.Rule.pattern.outs()) - int(m.Rule.mirrors)
}

// Location expands the i-th outgoing URL, starting with the preferred one, and returns its host with port. Query parameters that
// aren't in the template are added unchanged, unless the outgoing URL has one of the same name, or the route has always_proxy, in
// which case all clients share one cached file.
//
// It returns [ErrNoOrigin] if there is no such URL, and [template.ErrDotSegment] or
// [template.ErrAuthority] if a variable would change the path's folder or the host. Callers respond
// to these as if no rule matched.
func (m *Match) Location(i int) (location, host string, err error) {
	switch {
	case i < 0 || i >= m.Origins():
		return "", "", ErrNoOrigin
	case i < len(m.mirrors):
		return m.Expand(m.general() + int(m.mirrors[i]))
	}
	return m.Expand(i - len(m.mirrors))
}

// Expand expands an outgoing URL by its index in [catalog.Route.Origins], like [Match.Location].
func (m *Match) Expand(i int) (location, host string, err error) {
	query := &m.subject
	if query.RawQuery() != "" && m.Rule.Route.AlwaysProxy {
		query = new(template.Subject)
	}

	if m.Rule.Kind == CatchAllRule {
		out := &m.Rule.rest.catchAll.outs[i]
		m.buf = out.append(m.buf[:0], m.Rule.rest.catchAll, m, query)
		if template.LeavesFolder(m.buf) {
			return "", out.host, template.ErrDotSegment
		}
		return string(m.buf), out.host, nil
	}

	out := &m.Rule.pattern.outs()[i]
	m.buf, err = out.Append(m.buf[:0], query, m.bound())
	if err != nil {
		return "", out.Host(), fmt.Errorf("expand %q: %w", out, err)
	}
	return string(m.buf), out.Host(), nil
}

// File is the file that a request is for.
type File struct {
	Path   string // escaped
	Chosen bool   // the client chose its name
	Target string // the escaped path at the origin; empty if it is unknown

	// OpenEnded is true if the client wrote the end of Path freely, whether or not that names the file. The path may then state
	// a version that no variable captures.
	OpenEnded bool
}

// ByQuery reports whether the query selects the file, as with /get?name={name}.
func (m *Match) ByQuery() bool { return m.Rule.byQuery }

// File returns the file that a request is for. location is where the request is redirected to, and may be empty. Usually, the
// request's path names the file. If the query selects the file, the name is taken from location.
func (m *Match) File(escapedPath, location string) File {
	requested := File{Path: escapedPath, Chosen: m.ClientNamesFile(), OpenEnded: m.Rule.naming != namedByRoute}
	if location == "" || m.Rule.Route.OutgoingURL == nil {
		return requested
	}

	location, _, _ = strings.Cut(location, "?")
	location, _, _ = strings.Cut(location, "#")
	path := "/"
	rest := afterSlashes(location, 3) // after https://HOST/
	if rest != "" {
		path = location[len(location)-len(rest)-1:]
	}
	if !m.Rule.byQuery {
		requested.Target = path
		return requested
	}

	last := wholeLastVariable(*m.Rule.Route.OutgoingURL)
	for _, v := range m.Vars {
		if v.Name != last || !choosesFile(last) || !variables.HasExtension(v.Value) {
			continue // the value isn't a file name; it may be the ID of a file
		}
		if strings.HasSuffix(path, v.Value) || event.IsPackage(path) {
			return File{Path: path, Target: path, Chosen: true, OpenEnded: true}
		}
		return File{Path: v.Value, Target: path, Chosen: true, OpenEnded: true} // as in /get.php?file={file} and /{file}/download
	}
	return File{Path: path, Target: path}
}

// wholeLastVariable returns the name of the last variable of an outgoing URL, or "" if a literal follows it in its
// segment or parameter, as in {name}.tgz.
func wholeLastVariable(url string) string {
	end := strings.LastIndexByte(url, '}')
	if end < 0 {
		return ""
	}

	literalFollows := end+1 < len(url) && !strings.Contains("/?&", url[end+1:end+2])
	if literalFollows {
		return ""
	}
	return url[strings.LastIndexAny(url[:end], "{+/?&,")+1 : end]
}

// PathOf returns the request path that the matched catch-all would redirect to location. If there is no such path, it returns
// location unchanged.
func (m *Match) PathOf(location string) string {
	if m.Rule.Kind != CatchAllRule {
		return location
	}

	for _, out := range m.Rule.rest.catchAll.outs {
		if rest, ok := strings.CutPrefix(location, out.base); ok && out.query == "" {
			return strings.TrimSuffix(m.Rule.Route.IncomingPath, "*") + rest
		}
	}
	return location
}

// afterSlashes returns the text after the first n slashes of a path.
func afterSlashes(path string, n int) string {
	for ; n > 0; n-- {
		i := strings.IndexByte(path, '/')
		if i < 0 {
			return ""
		}
		path = path[i+1:]
	}
	return path
}
