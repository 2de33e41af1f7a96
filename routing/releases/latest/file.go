package latest

import (
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/table/template"
)

const (
	// placeholder stands for the version in the URL of a file.
	placeholder = "~VERSION~"
	// numberPlaceholder stands for the version without the prefix of its tag; see [numberOf].
	numberPlaceholder = "~NUMBER~"
	// anyValue stands for a variable whose value is unknown. A URL that contains it resolves to the newest release, whether or not
	// the file exists there.
	anyValue = "~ANY~"
)

// file is the URL of a file with [placeholder] as its version.
type file string

// fileAt returns the file's URL at the match's origin with the given index. The match's version must be set to [placeholder]. ok is
// false if the origin's URL doesn't depend on the version.
func fileAt(m *table.Match, origin int) (f file, ok bool) {
	location, _, err := m.Location(origin)
	location, _, _ = strings.Cut(location, "?")
	return file(location), err == nil && strings.Contains(location, placeholder)
}

func (f file) at(version string) string {
	return fill(string(f), version, func(text string) string { return template.EncodePlus(url.PathEscape(text), "") })
}

// fill replaces the placeholders in text with the version, which it first passes through encode.
func fill(text, version string, encode func(string) string) string {
	if strings.Contains(text, numberPlaceholder) {
		text = strings.ReplaceAll(text, numberPlaceholder, encode(numberOf(version)))
	}
	return strings.ReplaceAll(text, placeholder, encode(version))
}

func unencoded(text string) string { return text }

// host returns the file's host. The rest of the URL may come from a client and isn't logged.
func (f file) host() string {
	u, err := url.Parse(string(f))
	if err != nil {
		return ""
	}
	return u.Host
}

// project returns the key of the file's project.
func (f file) project() string {
	p, _ := projectOf(f) // empty if the file has none
	return p.key()
}

// name returns the name under which a release lists the file, or "" for an archive of the sources.
func (f file) name() string {
	_, _, name := releases.Locate(string(f))
	return name
}

// maxSuffixes is how many companion suffixes are stripped from a name. Two cover a signed checksum, such as .sha256.asc, and each
// may cost a lookup.
const maxSuffixes = 2

// extensions are tried if a checksum's name omits the extension of the file that it describes, as with linux.sha256 and
// linux.tar.gz.
var extensions = []file{".tar.gz", ".zip", ".tar.xz", ".tgz"}

// subjects returns the files that may determine f's version, in the order in which they are tried. If f is a checksum or signature,
// the files that it may describe come first. The last element is always f itself.
func (f file) subjects() []file {
	list := []file{f}
	for range maxSuffixes {
		described := strings.TrimSuffix(string(list[0]), releases.CompanionSuffix(list[0].base()))
		if file(described) == list[0] || !strings.Contains(described, placeholder) {
			break
		}
		list = append([]file{file(described)}, list...)
	}

	stem := list[0]
	mayLackExtension := stem != f && !event.IsPackage(strings.ToLower(stem.base())) && !releases.IsCompanion(stem.base())
	if !mayLackExtension {
		return list
	}

	var archives []file
	for _, extension := range extensions {
		archives = append(archives, stem+extension)
	}
	return slices.Insert(list, 1, archives...)
}

// isGuess reports whether subject, one of [file.subjects], is only a guess, because f's name doesn't include the subject's extension.
func (f file) isGuess(subject file) bool { return !strings.HasPrefix(string(f), string(subject)) }

// subjectIn returns the first of f's [file.subjects] that the release contains, or else f.
func (f file) subjectIn(r *releases.Release, version string) file {
	for _, subject := range f.subjects() {
		if subject.isIn(r, version) {
			return subject
		}
	}
	return f
}

// isIn reports whether the release r, whose version is given, lists the file. r may be nil.
func (f file) isIn(r *releases.Release, version string) bool {
	return r != nil && r.File(f.names()(version)) != nil
}

// companions returns the usual checksums and signatures of a download.
func (f file) companions() []file {
	list := []file{f + ".sha256", f + ".sha512", f + ".asc"}
	for _, extension := range extensions {
		if stem, ok := strings.CutSuffix(string(f), string(extension)); ok {
			list = append(list, file(stem+".sha256"))
		}
	}
	return list
}

// base returns the last segment of the file's path, with a dummy version filled in.
func (f file) base() string { return path.Base(f.at("1.0")) }

// names returns a function that maps a version to the file's name in that version.
func (f file) names() func(version string) string {
	name := f.name()
	return func(version string) string { return fill(name, version, unencoded) }
}
