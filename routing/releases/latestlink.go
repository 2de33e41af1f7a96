package releases

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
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

// AvoidWithdrawn takes a host's own link to a file of its latest release. If that release is withdrawn, it returns the URL to use
// instead. Otherwise, it returns the link unchanged. It doesn't block.
func (l *Lists) AvoidWithdrawn(p *catalog.Package, link string) string {
	products, marked, name := l.behindLatestLink(p, link)
	if marked == nil {
		return link
	}

	for _, k := range products {
		if k.Withdrawal(marked) != nil {
			nameIn := func(string) string { return name }
			r := cmp.Or(k.ForFile(nameIn).LatestWith(nameIn), marked)
			return k.Project.URL(r, cmp.Or(r.File(name), &File{Name: name}))
		}
	}
	return link
}

// VersionBehind returns the version to which a host's link to its latest release leads. It is empty for other links, and
// if that release is unknown or lacks the file. It doesn't wait.
func (l *Lists) VersionBehind(p *catalog.Package, link string) string {
	_, marked, name := l.behindLatestLink(p, link)
	if marked.File(name) == nil {
		return ""
	}
	return marked.Version()
}

// behindLatestLink resolves a host's own link to a file of its latest release. It returns the package's products in the link's
// project, the release that the host marks as latest (nil if unknown), and the file's name. It also starts a refresh of the list of
// releases, for later requests.
func (l *Lists) behindLatestLink(p *catalog.Package, link string) (products []Known, marked *Release, name string) {
	project, name, ok := CutLatestLink(link)
	if !ok {
		return nil, nil, ""
	}
	name, _ = url.PathUnescape(name)

	products = slices.DeleteFunc(l.Of(p), func(k Known) bool { return k.Project != project })
	if len(products) == 0 {
		return nil, nil, ""
	}
	_ = l.Ask(context.Background(), Question{Project: project}, 0)

	list := products[0].List
	isLiteralTag := list.Release("latest") != nil && strings.Contains(link, "/download/latest/")
	if list == nil || isLiteralTag {
		return nil, nil, ""
	}
	return products, list.Release(list.Marked), name
}
