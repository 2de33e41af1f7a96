package releases

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// linkWait is how long a download waits for the releases of a project at GitLab, if they don't list its file yet.
const linkWait = 3 * time.Second

// latestTag stands for the tag in GitLab's link to the latest release.
const latestTag = "permalink/latest"

// FollowLink returns the real URL of a GitLab release file that is stored on another host. GitLab would send a warning page
// instead of a redirect, and curl would save the page. All other URLs are returned unchanged. FollowLink is called for each
// download of the package p. It blocks only while releases are read that may change the answer.
func (l *Lists) FollowLink(p *catalog.Package, location string) string {
	if l == nil || !strings.Contains(location, "/-/releases/") {
		return location
	}

	project, r, f := l.linkedFile(location)
	switch {
	case f == nil && usesProject(p, project): // the release may be new
		_ = l.Ask(context.Background(), Question{Project: project, Urgent: true, LacksFile: true}, linkWait)
		_, r, f = l.linkedFile(location)
	case f != nil && f.URL != "" && strings.Contains(location, "/"+latestTag+"/"): // there may be a later release
		_ = l.Ask(context.Background(), Question{Project: project}, linkWait)
		_, r, f = l.linkedFile(location)
	case f != nil && f.URL != "": // the link may have changed
		_ = l.Ask(context.Background(), Question{Project: project}, 0)
	}

	if f == nil || f.URL == "" || r.Gone {
		return location
	}
	return f.URL
}

// linkedFile looks up the URL of a file in a release, or in the latest release. The file is nil if it isn't listed.
func (l *Lists) linkedFile(location string) (Project, *Release, *File) {
	project, tag, name := Locate(location)
	list := l.List(project)
	if list == nil || name == "" {
		return project, nil, nil
	}

	r := list.Release(tag)
	if tag == latestTag {
		r = list.Release(list.Marked)
		if i := slices.IndexFunc(list.Releases, func(r Release) bool { return !r.Gone }); r == nil && i >= 0 {
			r = &list.Releases[i] // there are only pre-releases
		}
	}
	return project, r, r.File(name)
}

// usesProject reports whether a package's routes name a project. A client must not make the leader read any other.
func usesProject(p *catalog.Package, project Project) bool {
	return slices.ContainsFunc(Products(p), func(product Product) bool { return product.Project == project })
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
