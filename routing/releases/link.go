package releases

import (
	"context"
	"strings"
	"time"
)

// FollowLink returns the real URL of a GitLab release file that is stored on another host. GitLab would send a warning page
// instead of a redirect, and curl would save the page. All other URLs are returned unchanged, as are URLs in projects that have no
// list yet. FollowLink is called for each download, and doesn't block.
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

// FirstUpload returns [Release.FirstUpload] for the URL of a released file, or zero if the release is unknown. It doesn't wait, but
// starts a refresh of the list of releases, for later requests.
func (l *Lists) FirstUpload(location string) time.Time {
	project, tag, _ := Locate(location)
	list := l.List(project)
	if list == nil {
		return time.Time{}
	}
	_ = l.Ask(context.Background(), Question{Project: project}, 0)

	r := list.Release(tag)
	if r == nil || r.Gone {
		return time.Time{}
	}
	return r.FirstUpload
}

// Locations returns the URLs to which a route may lead for a file. The first is the URL that [Project.URL] returns.
func (p Project) Locations(r *Release, f *File) []string {
	if f.URL == "" {
		return []string{p.URL(r, f)}
	}
	return []string{f.URL, p.URL(r, &File{Name: f.Name})}
}
