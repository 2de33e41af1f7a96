package python

import (
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/table"
)

// Logged is a request to a package index, from another server's access log.
type Logged struct {
	Rule *table.Rule // of the project; nil for the list of projects
	file string      // empty for the project's page
}

// ParseLogged parses the escaped path of a logged request below /simple. ok is false if the host lacks the project.
func ParseLogged(host *table.Host, path string) (l Logged, ok bool) {
	project, name, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(path, "/simple"), "/"), "/")
	if project == "" {
		return l, true
	}

	l.Rule, _ = find(host, project)
	name, err := url.PathUnescape(name)
	l.file = name
	return l, l.Rule != nil && err == nil && !strings.Contains(name, "/")
}

// Describe fills the request's event as the handler does, but only from the name of the file.
func (l Logged) Describe(e *event.Event) {
	name := strings.TrimSuffix(strings.TrimSuffix(l.file, ".metadata"), ".asc")
	dist := parseFileName(name, l.Rule.Package.Index.Project)
	if dist.kind == "" { // the project's page, which may be requested as index.html
		e.Type = event.IndexFetch
		return
	}

	f := &file{dist: dist}
	f.Name = name
	(&target{file: f, own: name == l.file}).describe(e)
}
