package container

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/distribution/reference"
)

// kind is an endpoint of the registry API.
type kind uint8

// The read endpoints of the distribution specification.
const (
	apiBase   kind = iota + 1 // end-1: /v2/
	manifest                  // end-3
	blob                      // end-2
	tags                      // end-8
	referrers                 // end-12
)

// String returns the kind as a label of metrics.
func (k kind) String() string {
	return [...]string{"other", "base", "manifest", "blob", "tags", "referrers"}[k]
}

// target is a parsed path under /v2/.
type target struct {
	kind      kind
	name      string // the repository, as the client calls it
	reference string // of manifests: a tag or a digest; of blobs and referrers: a digest
}

// byDigest reports whether the reference is a digest. A tag has no colon.
func (t target) byDigest() bool { return strings.IndexByte(t.reference, ':') >= 0 }

// isList reports whether the target is a list of tags or referrers. Only lists have a query.
func (t target) isList() bool { return t.kind == tags || t.kind == referrers }

// asksForReferrers reports whether the target is a list of referrers, or the tag that replaces it at registries without that API.
func (t target) asksForReferrers() bool {
	return t.kind == referrers || t.kind == manifest && referrersTag.MatchString(t.reference)
}

// rest returns the path after the repository, for a request to a registry. Tags and digests need no
// escaping.
func (t target) rest() string {
	switch t.kind {
	case manifest:
		return "manifests/" + t.reference
	case blob:
		return "blobs/" + t.reference
	case referrers:
		return "referrers/" + t.reference
	default:
		return "tags/list"
	}
}

// maxPath is the length of the longest accepted path, in bytes. A valid name (255 bytes) and
// reference fit even if every byte is escaped.
const maxPath = 2048

// parsePath splits an escaped path. Names and references are checked with the grammar of
// package reference, so that they can't change the meaning of a URL: no "..", no empty segment,
// no escaped slash.
func parsePath(escaped string) (target, error) {
	if escaped == "/v2" || escaped == "/v2/" {
		return target{kind: apiBase}, nil
	}

	rest, ok := strings.CutPrefix(escaped, "/v2/")
	if !ok {
		return target{}, refuse(http.StatusNotFound, codeUnsupported, "the registry API has no such path")
	}
	if len(rest) > maxPath {
		return target{}, refuse(http.StatusBadRequest, codeNameInvalid, "repository name or reference is too long")
	}

	if strings.IndexByte(rest, '%') >= 0 {
		// Some clients escape the colon of a digest. An escaped slash would
		// make one segment two.
		if strings.Contains(strings.ToLower(rest), "%2f") {
			return target{}, refuse(http.StatusBadRequest, codeNameInvalid, "the repository name must not contain an escaped slash")
		}
		decoded, err := url.PathUnescape(rest)
		if err != nil {
			return target{}, refuse(http.StatusBadRequest, codeNameInvalid, "invalid escape sequence in the path")
		}
		rest = decoded
	}

	if rest == "_catalog" {
		return target{}, refuse(http.StatusNotFound, codeUnsupported, "this registry does not list its repositories")
	}

	t, ok := splitPath(rest)
	if !ok {
		return target{}, refuse(http.StatusNotFound, codeUnsupported, "the registry API has no such path")
	}
	if !validName(t.name) {
		return target{}, refuse(http.StatusBadRequest, codeNameInvalid, "invalid repository name")
	}

	switch {
	case t.kind == tags:
		// The list of tags has no reference.
	case t.kind == manifest && !t.byDigest():
		if !validTag.MatchString(t.reference) {
			return target{}, refuse(http.StatusNotFound, codeManifestUnknown, "invalid tag")
		}
	case !validDigest(t.reference):
		return target{}, refuse(http.StatusBadRequest, codeDigestInvalid, "invalid digest")
	}
	return t, nil
}

// splitPath parses a path from its end, because a repository can have segments named "manifests" or
// "blobs".
func splitPath(path string) (target, bool) {
	if name, ok := strings.CutSuffix(path, "/tags/list"); ok {
		return target{kind: tags, name: name}, true
	}

	head, ref, ok := cutLast(path)
	if !ok {
		return target{}, false
	}
	name, word, ok := cutLast(head)
	if !ok {
		return target{}, false
	}

	t := target{name: name, reference: ref}
	switch word {
	case "manifests":
		t.kind = manifest
	case "blobs":
		t.kind = blob
	case "referrers":
		t.kind = referrers
	default:
		return target{}, false
	}
	return t, true
}

func cutLast(path string) (before, after string, ok bool) {
	i := strings.LastIndexByte(path, '/')
	if i < 0 {
		return "", path, false
	}
	return path[:i], path[i+1:], true
}

// validName checks a repository's name: path components of lower-case letters and digits, separated by
// one dot, one or two underscores or any number of dashes.
func validName(name string) bool {
	return len(name) <= reference.RepositoryNameTotalLengthMax && nameGrammar.MatchString(name)
}

var (
	nameGrammar   = regexp.MustCompile(`^[a-z0-9]+(?:(?:[./]|__?|-+)[a-z0-9]+)*$`)
	validTag      = regexp.MustCompile("^(?:" + reference.TagRegexp.String() + ")$")
	referrersTag  = regexp.MustCompile(`^sha(?:256|512)-[0-9a-f]{64}$`)
	digestGrammar = regexp.MustCompile("^(?:" + reference.DigestRegexp.String() + ")$")
)

// maxDigest is the length of the longest accepted digest, in bytes: the hex of SHA-512 and a long
// name of the algorithm.
const maxDigest = 256

// validDigest reports whether a digest is well-formed. It accepts any algorithm that the grammar allows, because a registry may
// support algorithms that we don't know. For SHA-256 and SHA-512, it also checks the length. The algorithm's name must be in
// lower case, as the image specification requires, although the grammar of references allows upper case.
func validDigest(digest string) bool {
	algorithm, encoded, _ := strings.Cut(digest, ":")
	switch algorithm {
	case "sha256":
		return len(encoded) == 64 && lowerHex(encoded)
	case "sha512":
		return len(encoded) == 128 && lowerHex(encoded)
	}
	return len(digest) <= maxDigest && algorithm == strings.ToLower(algorithm) && digestGrammar.MatchString(digest)
}

func lowerHex(s string) bool {
	return strings.Trim(s, "0123456789abcdef") == ""
}
