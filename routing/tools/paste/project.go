package paste

import (
	"cmp"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/protocol/install"
	"github.com/tallygate/tallygate/routing/releases"
)

// Project is a repository whose releases a package can serve.
type Project struct {
	releases.Project

	// IsCertain is false if the URL could also be that of a file. Only its host knows.
	IsCertain bool

	tag, file string // that the URL names; may be empty
	fileForms []Form // the routes for only that kind of file
}

var (
	gitLabPage = regexp.MustCompile(`^(/.+/.+)/-/(?:releases(?:/([^/]+))?|tags|tree/.+)$`)
	forgePage  = regexp.MustCompile(`^(/[^/]+/[^/]+?)(?:\.git|/tags|/tree/.+|/releases(?:/latest|/tag/(.+)|/latest/download/([^/]+)|/[^/]+)?)?$`)

	knownForges = []string{"github.com", "codeberg.org", "gitea.com"}

	cloneCommand  = regexp.MustCompile(`^git clone (\S+)$`)
	sshAddress    = regexp.MustCompile(`^git@([\w.-]+):(\S+)$`)
	withoutScheme = regexp.MustCompile(`^(?:www\.)?git(?:hub|lab)\.com/\S+$`) // other forges are also registries of images
)

// asRepositoryURL returns the URL for other ways to name a repository, and any other text as it is.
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

// Propose returns a package that serves all files of the project's releases under their own names. listed are its newest
// releases, or nil if they are unknown.
func (p *Project) Propose(listed []releases.Release) *Found {
	prefix := p.tagPrefix(listed)
	file, outgoing := "{file}", p.Page()+"/download/"+prefix+"{version}/{file}"
	if p.OnGitLab() { // its files can be in folders
		file, outgoing = "{+file}", p.Page()+"/"+url.PathEscape(prefix)+"{version}/downloads/{+file}"
	}

	// Without a file to try, it isn't known whether another package has the short path.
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
			form.Sample = folder + strings.TrimPrefix(tag, prefix) + "/" + sample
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

// tagPrefix returns what comes before the version in the project's tags, such as v. It is empty if they differ in that, so
// that the route reaches all releases. But a tag such as cli/v1.2 selects one of several products.
func (p *Project) tagPrefix(listed []releases.Release) string {
	tag := cmp.Or(p.tag, p.newest(listed).Tag)
	product, version := releases.SplitTag(tag)
	if version == "" {
		return ""
	}

	prefix := strings.TrimSuffix(tag, version)
	selectsProduct := product != "" && p.tag != "" || strings.Contains(product, "/")
	differs := func(r releases.Release) bool { return !strings.HasPrefix(r.Tag, prefix) }
	if !selectsProduct && slices.ContainsFunc(listed, differs) {
		return ""
	}
	return prefix
}

// newest returns the newest release, which is zero if there is none. If possible, it is of the pasted product, has files and is stable.
func (p *Project) newest(listed []releases.Release) releases.Release {
	hasFiles := func(r releases.Release) bool { return len(r.Files) > 0 }
	isStable := func(r releases.Release) bool { return r.Stable() }

	for _, prefers := range []func(releases.Release) bool{p.isOfProduct, hasFiles, isStable} {
		if slices.ContainsFunc(listed, prefers) {
			listed = slices.DeleteFunc(slices.Clone(listed), func(r releases.Release) bool { return !prefers(r) })
		}
	}
	if len(listed) == 0 {
		return releases.Release{}
	}
	return listed[0]
}

// isOfProduct reports whether a release is of the pasted tag's product. Without a tag, that is the repository's own.
func (p *Project) isOfProduct(r releases.Release) bool {
	product, version := releases.SplitTag(r.Tag)
	if version == "" {
		return false
	}
	if p.tag != "" {
		wanted, _ := releases.SplitTag(p.tag)
		return product == wanted
	}
	return product == "" || strings.EqualFold(strings.TrimRight(product, "-_@/"), p.Name())
}

// sampleFile returns the pasted file, or else one of the newest release. name may be empty.
func (p *Project) sampleFile(listed []releases.Release) (tag, name string) {
	if p.file != "" {
		return cmp.Or(p.tag, catalog.LatestVersion), p.file
	}

	newest := p.newest(listed)
	return newest.Tag, newest.TypicalFile(p.Name())
}

// Offers says in which ways users could install a release.
type Offers struct{ Installer, Apt, RPM bool }

// Offers returns the tag of the newest release, and what its files allow.
func (p *Project) Offers(listed []releases.Release) (tag string, offers Offers) {
	newest := p.newest(listed)
	names := newest.Names()

	builds := install.ReadNames(p.Name(), names)
	offers.Installer = slices.ContainsFunc(install.Systems, func(s install.System) bool {
		_, ok := builds.Choose(s)
		return ok
	})

	binaries := slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "src.rpm") })
	extensions := slicesx.Map(binaries, path.Ext)
	offers.Apt, offers.RPM = slices.Contains(extensions, ".deb"), slices.Contains(extensions, ".rpm")
	return newest.Tag, offers
}
