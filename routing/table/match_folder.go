package table

import (
	"strings"

	"github.com/tallygate/tallygate/routing/event/variables"
)

// OtherSlash is for a path that no route matches. It returns the path of the same folder with its last slash added or removed,
// because web servers accept both forms. It returns "" if no route matches that path either. It overwrites m.
func (h *Host) OtherSlash(escapedPath, rawQuery string, m *Match) string {
	folder, hadSlash := strings.CutSuffix(escapedPath, "/")
	other := folder
	if !hadSlash {
		other += "/"
	}
	if folder == "" || !h.Match(other, rawQuery, m) {
		return ""
	}

	// A route may literally name a folder such as /rocket.js/, but the template /{name}/ must not catch a file such as /favicon.ico.
	routeNamesFolder := !hadSlash && !m.hasPathVariables()
	isFile := !routeNamesFolder && variables.HasExtension(folder)
	if isFile || m.leadsTo(h.name) {
		return ""
	}
	return other
}

// leadsTo reports whether a match redirects to the named host. [Host.OtherSlash] uses it to avoid a loop with a route that only
// redirects to the same path with a trailing slash.
func (m *Match) leadsTo(name string) bool {
	_, host, err := m.Location(0)
	host, _, _ = strings.Cut(host, ":")
	return err == nil && strings.EqualFold(host, name)
}
