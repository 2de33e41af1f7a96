package catalog

import (
	"cmp"
	"strings"
	"unique"

	"github.com/distribution/reference"
)

// Image describes where the image of a docker package is hosted.
type Image struct {
	// Name is the repository in the address that clients use: DOMAIN/Name. Default: Repository.
	Name       string `json:"name,omitempty"`
	Registry   string `json:"registry"`   // host[:port] of the backend registry
	Repository string `json:"repository"` // repository at the backend

	// FailoverRegistries are other registries with the same repository.
	FailoverRegistries []string `json:"failover_registries,omitempty"`

	// Mirrors are further registries for certain clients. Since format 3.
	Mirrors []Mirror `json:"mirrors,omitempty"`

	// AlwaysProxy prevents manifests from being redirected.
	AlwaysProxy bool `json:"always_proxy,omitempty"`

	// PlainHTTP uses HTTP instead of HTTPS for the registry. Only operators may set it.
	PlainHTTP bool `json:"plain_http,omitempty"`

	PrivatePulls
}

// PrivatePulls defines whether clients may pull private images, and which servers get their
// credentials.
type PrivatePulls struct {
	// AllowPrivatePulls forwards clients' credentials to the token server of the registry.
	// Otherwise, no credentials are forwarded.
	AllowPrivatePulls bool `json:"allow_private_pulls,omitempty"`

	// TokenHost is the host[:port] of the token server that may get credentials. It may be empty if the token server runs on the
	// registry's host, or is the known token server of a public registry.
	TokenHost string `json:"token_host,omitempty"`

	// ServeStored serves the image to clients with a gateway token who may read the owner's packages. The gateway pulls it with
	// the owner's [Credential] for the registry, in which ServePrivate must be set.
	ServeStored bool `json:"serve_with_stored_credentials,omitempty"`
}

// MayNeedCredentials reports whether the images may be private, so that the registry may refuse an anonymous client.
func (p *PrivatePulls) MayNeedCredentials() bool {
	return p.AllowPrivatePulls || p.ServeStored
}

// check checks the token server. prefix begins the names of the fields in errors.
func (p *PrivatePulls) check(c *checker, prefix string) {
	if p.TokenHost == "" {
		return
	}
	if !p.AllowPrivatePulls {
		c.fail(prefix+"token_host", CodeFieldNotForType, "has no effect unless allow_private_pulls is true")
		return
	}

	p.TokenHost = c.registry(prefix+"token_host", p.TokenHost)
}

// PublicName returns the repository in the address that clients use.
func (i *Image) PublicName() string {
	return cmp.Or(i.Name, i.Repository)
}

// Registries returns the hosts of all registries, in this order: the main registry, the failover registries, the mirrors.
func (i *Image) Registries() []string {
	list := originsOf(i.Registry, i.FailoverRegistries, i.Mirrors)
	for j, s := range list {
		list[j], _, _ = strings.Cut(s, "/")
	}
	return list
}

// checked checks the image and returns a copy to store.
func (i *Image) checked(c *checker, before *Package) *Image {
	img := *i
	img.Registry = c.registry("image.registry", img.Registry)
	c.imageName("image.repository", img.Repository)
	if img.Name != "" {
		c.imageName("image.name", img.Name)
		if img.Name == img.Repository {
			img.Name = img.Repository // share the memory
		}
	}

	if c.count("image.failover_registries", len(img.FailoverRegistries), MaxFailovers, "failover registries", "remove some") {
		img.FailoverRegistries = append([]string(nil), img.FailoverRegistries...)
		for j, r := range img.FailoverRegistries {
			img.FailoverRegistries[j] = c.registry(at("image.failover_registries", j, ""), r)
		}
	}
	img.Mirrors = c.mirrors("image.mirrors", img.Mirrors, c.imageMirror)

	img.PrivatePulls.check(c, "image.")

	wasPlain := before != nil && before.Image != nil && before.Image.PlainHTTP
	c.operatorOnly("image.plain_http", img.PlainHTTP && !wasPlain)
	return &img
}

// imageMirror checks the [Mirror.Origin] of an image, and returns what to store.
func (c *checker) imageMirror(field, origin string) string {
	if strings.Contains(origin, "://") {
		c.fail(field, CodeRegistryInvalidCharacters, "must be a registry without a scheme, such as registry.example, or with the repository there")
		return origin
	}

	host, repository, found := strings.Cut(origin, "/")
	if !found {
		return c.registry(field, origin)
	}

	c.imageName(field, repository)
	return c.registry(field, host) + "/" + repository
}

// registry checks the host[:port] of a registry. It returns a string that is shared with other
// images, because most use a few registries.
func (c *checker) registry(field, s string) string {
	switch {
	case s == "":
		c.fail(field, CodeRegistryIsEmpty, "must name the registry, such as docker.io or ghcr.io")
		return s
	case !c.text(field, s, MaxNameBytes):
		return s
	case strings.ContainsAny(s, "/@?#"):
		c.fail(field, CodeRegistryInvalidCharacters, "must be a host, or host:port, without a scheme or path")
		return s
	case strings.ToLower(s) != s:
		c.fail(field, CodeRegistryInvalidCharacters, "must be in lower case: write %s", quoted(strings.ToLower(s)))
		return s
	}

	if err := checkHostPort(s); err != nil {
		c.fail(field, CodeRegistryInvalidCharacters, "%s", err)
		return s
	}
	return unique.Make(s).Value()
}

