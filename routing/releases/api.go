package releases

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// api is a possible location of a repository in its host's API.
type api struct {
	base string // URL
	path string // of the repository, below base
}

const (
	gitHubAPI     = "https://api.github.com"
	enterpriseAPI = "/api/v3" // of GitHub Enterprise Server
	giteaAPI      = "/api/v1" // also of Forgejo
	gitLabAPI     = "/api/v4"

	// maxRootDepth is the maximum number of path segments in the root URL of a GitLab installation that we look for.
	maxRootDepth = 3
)

// apis returns the places where the host's API may be, the most likely first.
func (p Project) apis() []api {
	u, err := url.Parse(strings.TrimSuffix(string(p), "/-"))
	if err != nil {
		return nil
	}
	segments := strings.Split(strings.TrimPrefix(u.Path, "/"), "/")
	root := func(depth int) string {
		return strings.Join(append([]string{u.Scheme + "://" + u.Host}, segments[:depth]...), "/")
	}
	deepest := max(len(segments)-2, 0) // the last two segments are the owner and the repository

	if p.OnGitLab() {
		if u.Host == "gitlab.com" {
			deepest = 0
		}
		// Groups can be nested, so the URL doesn't show where the path of the installation ends.
		var list []api
		for depth := range min(deepest, maxRootDepth) + 1 {
			list = append(list, api{root(depth) + gitLabAPI, "/projects/" + url.PathEscape(strings.Join(segments[depth:], "/"))})
		}
		return list
	}

	host, path := root(deepest), "/repos/"+strings.Join(segments[deepest:], "/")
	if host+"/" == gitHub {
		return []api{{gitHubAPI, path}}
	}
	return []api{{host + giteaAPI, path}, {host + enterpriseAPI, path}}
}

// gitHubRelease is a release at GitHub.
//
// https://docs.github.com/en/rest/releases/releases
type gitHubRelease struct {
	Tag       string    `json:"tag_name"`
	Published time.Time `json:"published_at"`
	Pre       bool      `json:"prerelease"`
	Draft     bool      `json:"draft"`
	Immutable bool      `json:"immutable"`
	Assets    []struct {
		ID        int64     `json:"id"`
		Name      string    `json:"name"`
		State     string    `json:"state"`
		Size      int64     `json:"size"`
		Digest    string    `json:"digest"`
		Downloads int64     `json:"download_count"`
		Uploaded  time.Time `json:"created_at"`
	} `json:"assets"`
}

var digestText = regexp.MustCompile(`^sha256:([0-9a-f]{64})$`)

func (g gitHubRelease) release() Release {
	r := Release{Tag: g.Tag, Published: g.Published.UTC(), Pre: g.Pre, Immutable: g.Immutable, draft: g.Draft}
	for _, a := range g.Assets {
		f := File{Name: a.Name, ID: a.ID, Size: a.Size, Downloads: a.Downloads, Uploaded: a.Uploaded.UTC()}
		if m := digestText.FindStringSubmatch(a.Digest); m != nil {
			f.SHA256 = m[1]
		}
		if a.State == "" || a.State == "uploaded" {
			r.Files = append(r.Files, f)
		}
	}

	if len(r.Files) > 0 {
		r.FirstUpload = slices.MinFunc(r.Files, func(a, b File) int { return a.Uploaded.Compare(b.Uploaded) }).Uploaded
	}
	return r
}

// giteaRelease is a release at Gitea or Forgejo. If the tag was pushed before the release was created, published_at is the date of
// the tag or its commit (https://github.com/go-gitea/gitea/issues/31789). The first upload is closer to the truth.
type giteaRelease struct{ gitHubRelease }

func (g giteaRelease) release() Release {
	r := g.gitHubRelease.release()
	r.datedByTag = true
	r.Published = timex.Latest(r.Published, r.FirstUpload)
	return r
}

// gitLabRelease is a release at GitLab, whose files are links.
//
// https://docs.gitlab.com/api/releases/
type gitLabRelease struct {
	Tag       string    `json:"tag_name"`
	Published time.Time `json:"released_at"` // the maintainer may choose any date
	Created   time.Time `json:"created_at"`
	Upcoming  bool      `json:"upcoming_release"`
	Assets    struct {
		Links []gitLabLink `json:"links"`
	} `json:"assets"`
}

func (g gitLabRelease) release() Release {
	r := Release{Tag: g.Tag, Published: g.Published.UTC(), draft: g.Upcoming}
	if g.Created.Sub(g.Published) > time.Minute {
		r.Appeared = g.Created.UTC()
	}
	for _, link := range g.Assets.Links {
		if f := link.file(g.Tag); f.Name != "" {
			r.Files = append(r.Files, f)
		}
	}
	return r
}

type gitLabLink struct {
	ID     int64  `json:"id"`
	Name   string `json:"name"`
	URL    string `json:"url"`
	Direct string `json:"direct_asset_url"` // a URL below the release if the link has a path there; otherwise the same as URL
}

// file returns the file that a release's link points to. The file's Name is empty if it can't be downloaded.
func (link gitLabLink) file(tag string) File {
	target, err := url.Parse(link.URL)
	onWeb := err == nil && (target.Scheme == "https" || target.Scheme == "http")

	project, directTag, name := Locate(link.Direct)
	if project.OnGitLab() && directTag == tag && name != "" {
		f := File{ID: link.ID, Name: name}
		// GitLab's direct URL redirects only to files on the same host. For other hosts, it shows a warning page, so use the link's
		// target.
		elsewhere := onWeb && !strings.EqualFold(target.Host, project.host())
		if elsewhere || link.Direct == link.URL {
			f.URL = link.URL
		}
		return f
	}
	if !onWeb {
		return File{}
	}

	// The name of a link may be a description, such as "Linux, 64 bits".
	name = target.Path[strings.LastIndexByte(target.Path, '/')+1:]
	if !variables.HasExtension(name) && !strings.Contains(link.Name, " ") {
		name = cmp.Or(link.Name, name)
	}
	return File{ID: link.ID, Name: name, URL: link.URL}
}

