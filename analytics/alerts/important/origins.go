package important

import (
	"cmp"
	"path"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// originsOf counts how often a package names each origin. An origin is a host or, for forges and registries, a host and a repository.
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

// urlParts captures the host and the path of a URL or a URL template. Browsers treat a backslash as a slash.
var urlParts = regexp.MustCompile(`^(?:[^/]*//)?(?:[^/\\?#]*@)?([^/\\?#]*)([^?#]*)`)

// repositories match a host and a path at a forge or a registry. The capture groups, joined, yield the host and the repository.
// The first pattern that matches is used. NAME stands for one segment of the path.
var repositories = slicesx.Map([]string{
	// Public forges.
	`(api\.github\.com/repos/NAME/NAME)`,
	`(api\.bitbucket\.org)/NAME/repositories(/NAME/NAME)`,
	`(NAME/api/(?:v4/projects|v1/repos/NAME|packages)/NAME|NAME/-/project/NAME)`,
	`((?:[\w-]+\.)*(?:github\.com|githubusercontent\.com|codeberg\.org|gitea\.com|bitbucket\.org|sr\.ht|huggingface\.co)(?:/NAME){1,2})`,
	`((?:[\w-]+\.)*sourceforge\.net(?:/projects?|/p|/sourceforge)?/NAME)`,
	`(.+?)/-/`, // GitLab with its subgroups, and npm
	`(gitlab\.com(?:/NAME){1,2})`,

	// Registries.
	`(NAME/v2/.+?)/(?:blobs|manifests)/`,
	`(static\.crates\.io/crates/NAME|NAME/maven2(?:/[a-z][^/]*)+)`,
	`((?:cdn\.jsdelivr\.net/(?:npm|gh/NAME)|unpkg\.com)(?:/@NAME)?/[^/@]+)`,

	// Forges on any host.
	`(.+?)/(?:releases/(?:download|latest)|(?:raw|media)/(?:branch|tag|commit))/`,
	`(NAME/NAME/NAME)/(?:archive|raw)/`,
}, func(pattern string) *regexp.Regexp {
	return regexp.MustCompile("^" + strings.ReplaceAll(pattern, "NAME", "[^/]+"))
})

// fromVersion matches the rest of a path, starting at the first folder named like a version. That part never belongs to a
// repository's name.
var fromVersion = regexp.MustCompile(`/v?[0-9]+\.[0-9].*`)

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
			return fromVersion.ReplaceAllString(strings.Join(m[1:], ""), "")
		}
	}
	return host
}
