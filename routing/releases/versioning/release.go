package versioning

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// shortAfterPrefix captures the rest of a tag such as distroless-1.4 or sha-4821937. [OfTag] finds no version there, but the tag
// belongs to the release 1.4 if the image has one.
var shortAfterPrefix = regexp.MustCompile(`^.*?[-_](v?[0-9]+(?:[-_.].*)?)$`)

// ReleaseKey returns the text that all recorded versions of one release have in common, in a package of the given type. It is the
// same for 1.5.0 and v1.5.0, and also for the tag 1.5.0-alpine, the file 1.5.0-1.el9 and the Python version 1.5+cpu.
func ReleaseKey(kind catalog.PackageType, recorded string) string {
	bare := strings.ToLower(catalog.BareVersion(recorded))
	switch kind {
	case catalog.Docker:
		if movingTag.MatchString(recorded) {
			return bare
		}
		version := cmp.Or(OfTag(recorded), extract(extract(recorded, shortAfterPrefix), beforeVariant))
		return cmp.Or(strings.ToLower(version), bare)
	case catalog.Python:
		return pythonRelease.ReplaceAllString(bare, "$1$2")
	case catalog.File:
		return WithoutBuild(bare)
	}
	return bare
}

// ReleaseKeySQL is [ReleaseKey] for a column.
func ReleaseKeySQL(kind catalog.PackageType, column string) string {
	bare := `regexp_replace(lower(` + column + `), '^v([0-9])', '\1')`
	switch kind {
	case catalog.Docker:
		short := extractSQL(extractSQL(column, shortAfterPrefix), beforeVariant)
		version := "coalesce(nullif(" + OfTagSQL(column) + ", ''), nullif(" + short + ", ''))"
		return "if(" + matchesSQL(column, movingTag) + ", " + bare + ", coalesce(lower(" + version + "), " + bare + "))"
	case catalog.Python:
		return "regexp_replace(" + bare + ", " + sqltext.Quote(pythonRelease.String()) + `, '\1\2')`
	case catalog.File:
		return extractSQL(bare, beforeBuild)
	}
	return bare
}

// IsReleaseName reports whether a text names a release as the Releases page does. 1.5.0 does, but v1.5.0 and the tag 1.5.0-alpine
// name only one of its spellings.
func IsReleaseName(kind catalog.PackageType, text string) bool {
	if text == "" || !isDigit(text[0]) {
		return false
	}
	if kind == catalog.Python {
		return !strings.Contains(text, "+")
	}
	return strings.EqualFold(ReleaseKey(kind, text), text)
}

// Covers reports whether withdrawing a version of a package also stops the downloads of a recorded version or tag. It looks only at
// the two texts; see also [Stops].
func Covers(p *catalog.Package, version, recorded string) bool {
	switch p.Type {
	case catalog.Docker:
		_, _, ok := CutTag(recorded, version)
		return ok
	case catalog.Python:
		return coversPython(version, recorded)
	case catalog.File:
		return coversFile(version, recorded)
	}
	return catalog.SameVersion(version, recorded)
}

// ForAdvisories returns a recorded version of a package in the form that is compared with the ranges of advisories.
func ForAdvisories(p *catalog.Package, recorded string) string {
	if p.Type != catalog.Docker {
		return recorded
	}

	version := OfTag(recorded)
	if strings.Count(version, ".") < 2 && !IsPreRelease(version) {
		return version + ".9999" // a moving tag such as 1.4 counts as the newest release of its line
	}
	return version
}
