package latest

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/releases"
)

// Locations returns the URLs that a released file would have at its host if its version were "latest". A link that is routed to
// such a URL follows new releases. Locations returns nil if the file's name changes in more than its version.
func Locations(k releases.Known, r *releases.Release, name string) []string {
	version := k.Version(r.Tag)
	before := k.Latest(func(other *releases.Release) bool { return other != r && hasFiles(other) })

	names := []string{name}
	if before.File(name) == nil { // a name that is the same in both releases contains no version: the 3 in k3s isn't version 3
		if before != nil && differsInNumbers(before, replaceVersion(name, numberOf(version), numberOf(k.Version(before.Tag)))) {
			return nil
		}

		// Try the version both without and with its prefix, such as "v", because a route that inserts {version} into the file
		// name inserts the prefix too.
		names = slices.Compact([]string{replaceVersion(name, numberOf(version), Name), replaceVersion(name, version, Name)})
	}

	var locations []string
	for _, name := range names {
		locations = append(locations, k.Project.URL(&releases.Release{Tag: k.Before + Name + k.After}, &releases.File{Name: name}))
	}
	return locations
}

// numbers matches dates, build numbers and the hashes of commits.
var numbers = regexp.MustCompile(`[0-9a-f]{7,}|[0-9]+`)

// differsInNumbers reports whether a release lacks the named file, but contains a file whose name differs only in its numbers.
func differsInNumbers(r *releases.Release, name string) bool {
	shape := numbers.ReplaceAllString(name, "0")
	hasShape := func(other string) bool { return numbers.ReplaceAllString(other, "0") == shape }
	return r.File(name) == nil && slices.ContainsFunc(r.Names(), hasShape)
}

// replaceVersion replaces a version in a name, except where it is a part of a longer number, as 2.3 is in glibc2.31.
func replaceVersion(name, version, with string) string {
	withDigits := regexp.MustCompile(`[0-9]*` + regexp.QuoteMeta(strings.ToValidUTF8(version, "")) + `[0-9]*`)
	return withDigits.ReplaceAllStringFunc(name, func(found string) string {
		if found == version {
			return with
		}
		return found
	})
}
