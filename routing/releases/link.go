package releases

import (
	"context"
	"strings"
)

// FollowLink returns where a file of a release at GitLab is, if its link leads to another host. GitLab would send a page
// with a warning instead of a redirect, and curl would save that. Other URLs, and those of projects without a list, are
// returned as they are. It is called for each download, and doesn't wait.
func (l *Lists) FollowLink(location string) string {
	if !strings.Contains(location, "/-/releases/") {
		return location
	}
	project, tag, name := Locate(location)
	list := l.List(project)
	if list == nil || name == "" {
		return location
	}

	r := list.Release(tag)
	f := r.File(name)
	if f == nil || f.URL != "" { // the release may be new, or the link may have changed
		_ = l.Ask(context.Background(), Question{Project: project}, 0)
	}
	if f == nil || f.URL == "" || r.Gone {
		return location
	}
	return f.URL
}

// Locations returns the URLs to which a route may lead for a file. The first is that of [Project.URL].
func (p Project) Locations(r *Release, f *File) []string {
	if f.URL == "" {
		return []string{p.URL(r, f)}
	}
	return []string{f.URL, p.URL(r, &File{Name: f.Name})}
}
