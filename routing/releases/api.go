package releases

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// apis returns the URLs at which the host's API may be, and the path of the repository there.
func (p Project) apis() (bases []string, path string) {
	u, err := url.Parse(strings.TrimSuffix(string(p), "/-"))
	if err != nil {
		return nil, ""
	}
	host, parts := u.Scheme+"://"+u.Host, strings.Split(u.Path, "/")
	if p.OnGitLab() {
		return []string{host + "/api/v4"}, "/projects/" + url.PathEscape(strings.TrimPrefix(u.Path, "/"))
	}
	n := max(len(parts)-2, 0)
	host, path = host+strings.Join(parts[:n], "/"), "/repos/"+strings.Join(parts[n:], "/")
	if host+"/" == gitHub {
		return []string{gitHubAPI}, path
	}
	return []string{host + giteaAPI, host + "/api/v3"}, path // the latter is GitHub Enterprise Server
}

const (
	gitHubAPI = "https://api.github.com"
	giteaAPI  = "/api/v1" // also of Forgejo
)

// gitHubRelease is a release at GitHub, Gitea or Forgejo.
//
// https://docs.github.com/en/rest/releases/releases
type gitHubRelease struct {
	Tag       string    `json:"tag_name"`
	Published time.Time `json:"published_at"`
	Pre       bool      `json:"prerelease"`
	Draft     bool      `json:"draft"`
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
	r := Release{Tag: g.Tag, Published: g.Published.UTC(), Pre: g.Pre, draft: g.Draft}
	for _, a := range g.Assets {
		f := File{Name: a.Name, ID: a.ID, Size: a.Size, Downloads: a.Downloads, Uploaded: a.Uploaded.UTC()}
		if m := digestText.FindStringSubmatch(a.Digest); m != nil {
			f.SHA256 = m[1]
		}
		if a.State == "" || a.State == "uploaded" {
			r.Files = append(r.Files, f)
		}
	}
	return r
}

// gitLabRelease is a release at GitLab, whose files are links.
//
// https://docs.gitlab.com/api/releases/
type gitLabRelease struct {
	Tag       string    `json:"tag_name"`
	Published time.Time `json:"released_at"`
	Upcoming  bool      `json:"upcoming_release"`
	Assets    struct {
		Links []struct {
			ID     int64  `json:"id"`
			Name   string `json:"name"`
			URL    string `json:"url"`
			Direct string `json:"direct_asset_url"`
		} `json:"links"`
	} `json:"assets"`
}

func (g gitLabRelease) release() Release {
	r := Release{Tag: g.Tag, Published: g.Published.UTC(), draft: g.Upcoming}
	for _, link := range g.Assets.Links {
		f := File{ID: link.ID}
		if _, tag, name := Locate(link.Direct); tag == g.Tag && name != "" {
			f.Name = name
		} else if u, err := url.Parse(link.URL); err == nil && (u.Scheme == "https" || u.Scheme == "http") {
			// The name of a link may be a description, such as "Linux, 64 bits".
			if f.Name, f.URL = u.Path[strings.LastIndexByte(u.Path, '/')+1:], link.URL; !variables.HasExtension(f.Name) && !strings.Contains(link.Name, " ") {
				f.Name = cmp.Or(link.Name, f.Name)
			}
		}
		if f.Name != "" {
			r.Files = append(r.Files, f)
		}
	}
	return r
}

// readReleases reads releases, newest first, until enough returns true for a page, or else all. It reports
// whether the host has no others.
func readReleases(ctx context.Context, c *webapi.Client, p Project, enough func([]Release) bool) (list []Release, whole bool, err error) {
	bases, path := p.apis()
	if c.API != "" {
		bases = []string{c.API}
	}
	err = webapi.ErrMissing
	for _, c.API = range bases {
		switch {
		case p.OnGitLab():
			list, whole, err = readPages[gitLabRelease](ctx, c, path+"/releases?per_page=100", enough)
		case strings.HasSuffix(c.API, giteaAPI):
			list, whole, err = readPages[gitHubRelease](ctx, c, path+"/releases?limit=50", enough)
		default:
			list, whole, err = readPages[gitHubRelease](ctx, c, path+"/releases?per_page=100", enough)
		}
		if !errors.Is(err, webapi.ErrMissing) && !errors.Is(err, webapi.ErrFormat) {
			return list, whole && len(list) != gitHubListed, err
		}
	}
	c.API = ""
	return nil, false, err
}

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

// maxAdvisories limits the entries of a project. With more, no version is known to be safe.
const maxAdvisories = 1000

// readAdvisories reads the published advisories of a project. complete is false if its host has none of any project.
func readAdvisories(ctx context.Context, c *webapi.Client, p Project) (list []Advisory, complete bool, err error) {
	bases, path := p.apis()
	if len(bases) == 0 || p.OnGitLab() {
		return nil, false, nil
	}
	c.API = bases[len(bases)-1]
	all, _, err := webapi.Pages[gitHubAdvisory](ctx, c, path+"/security-advisories?state=published&per_page=100", nil)
	if errors.Is(err, webapi.ErrMissing) {
		return nil, false, nil
	}
	clean := func(text string) string {
		return event.Cut(catalog.Cleaned(strings.Join(strings.Fields(text), " ")), 300)
	}
	for _, a := range slices.DeleteFunc(all, func(a gitHubAdvisory) bool { return !a.Withdrawn.IsZero() }) {
		entry := Advisory{Advisory: catalog.Advisory{ID: clean(a.ID), Summary: clean(a.Summary), Severity: clean(a.Severity), Published: a.Published.UTC()}}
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
