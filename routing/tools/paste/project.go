package paste

import (
	"cmp"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
)

// Project is a repository whose releases a package can serve.
type Project struct {
	releases.Project

	// IsCertain is false if the URL might point to a file rather than a repository. Only a request to the host can decide that.
	IsCertain bool

	tag, file string // the tag and file that the URL names; either may be empty
	fileForms []Form // routes that serve only files named like the pasted file
}

var (
	gitLabPage = regexp.MustCompile(`^(/.+/.+)/-/(?:releases(?:/([^/]+))?|tags|tree/.+)$`)
	forgePage  = regexp.MustCompile(`^(/[^/]+/[^/]+?)(?:\.git|/tags|/tree/.+|/releases(?:/latest|/tag/(.+)|/latest/download/([^/]+)|/[^/]+)?)?$`)

	knownForges = []string{"github.com", "codeberg.org", "gitea.com"}

	cloneCommand  = regexp.MustCompile(`^git clone (\S+)$`)
	sshAddress    = regexp.MustCompile(`^git@([\w.-]+):(\S+)$`)
	withoutScheme = regexp.MustCompile(`^(?:www\.)?git(?:hub|lab)\.com/\S+$`) // at other forges, such a text could name an image
)

// asRepositoryURL converts a "git clone" command, an SSH address, or a GitHub or GitLab address without a scheme to a URL. It
// returns any other text unchanged.
func asRepositoryURL(text string) string {
	text = cloneCommand.ReplaceAllString(text, "$1")
	text = sshAddress.ReplaceAllString(text, "https://$1/$2")
	return withoutScheme.ReplaceAllString(text, "https://$0")
}

// projectAt returns the project to which a URL may belong, or nil.
func projectAt(u *url.URL) *Project {
	if project, tag, file := releases.Locate(u.String()); file != "" {
		if strings.Contains(u.Path, "{") { // the user has chosen the variables
			return nil
		}
		return &Project{Project: project, IsCertain: true, tag: tag, file: file, fileForms: fromFile(u).Forms}
	}

	site, at := releases.WithoutWWW(u.Scheme+"://"+strings.ToLower(u.Host)+"/"), strings.TrimSuffix(u.Path, "/")
	host := strings.TrimPrefix(strings.ToLower(u.Host), "www.")
	below := func(path string) releases.Project { return releases.Project(site + path[1:]) }

	if m := gitLabPage.FindStringSubmatch(at); m != nil {
		return &Project{Project: below(m[1] + "/-"), IsCertain: true, tag: m[2]}
	}

	isRepository := strings.Count(at, "/") > 1 && !strings.Contains(at, "/-/") && !strings.HasPrefix(at, "/api/")
	if strings.HasPrefix(host, "gitlab.") && isRepository {
		at = strings.TrimSuffix(at, ".git")
		return &Project{Project: below(at + "/-"), IsCertain: host == "gitlab.com" && path.Ext(at) == ""}
	}

	m := forgePage.FindStringSubmatch(at)
	if m == nil {
		return nil
	}

	p := &Project{Project: below(m[1]), IsCertain: slices.Contains(knownForges, host), tag: m[2], file: m[3]}
	if p.file != "" {
		p.fileForms = fromFile(u).Forms
	}
	if isFile := !p.IsCertain && path.Ext(m[1]) != ""; isFile {
		return nil
	}
	return p
}

// Propose returns a package that serves all files of the project's releases under their own names. The parameter "listed" holds the
// project's newest releases, or is nil if they are unknown.
func (p *Project) Propose(listed []releases.Release) *Found {
	prefix, suffix := p.tagPrefix(listed), p.tagSuffix(listed)
	file, outgoing := "{file}", p.Page()+"/download/"+prefix+"{version}"+suffix+"/{file}"
	if p.OnGitLab() { // its files can be in folders
		file, outgoing = "{+file}", p.Page()+"/"+url.PathEscape(prefix)+"{version}"+suffix+"/downloads/{+file}"
	}

	// Offer the short path /dl/ only if there is a sample file. Without a sample, nobody can test whether another package already
	// uses that path.
	name := strings.ToLower(p.Name())
	tag, sample := p.sampleFile(listed)
	folders := []string{"/" + name + "/"}
	if sample != "" {
		folders = []string{"/dl/", folders[0]}
	}

	var forms []Form
	for _, folder := range folders {
		form := Form{Route: catalog.Route{IncomingPath: folder + "{version}/" + file, OutgoingURL: &outgoing}}
		if sample != "" {
			form.Sample = folder + strings.TrimSuffix(strings.TrimPrefix(tag, prefix), suffix) + "/" + sample
		}
		forms = append(forms, form)
	}

	website := strings.TrimSuffix(string(p.Project), "/-")
	return &Found{
		Package: &catalog.Package{Type: catalog.File, Name: name, Website: website, Routes: []catalog.Route{forms[0].Route}},
		Sample:  forms[0].Sample,
		Forms:   append(forms, p.fileForms[:min(len(p.fileForms), 1)]...),
		Project: p,
	}
}

// WithoutReleases returns what can be proposed if the releases can't be read, or nil. The route depends on how the project's tags begin,
// so the URL must name one. For a link to a file of the latest release, only that link is proposed.
func (p *Project) WithoutReleases() *Found {
	found := p.Propose(nil)
	switch {
	case p.tag != "":
		return found
	case len(p.fileForms) == 0:
		return nil
	}

	form := p.fileForms[0]
	found.Package.Routes, found.Sample, found.Forms = []catalog.Route{form.Route}, form.Sample, []Form{form}
	return found
}

// sampleFile returns the pasted file, or else a typical file from the newest release. name may be empty.
func (p *Project) sampleFile(listed []releases.Release) (tag, name string) {
	if p.file != "" {
		return cmp.Or(p.tag, catalog.LatestVersion), p.file
	}

	newest := p.newest(listed)
	return newest.Tag, newest.TypicalFile(p.Name())
}
