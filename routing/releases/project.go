// Package releases knows the releases of projects on GitHub, GitLab, Gitea and Forgejo: their files, digests and
// advisories.
//
// The leader's [Reader] stores a [List] for each project in the catalog, and every node reads them through its [Lists]. What
// people decide, such as a withdrawal, is part of the package. [Known] combines the list with the package, so nodes with the same
// catalog agree. [Rank] decides which version is the latest.
package releases

import (
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table/template"
)

// Project is the URL of a repository with releases, such as https://github.com/acme/rocket. At GitLab it ends
// with "/-", which comes before "/releases" there.
type Project string

const gitHub = "https://github.com/"

func newProject(url string) Project {
	lower := WithoutWWW(strings.ToLower(url))
	if strings.HasPrefix(lower, gitHub) {
		return Project(lower)
	}
	return Project(url)
}

// WithoutWWW rewrites a URL at www.github.com to github.com, as GitHub's redirect does. It returns other URLs unchanged.
func WithoutWWW(url string) string {
	if path, ok := strings.CutPrefix(url, "https://www.github.com/"); ok {
		return gitHub + path
	}
	return url
}

// Contains reports whether a URL is below the project's URL. It ignores case, and treats www.github.com as github.com.
func (p Project) Contains(url string) bool {
	return strings.HasPrefix(WithoutWWW(strings.ToLower(url)), strings.ToLower(string(p))+"/")
}

// OnGitLab reports whether the host is a GitLab.
func (p Project) OnGitLab() bool { return strings.HasSuffix(string(p), "/-") }

// onGitHub reports whether the host is github.com.
func (p Project) onGitHub() bool { return strings.HasPrefix(string(p), gitHub) }

// host returns the host, with its port if it has one.
func (p Project) host() string {
	_, rest, _ := strings.Cut(string(p), "://")
	host, _, _ := strings.Cut(rest, "/")
	return host
}

// Name returns the name of the repository, without its owner.
func (p Project) Name() string {
	path := strings.TrimSuffix(string(p), "/-")
	return path[strings.LastIndexByte(path, '/')+1:]
}

// Page returns the URL of the public list of releases.
func (p Project) Page() string { return string(p) + "/releases" }

// URL returns the download URL of a released file.
func (p Project) URL(r *Release, f *File) string {
	if f.URL != "" {
		return f.URL
	}
	if p.OnGitLab() {
		return p.Page() + "/" + url.PathEscape(r.Tag) + "/downloads/" + escapePath(f.Name)
	}

	// Gitea finds a tag such as cli/v1.0 only if its slash is escaped. GitHub takes both forms.
	tag := escapePath(r.Tag)
	if !p.onGitHub() {
		tag = strings.ReplaceAll(tag, "/", "%2F")
	}
	return p.Page() + "/download/" + tag + "/" + escapePath(f.Name)
}

func escapePath(path string) string { return (&url.URL{Path: path}).EscapedPath() }

func (p Project) secretName() string { return catalog.ReleaseLists + string(p) }

// releaseFiles match the paths of files that belong to a release. The groups are the project (1), and either the tag and name of an
// uploaded file (2 and 3) or the tag of a source archive (4).
var releaseFiles = []*regexp.Regexp{
	regexp.MustCompile(`^(/.+/-)/(?:releases/(.+)/downloads/(.+)|archive/(.+)/[^/]+)$`),                              // GitLab
	regexp.MustCompile(`^(/.+/.+)/(?:releases/download/(.+)/([^/]+)|archive/(?:refs/tags/)?(.+)\.(?:tar\.gz|zip))$`), // only GitHub has refs/tags
}

// Locate parses the URL of a released file into its project, tag and file name. name is empty for a source archive. project is
// empty if the URL doesn't point to a released file.
func Locate(location string) (project Project, tag, name string) {
	if !strings.Contains(location, "/releases/") && !strings.Contains(location, "/archive/") {
		return "", "", ""
	}
	u, err := url.Parse(location)
	if err != nil {
		return "", "", ""
	}
	for _, form := range releaseFiles {
		if m := form.FindStringSubmatch(u.Path); m != nil {
			return newProject((&url.URL{Scheme: u.Scheme, Host: u.Host, Path: m[1]}).String()), m[2] + m[4], m[3]
		}
	}
	return "", "", ""
}

// releasePage matches the URL of a release's page at GitHub, Gitea or GitLab. Update channels lead there.
var releasePage = regexp.MustCompile(`^(https?://[^?#]+/[^?#]+?)(?:/releases/tag/([^?#]+)|(/-)/releases/([^/?#]+))$`)

// LocateRelease is like [Locate], but also accepts the URL of a release's page, for which it returns an empty name.
func LocateRelease(location string) (project Project, tag, name string) {
	if project, tag, name = Locate(location); project != "" {
		return project, tag, name
	}

	m := releasePage.FindStringSubmatch(location)
	if m == nil {
		return "", "", ""
	}
	tag, _ = url.PathUnescape(m[2] + m[4]) // empty if it is invalid
	return newProject(m[1] + m[3]), tag, ""
}