// readReleases reads pages of releases, newest first, until the callback "enough" returns true for a page or no pages are left. The
// result "whole" reports whether the list is complete.
func readReleases(ctx context.Context, c *webapi.Client, p Project, enough func([]Release) bool) (list []Release, whole bool, err error) {
	return readReleasesBy(ctx, c, p, fullPage, enough)
}

// The largest pages of releases that hosts send.
const (
	fullPage      = 100
	fullGiteaPage = 50
)

// readReleasesBy is [readReleases] with a given page size.
func readReleasesBy(ctx context.Context, c *webapi.Client, p Project, size int, enough func([]Release) bool) (list []Release, whole bool, err error) {
	places := p.apis()
	if c.API != "" && len(places) > 0 {
		places = []api{{c.API, places[0].path}}
	}

	var outage error // more useful to report than "not found" from the other places
	err = webapi.ErrMissing
	for _, place := range places {
		c.API = place.base
		switch at := place.path + "/releases"; {
		case p.OnGitLab():
			list, whole, err = readPages[gitLabRelease](ctx, c, at+"?per_page="+strconv.Itoa(size), enough)
		case strings.HasSuffix(c.API, giteaAPI):
			list, whole, err = readPages[giteaRelease](ctx, c, at+"?limit="+strconv.Itoa(min(size, fullGiteaPage)), enough)
		default:
			list, whole, err = readPages[gitHubRelease](ctx, c, at+"?per_page="+strconv.Itoa(size), enough)
		}
		if !errors.Is(err, webapi.ErrMissing) && !errors.Is(err, webapi.ErrFormat) {
			return list, whole && len(list) != gitHubListed, err
		}
		if refused, ok := errors.AsType[*webapi.RefusedError](err); ok && Failure(refused.Status) != nil {
			outage = err
		}
	}
	c.API = ""
	return nil, false, cmp.Or(outage, err)
}

// afterOnePage makes [readReleases] read only the first page.
func afterOnePage([]Release) bool { return true }

// gitHubListed is the number of releases after which GitHub's list may end, although there are more.
const gitHubListed = 1000

func readPages[T interface{ release() Release }](ctx context.Context, c *webapi.Client, at string, enough func([]Release) bool) ([]Release, bool, error) {
	all, whole, err := webapi.Pages(ctx, c, at, func(page []T) bool { return enough != nil && enough(slicesx.Map(page, T.release)) })
	return slicesx.Map(all, T.release), whole, err
}

// gitHubAdvisory is an advisory of a repository.
//
// https://docs.github.com/en/rest/security-advisories/repository-advisories
type gitHubAdvisory struct {
	ID              string    `json:"ghsa_id"`
	URL             string    `json:"html_url"`
	Summary         string    `json:"summary"`
	Severity        string    `json:"severity"`
	Published       time.Time `json:"published_at"`
	Withdrawn       time.Time `json:"withdrawn_at"`
	Vulnerabilities []struct {
		Package struct {
			Name string `json:"name"`
		} `json:"package"`
		Affected string `json:"vulnerable_version_range"`
		Fixed    string `json:"patched_versions"`
	} `json:"vulnerabilities"`
}

// maxAdvisories limits the number of advisory entries per project. If a project exceeds it, the list is incomplete, so no version
// is known to be safe.
const maxAdvisories = 1000

// readAdvisories reads the published advisories of a project. complete is false if the host doesn't support advisories, or if not
// all of them could be read.
func readAdvisories(ctx context.Context, c *webapi.Client, p Project) (list []Advisory, complete bool, err error) {
	places := p.apis()
	if len(places) == 0 || p.OnGitLab() {
		return nil, false, nil
	}
	place := places[len(places)-1] // only GitHub has advisories
	c.API = place.base
	all, _, err := webapi.Pages[gitHubAdvisory](ctx, c, place.path+"/security-advisories?state=published&per_page=100", nil)
	if errors.Is(err, webapi.ErrMissing) {
		return nil, false, nil
	}
	clean := func(text string) string {
		return event.Cut(catalog.Cleaned(strings.Join(strings.Fields(text), " ")), 300)
	}
	for _, a := range slices.DeleteFunc(all, func(a gitHubAdvisory) bool { return !a.Withdrawn.IsZero() }) {
		entry := Advisory{ID: clean(a.ID), Summary: clean(a.Summary), Severity: clean(a.Severity), Published: a.Published.UTC()}
		if strings.HasPrefix(a.URL, "https://") {
			entry.URL = clean(a.URL)
		}
		if len(a.Vulnerabilities) == 0 {
			list = append(list, entry) // any version may be affected
		}
		for _, v := range a.Vulnerabilities {
			entry.Package, entry.Affected, entry.Fixed = clean(v.Package.Name), strings.Join(strings.Fields(v.Affected), " "), clean(v.Fixed)
			list = append(list, entry)
		}
	}
	return list[:min(len(list), maxAdvisories)], err == nil && len(list) <= maxAdvisories, err
}
