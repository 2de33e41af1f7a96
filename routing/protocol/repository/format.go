package repository

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/distro"
)

// format contains everything that differs between apt and rpm repositories.
type format interface {
	// isPackage reports whether a released file belongs in the repository, by its name.
	isPackage(name string) bool
	// headEnd returns how many bytes at the start of a file contain its metadata, or 0 if the file has another format.
	headEnd(h *head) int
	read(h *head, sha256 string) Content

	// builtFor returns the distribution that is mentioned in a file's name or version, or "".
	builtFor(file string, c Content) string
	// furtherDistributions returns the additional distributions that need their own lists, given the distributions that have builds.
	furtherDistributions(built []string) []string
	// offers returns the files that each distribution gets, the preferred ones first.
	offers(all []*alternatives, distributions []string) map[string][]*Entry

	listText(stanzas []string) string
	// signList returns the signed file that gives clients a package list's checksum, such as InRelease for apt.
	signList(l *list, date time.Time, key openpgp.Key) (string, error)
	newKey() *packet.Config
	// signingKey returns the primary key or subkey to sign with, or an error that explains why clients would reject the key.
	signingKey(e *openpgp.Entity) (openpgp.Key, error)

	// file implements [Index.File]. folder is a distribution's folder, such as "bookworm/", or empty.
	file(x *Index, url, folder, path string) (text string, ok bool)
	// poolPath matches the path of a package file. Its groups are the SHA-256, the package's name and the architecture.
	poolPath() *regexp.Regexp
}

var formats = map[catalog.Repository]format{catalog.Apt: apt{}, catalog.RPM: rpm{}}

// distributionFolder matches the folder of a distribution at the start of a path in a repository.
var distributionFolder = regexp.MustCompile(`^[a-z][A-Za-z0-9.-]{0,39}/`)

// reservedFolders are never treated as a distribution's folder. "dists/" is among them because apt requests
// dists/stable/InRelease if its source is misconfigured as "deb URL stable main". If apt got our flat suite's InRelease there,
// the update would succeed but find no packages.
var reservedFolders = []string{"pool/", "dists/", Stable + "/", Next + "/"}

// keysPath matches the file with the public keys.
var keysPath = regexp.MustCompile(`^\w[\w.-]*\.asc$`)

// cutDistribution splits a path in a repository into the folder of a distribution, such as "bookworm/", and the rest. The
// folder may be absent. It may have any name, so that a project's instructions also work on a new distribution.
func cutDistribution(path string) (folder, rest string) {
	folder = distributionFolder.FindString(path)
	if slices.Contains(reservedFolders, folder) {
		return "", path
	}
	return folder, path[len(folder):]
}

// File returns the content of the file at a path in a repository. url is the repository's URL. The files that clients save (keys,
// .sources and .repo) are served under any name, so that install instructions keep working after the owner is renamed.
func (x *Index) File(path, url string) (text string, ok bool) {
	folder, path := cutDistribution(path)
	if keysPath.MatchString(path) {
		return x.Keys + "\n", true
	}
	return x.format.file(x, url, folder, path)
}

// Pooled holds the information in the path of a package file below pool/.
type Pooled struct {
	SHA256, Name, Arch string

	Distribution distro.Distribution // only for apt, from the path's folder; dnf names its distribution in the User-Agent
}

// AllArchitectures is the [Pooled.Arch] of a package that runs everywhere.
const AllArchitectures = "all"

// ParsePoolPath reads the escaped path of a request, and reports whether the path leads to a package file.
func ParsePoolPath(kind catalog.Repository, path string) (file Pooled, ok bool) {
	folder, path := cutDistribution(strings.TrimPrefix(path, kind.Folder()))
	m := formats[kind].poolPath().FindStringSubmatch(path)
	if m == nil {
		return file, false
	}

	name, err := url.PathUnescape(m[2]) // clients escape the + of names such as librocket++
	file = Pooled{SHA256: m[1], Name: name, Arch: m[3]}
	if file.Arch == "noarch" {
		file.Arch = AllArchitectures
	}

	codename := strings.TrimSuffix(folder, "/")
	if kind == catalog.Apt && !distro.IsDerivative(codename) {
		file.Distribution = distro.Named(codename)
	}
	return file, err == nil
}
