package latest

import (
	"net/url"
	"path"
	"strings"

	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table/template"
)

const (
	// placeholder stands for the version in the URL of a file.
	placeholder = "~VERSION~"
	// anyValue stands for an unknown variable. The version is then that of the newest release, even
	// if the file doesn't exist.
	anyValue = "~ANY~"
)

// file is the URL of a file with [placeholder] as its version.
type file string

func (f file) at(version string) string {
	return strings.ReplaceAll(string(f), placeholder, template.EncodePlus(url.PathEscape(version), ""))
}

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

// maxSubjects allows for the signature of a checksum of a file. Each subject may cost a lookup.
const maxSubjects = 3

// subjects returns the files whose version f takes, in the order in which they are tried: the file that a checksum
// or signature describes, and last f itself.
func (f file) subjects() []file {
	list := []file{f}
	for len(list) < maxSubjects {
		described := strings.TrimSuffix(string(list[0]), releases.CompanionSuffix(path.Base(list[0].at("1.0"))))
		if file(described) == list[0] || !strings.Contains(described, placeholder) {
			break
		}
		list = append([]file{file(described)}, list...)
	}
	return list
}

// names returns a function that returns the file's name in a version.
func (f file) names() func(version string) string {
	name := f.name()
	return func(version string) string { return strings.ReplaceAll(name, placeholder, version) }
}
