package important

import (
	"cmp"
	"path"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// originsOf counts how often a package names each origin. An origin is a host, at forges and registries with its repository.
func originsOf(p *catalog.Package) map[string]int {
	origins := map[string]int{}
	for i := range p.Routes {
		for _, target := range p.Routes[i].Targets() {
			origins[originOfURL(target)]++
		}
	}

	if image := p.Image; image != nil {
		for _, registry := range append([]string{image.Registry}, image.FailoverRegistries...) {
			origins[registry+"/"+image.Repository]++
		}
		for _, mirror := range image.Mirrors {
			registry, repository, _ := strings.Cut(mirror.Origin, "/")
			origins[registry+"/"+cmp.Or(repository, image.Repository)]++
		}
	}

	if index := p.Index; index != nil {
		for _, url := range index.Indexes() {
			origins[originOfURL(url)+"/"+index.Project]++
		}
		for _, file := range index.Files {
			origins[originOfURL(file.URL)]++
		}
	}
	return origins
}

// urlParts has the host and the path of a URL or its template in its groups. Browsers take a backslash for a slash.
var urlParts = regexp.MustCompile(`^(?:[^/]*//)?(?:[^/\\?#]*@)?([^/\\?#]*)([^?#]*)`)

// repositories match a host and a path at a forge. Their group ends with the repository. The first one that matches decides.
var repositories = []*regexp.Regexp{
	regexp.MustCompile(`^([^/]+/api/(?:v4/projects|v1/repos/[^/]+|packages)/[^/]+)`), // GitLab, Gitea and Forgejo
	regexp.MustCompile(`^(api\.github\.com/repos/[^/]+/[^/]+|cdn\.jsdelivr\.net/gh/[^/]+/[^/@]+)`),
	regexp.MustCompile(`^((?:[\w-]+\.)*(?:github\.com|githubusercontent\.com|codeberg\.org|bitbucket\.org|sourceforge\.net|sr\.ht|huggingface\.co)(?:/[^/]+){1,2})`),
	regexp.MustCompile(`^(.+?)/-/`), // GitLab with its subgroups, and npm
	regexp.MustCompile(`^(gitlab\.com(?:/[^/]+){1,2})`),
	regexp.MustCompile(`^(.+?)/(?:releases/(?:download|latest)|(?:raw|media)/(?:branch|tag|commit))/`), // forges on any host
	regexp.MustCompile(`^([^/]+/[^/]+/[^/]+)/archive/`),
}

// originOfURL returns the origin of a URL or its template, without credentials, versions and names of files.
func originOfURL(url string) string {
	parts := urlParts.FindStringSubmatch(strings.ToLower(url))
	host := parts[1]
	if host == "www.github.com" {
		host = "github.com"
	}

	// Clients resolve /acme/rocket/../../other/rocket before they send it.
	resolved := path.Clean("/" + strings.NewReplacer("%2e", ".", `\`, "/").Replace(parts[2]))

	for _, pattern := range repositories {
		if m := pattern.FindStringSubmatch(host + resolved + "/"); m != nil {
			return m[1]
		}
	}
	return host
}