// imageName checks a repository name by the grammar of distribution/reference
// (path-component with "/" between, in lower case).
func (c *checker) imageName(field, name string) {
	switch {
	case len(name) > MaxImageNameBytes:
		c.fail(field, CodeImageNameTooLong, "is %d bytes long, but the limit is %d", len(name), MaxImageNameBytes)
		return
	case name == "":
		c.fail(field, CodeImageNameEmptySegments, "must not be empty")
		return
	case name[0] == '/' || name[len(name)-1] == '/' || strings.Contains(name, "//"):
		c.fail(field, CodeImageNameEmptySegments, "%s has an empty segment; use a name such as acme/app", quoted(name))
		return
	}

	// Without a host before the name, its first segment could look like one.
	named, err := reference.WithName("registry.invalid/" + name)
	if err != nil || reference.Path(named) != name {
		c.fail(field, CodeImageNameInvalidCharacters,
			"%s is not an image name; use only a-z, 0-9, \".\", \"_\", \"-\" and \"/\", without a tag or digest", quoted(name))
	}
}

// maxPatternWildcards limits the number of stars and braces in a pattern, and so the cost of matching
// it.
const maxPatternWildcards = 15

// imagePattern checks the pattern of a collection: an image name whose segments
// may hold "*" (anything within the segment), "**" (alone in its segment: any
// number of segments) and "{a, b}" (one of these).
func (c *checker) imagePattern(field, pattern string) {
	invalid := func(format string, args ...any) {
		c.fail(field, CodePatternIsInvalid, format, args...)
	}
	isForbidden := func(r rune) bool { return !isLowerAlphanumeric(r) && !strings.ContainsRune("._-/*{}, ", r) }

	switch {
	case pattern == "":
		c.fail(field, CodePatternIsEmpty, "must not be empty; use \"**\" to match every image")
		return
	case !c.text(field, pattern, MaxImageNameBytes):
		return
	case strings.ContainsFunc(pattern, isForbidden):
		c.fail(field, CodePatternInvalidCharacters,
			"%s contains characters that are not allowed; use only a-z, 0-9, \".\", \"_\", \"-\", \"/\", \"*\" and \"{a, b}\"", quoted(pattern))
		return
	}

	wildcards := strings.Count(strings.ReplaceAll(pattern, "**", "*"), "*") + strings.Count(pattern, "{")
	if wildcards > maxPatternWildcards {
		invalid("has %d stars and braces; a pattern has at most %d", wildcards, maxPatternWildcards)
		return
	}

	for segment := range strings.SplitSeq(pattern, "/") {
		switch {
		case segment == "":
			invalid("has an empty segment; write it like acme/*")
			return
		case segment == "**":
			continue
		case strings.Contains(segment, "**"):
			invalid("%s: \"**\" must be alone between slashes", quoted(segment))
			return
		case !hasValidAlternatives(segment):
			invalid("%s: alternatives must have the form {a, b}, within one segment, without stars or nested braces", quoted(segment))
			return
		}
	}
}

// hasValidAlternatives reports whether the braces in one segment of a pattern have the form {a, b}.
func hasValidAlternatives(segment string) bool {
	for {
		before, rest, found := strings.Cut(segment, "{")
		if strings.ContainsAny(before, "}, ") {
			return false
		}
		if !found {
			return true
		}

		inside, after, closed := strings.Cut(rest, "}")
		if !closed || strings.ContainsAny(inside, "{*") {
			return false
		}

		for alternative := range strings.SplitSeq(inside, ",") {
			alternative = strings.TrimSpace(alternative)
			if alternative == "" || strings.Contains(alternative, " ") {
				return false
			}
		}
		segment = after
	}
}

// minPrefix is the minimum number of letters and digits in the first segment of a pattern with a
// star.
const minPrefix = 3

// matchesMostOwners reports whether a pattern matches images of nearly all owners of a registry,
// because its first segment has a star and hardly any other characters. A host with such a
// collection is a relay for the whole registry.
func matchesMostOwners(pattern string) bool {
	first, _, _ := strings.Cut(pattern, "/")
	if !strings.Contains(first, "*") {
		return false
	}

	// Count only one list of alternatives, with its shortest element: several lists of single
	// letters could match any prefix.
	outsideBraces, bestList := 0, 0
	for rest := first; rest != ""; {
		before, after, _ := strings.Cut(rest, "{")
		inside, next, _ := strings.Cut(after, "}")
		outsideBraces += letters(before)

		shortest := minPrefix
		for alternative := range strings.SplitSeq(inside, ",") {
			shortest = min(shortest, letters(alternative))
		}
		bestList = max(bestList, shortest)
		rest = next
	}
	return outsideBraces+bestList < minPrefix
}

// letters returns the number of letters and digits in a part of a pattern.
func letters(s string) (n int) {
	for _, r := range s {
		if isLowerAlphanumeric(r) {
			n++
		}
	}
	return n
}
