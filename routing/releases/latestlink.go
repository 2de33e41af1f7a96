package releases

import (
	"cmp"
	"context"
	"net/url"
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
		isTagAtGitHub := strings.HasSuffix(form, "/latest/") && newProject(before).onGitHub()
		if found && !isTagAtGitHub {
			name, _, _ = strings.Cut(name, "?")
			return newProject(before), name, true
		}
	}
	return "", "", false
}

// AvoidWithdrawn returns where a host's link to its latest release must lead while that is withdrawn, or else the link. It
// doesn't wait.
func (l *Lists) AvoidWithdrawn(p *catalog.Package, link string) string {
	project, name, ok := CutLatestLink(link)
	if !ok {
		return link
	}
	name, _ = url.PathUnescape(name)

	for _, k := range l.Of(p) {
		if k.Project != project {
			continue
		}
		_ = l.Ask(context.Background(), Question{Project: k.Project}, 0) // for later requests

		isLiteralTag := k.List.Release("latest") != nil && strings.Contains(link, "/download/latest/")
		if k.List == nil || isLiteralTag {
			break
		}

		if marked := k.List.Release(k.List.Marked); marked != nil && k.Withdrawal(marked) != nil {
			r := cmp.Or(k.LatestWith(func(string) string { return name }), marked)
			return k.Project.URL(r, cmp.Or(r.File(name), &File{Name: name}))
		}
	}
	return link
}