// Product is one line of releases of a project. Products that share a repository differ in their tags.
type Product struct {
	Project       Project
	Before, After string // the text before and after the version in a tag
}

var variable = regexp.MustCompile(`\{[^}]*\}`)

// Version returns the version in a tag, spelled as in the path of a download. It returns "" if the tag doesn't belong to the
// product.
func (p Product) Version(tag string) string {
	version, ok := strings.CutPrefix(tag, p.Before)
	if !ok {
		return ""
	}
	if version, ok = strings.CutSuffix(version, p.After); !ok || p.Before != "" && !versioning.IsVersion(version) {
		return "" // for example, "vscode-1.2" isn't version "scode-1.2"
	}
	return version
}

// Shares reports whether some of the tags are versions of other products.
func (p Product) Shares(tags []string) bool {
	return slices.ContainsFunc(tags, func(tag string) bool { return p.Version(tag) == "" && variables.HasVersion(tag) })
}

// Products returns the products whose files a package's routes lead to. Products with a version in their route come first, and a
// route's main origin precedes its failover origins. If no route leads to a product, Products falls back to the package's website
// if that is a GitHub repository, because the repository may publish advisories.
func Products(p *catalog.Package) []Product {
	read, _ := limitProjects(allProducts(p))
	return read
}

// IsFirstChoice reports whether the main outgoing URL of any of the package's routes leads to the project. Failover origins,
// mirrors and the package's website don't count.
func (p Project) IsFirstChoice(of *catalog.Package) bool {
	return slices.ContainsFunc(of.Routes, func(r catalog.Route) bool {
		if r.OutgoingURL == nil {
			return false
		}
		product, _ := productOf(*r.OutgoingURL)
		return p != "" && product.Project == p
	})
}

// Unread returns the projects to which the routes of a package lead, but that exceed [MaxProjects].
func Unread(p *catalog.Package) []Project {
	_, unread := limitProjects(allProducts(p))
	return unread
}

// MaxProjects limits the projects of one package, and so the requests that it causes.
const MaxProjects = 20

// limitProjects returns the products of the first [MaxProjects] projects, and the other projects.
func limitProjects(all []Product) (read []Product, unread []Project) {
	if len(all) <= MaxProjects {
		return all, nil
	}
	var projects []Project
	for _, product := range all {
		if !slices.Contains(projects, product.Project) {
			projects = append(projects, product.Project)
		}
		if slices.Index(projects, product.Project) < MaxProjects {
			read = append(read, product)
		}
	}
	return read, projects[min(len(projects), MaxProjects):]
}

func allProducts(p *catalog.Package) (list []Product) {
	var loose []Product // whose routes don't name a version
	for i := range p.Routes {
		for _, outgoing := range p.Routes[i].Targets() {
			switch product, versioned := productOf(outgoing); {
			case product.Project == "" || slices.Contains(list, product):
			case versioned:
				list = append(list, product)
			default:
				loose = append(loose, product)
			}
		}
	}
	if path, ok := strings.CutPrefix(strings.TrimSuffix(WithoutWWW(p.Website), "/"), gitHub); ok && len(list)+len(loose) == 0 && strings.Count(path, "/") == 1 && !strings.ContainsAny(path, "?#") {
		loose = append(loose, Product{Project: newProject(gitHub + path)})
	}
	for _, product := range loose {
		if !slices.ContainsFunc(list, func(o Product) bool { return o.Project == product.Project }) {
			list = append(list, product)
		}
	}
	return list
}

// productOf returns the product of an outgoing URL. versioned reports whether the tag in the URL contains exactly one variable,
// which is taken to be the version.
func productOf(outgoing string) (p Product, versioned bool) {
	const mark = "~VARIABLE~"
	if !strings.Contains(outgoing, "/releases/") && !strings.Contains(outgoing, "/archive/") {
		return p, false
	}
	outgoing = variable.ReplaceAllString(outgoing, mark)
	project, tag, name := LocateRelease(outgoing)
	for _, folder := range []string{"/releases/download/", "/releases/latest/download/"} {
		if before, _, found := strings.Cut(outgoing, folder); found && project == "" { // such as a catch-all
			project, name = newProject(before), "*"
		}
	}
	before, after, found := strings.Cut(tag, mark)
	switch versioned = found && !strings.Contains(after, mark); {
	case strings.Contains(strings.ToUpper(string(project)), mark), len(project.secretName()) > catalog.MaxSecretNameBytes, name == "" && !versioned:
		return p, false
	case !versioned:
		return Product{Project: project}, false
	}
	return Product{project, before, after}, true
}

// PathOf returns the path and query at which a route of a package may lead to a URL, or "". It doesn't check whether a route with
// higher precedence serves that path instead.
func PathOf(r *catalog.Route, location string) string {
	if r.Version != "" || len(r.PlatformURLs) > 0 {
		return "" // its path may lead to another file tomorrow, or for another client
	}
	if path := pathOf(r, location); path != "" {
		return path
	}

	// Slashes in a tag can be written as / or as %2F. The route may use the other spelling.
	_, tag, _ := Locate(location)
	if !strings.Contains(tag, "/") {
		return ""
	}
	plain := escapePath(tag)
	escaped := strings.ReplaceAll(plain, "/", "%2F")
	respell := strings.NewReplacer("/download/"+plain, "/download/"+escaped, "/download/"+escaped, "/download/"+plain)
	return pathOf(r, respell.Replace(location))
}

