package releases

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// CutLatestLink splits a host's own link to a file of its latest release.
func CutLatestLink(link string) (project Project, escapedName string, ok bool) {
	for _, form := range []string{
		"/releases/latest/download/",            // GitHub
		"/releases/download/latest/",            // Gitea and Forgejo
		"/releases/permalink/latest/downloads/", // GitLab
	} {
		before, name, found := strings.Cut(link, form)
		if !found {
			continue
		}

		isTagAtGitHub := strings.HasSuffix(form, "/latest/") && newProject(before).onGitHub()
		if !isTagAtGitHub {
			name, _, _ = strings.Cut(name, "?")
			return newProject(before), name, true
		}
	}
	return "", "", false
}

// LatestLink is what a host's own link to a file of its latest release leads to.
type LatestLink struct {
	URL string // the link; empty if a location is no such link

	// Instead is the file's URL in an earlier release, if the highest one is withdrawn. If no earlier release has the file, it is the
	// URL in the withdrawn release, which the gateway then refuses.
	Instead string

	// Version is the release that clients get. It is empty if that release is unknown or lacks the file.
	Version string

	FirstUpload time.Time // of that release; zero if unknown
}

// ResolveLatestLink looks up a location that may be a host's link to its latest release. It doesn't wait, but starts a refresh of
// the list of releases, for later requests.
func (l *Lists) ResolveLatestLink(p *catalog.Package, location string) LatestLink {
	project, name, ok := CutLatestLink(location)
	if !ok {
		return LatestLink{}
	}
	name, _ = url.PathUnescape(name)
	link := LatestLink{URL: location}

	products := slices.DeleteFunc(l.Of(p), func(k Known) bool { return k.Project != project })
	if len(products) == 0 {
		return link
	}
	_ = l.Ask(context.Background(), Question{Project: project}, 0)

	list := products[0].List
	isLiteralTag := list.Release("latest") != nil && strings.Contains(location, "/download/latest/")
	if list == nil || isLiteralTag || list.Release(list.Marked) == nil {
		return link
	}
	marked := list.Release(list.Marked)

	for _, k := range products {
		r := marked
		switch {
		case k.Withdrawal(marked) != nil:
			r = cmp.Or(k.latestWithFile(name), marked)
		case !k.withdrewLaterRelease(marked):
			continue
		}
		link.Instead, link.Version = k.Project.URL(r, cmp.Or(r.File(name), &File{Name: name})), r.Version()
		link.FirstUpload = r.FirstUpload
		return link
	}

	if marked.File(name) != nil {
		link.Version, link.FirstUpload = marked.Version(), marked.FirstUpload
	}
	return link
}

// withdrewLaterRelease reports whether a stable release of the same product above r is withdrawn. After the host has deleted that
// release or moved its mark back, mirrors and caches may still have it under the latest link.
func (k Known) withdrewLaterRelease(r *Release) bool {
	product, _ := versioning.SplitTag(r.Tag)
	for _, w := range k.Package.Withdrawn {
		if !w.UndoneAt.IsZero() || versioning.Compare(w.Version, r.Version()) <= 0 {
			continue
		}

		for _, later := range k.List.withVersion(w.Version) {
			if laterProduct, _ := versioning.SplitTag(later.Tag); laterProduct == product && later.Stable() {
				return true
			}
		}
	}
	return false
}

// latestWithFile returns the release to which "latest" leads for a file whose name has no version, or nil.
func (k Known) latestWithFile(name string) *Release {
	nameIn := func(string) string { return name }
	return k.ForFile(nameIn).LatestWith(nameIn)
}
