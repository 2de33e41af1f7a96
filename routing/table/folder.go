package table

import (
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/routing/event/variables"
)

// OtherSlash is for a path that no route matches. It returns the path of the same folder with its last slash added or removed,
// as web servers take both, or "" if no route has that either. It overwrites m.
func (h *Host) OtherSlash(escapedPath, rawQuery string, m *Match) string {
	folder, hadSlash := strings.CutSuffix(escapedPath, "/")
	other := folder
	if !hadSlash {
		other += "/"
	}
	if folder == "" || !h.Match(other, rawQuery, m) {
		return ""
	}

	// A route may call a folder rocket.js, but /{name}/ isn't meant for /favicon.ico.
	isFile := (hadSlash || len(m.Vars) > 0) && variables.HasExtension(folder)
	if isFile || m.redirectsTo(h.name, escapedPath) {
		return ""
	}
	return other
}

// redirectsTo reports whether a match leads to a path on a host, as a route does that only adds the slash.
func (m *Match) redirectsTo(host, escapedPath string) bool {
	location, _, err := m.Location(0)
	if err != nil {
		return false
	}

	u, err := url.Parse(location)
	return err == nil && strings.EqualFold(u.Hostname(), host) && u.EscapedPath() == escapedPath
}