// pathOf is [PathOf] for one spelling of the URL.
func pathOf(r *catalog.Route, location string) string {
	location = WithoutWWW(location)
	for _, outgoing := range r.Origins() {
		outgoing = WithoutWWW(outgoing)

		// Hosts ignore the case of a project's name.
		n := len(variable.Split(outgoing, 2)[0])
		if r.Kind == catalog.CatchAllRoute {
			n = len(strings.TrimSuffix(outgoing, "*"))
		}
		if n > len(location) || !strings.EqualFold(outgoing[:n], location[:n]) || r.Kind == catalog.RegexpRoute || r.Kind == catalog.CheckRoute {
			continue
		}
		if r.Kind == catalog.CatchAllRoute {
			return strings.TrimSuffix(r.IncomingPath, "*") + location[n:]
		}
		var subject template.Subject
		var captures template.Captures
		rest, err := template.ParseIncoming("/-" + outgoing[n:])
		if err != nil || !subject.Reset("/-"+location[n:], "") || !rest.Match(&subject, &captures) {
			continue
		}
		values := map[string]string{}
		for i, name := range rest.Names() {
			values[name] = captures.Decoded(i)
		}
		if path, err := template.Expand(r.IncomingPath, values); err == nil {
			return path
		}
	}
	return ""
}

// The following code reads web pages and feeds, which don't count against an API's rate limit.

var (
	releasePath = regexp.MustCompile(`/(?:releases/tag|-/releases)/(.+)$`)
	feedLink    = regexp.MustCompile(`<link\b[^>]*\shref="([^"]+)"`)
	published   = regexp.MustCompile(`<published>([^<]+)</published>`)
	updated     = regexp.MustCompile(`<updated>[^<]+</updated>`)
)

// MaxPage is the size of the largest feed or page of releases that is read, in bytes.
const MaxPage = 4 << 20

// ErrForbidden is returned by [Project.Marked]. Buckets answer so for any path that they lack.
var ErrForbidden = errors.New("the host answered 403")

// Marked returns the tag of the release that the host calls the latest, or "" if the host marks no release.
func (p Project) Marked(ctx context.Context, client *origin.Client) (tag string, err error) {
	at := p.Page() + "/latest"
	if p.OnGitLab() {
		at = p.Page() + "/permalink/latest"
	}
	resp, err := client.GetUntil(ctx, at, func(target *url.URL) bool {
		// A project that was renamed redirects to its new address first.
		if m := releasePath.FindStringSubmatch(target.Path); m != nil && m[1] != "permalink/latest" {
			tag = m[1]
		}
		return tag != ""
	})
	if err != nil {
		return "", err
	}
	_ = resp.Body.Close()
	switch {
	case tag != "":
		return tag, nil
	case resp.StatusCode == http.StatusForbidden:
		return "", ErrForbidden
	}
	return "", Failure(resp.StatusCode) // for example, an empty list of releases
}

// Feed returns the tags of the newest releases, with "" for releases that aren't published yet. state changes whenever these
// entries change. tags is nil if there is no feed.
func (p Project) Feed(ctx context.Context, client *origin.Client, now time.Time) (tags []string, state string, err error) {
	feed, err := ReadText(ctx, client, p.Page()+".atom", MaxPage)
	for _, entry := range strings.Split(feed, "<entry")[1:] {
		tag := ""
		if link := feedLink.FindStringSubmatch(entry); link != nil {
			tag = TagOf(link[1])
		}
		if date := published.FindStringSubmatch(entry); date != nil {
			if at, err := time.Parse(time.RFC3339, date[1]); err == nil && at.After(now) {
				tag = ""
			}
		}
		tags, state = append(tags, tag), state+tag+updated.FindString(entry)+" "
	}
	return tags, state, err
}

// TagOf returns the tag in a link to a release, which is escaped for HTML, or "".
func TagOf(link string) string {
	u, err := url.Parse(html.UnescapeString(link))
	if err != nil {
		return ""
	}
	if m := releasePath.FindStringSubmatch(u.Path); m != nil {
		return m[1]
	}
	return ""
}

// ReadText returns up to limit bytes at a URL, or "" if there is nothing.
func ReadText(ctx context.Context, client *origin.Client, at string, limit int64) (string, error) {
	resp, err := client.Get(ctx, at, nil)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", Failure(resp.StatusCode)
	}
	data, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	return string(data), err
}

var errTooManyRequests = errors.New("the host answered 429")

// Failure returns an error for a status that doesn't show whether a file exists. Object stores
// return 403 for missing files.
func Failure(status int) error {
	if status == http.StatusTooManyRequests {
		return errTooManyRequests
	}
	if status < 500 {
		return nil
	}
	return fmt.Errorf("the host answered %d", status)
}
