package variables

import (
	"path"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// notArtifacts are the extensions of pages and their parts, feeds and data files. On a path that the
// client chooses, these are requested by browsers, updaters, package managers that refresh a repository,
// and scanners.
var notArtifacts = setOf("htm html xhtml shtml php php5 asp aspx jsp cgi do " + // pages
	"css map png jpg jpeg gif svg webp avif ico woff woff2 ttf " + // their parts
	"xml rss atom rdf " + // feeds
	repositoryExtensions + " " +
	"json jsonl ndjson yml yaml toml ini conf cfg properties env csv tsv txt md log lock jlap msgpack index idx adb application")

// repositoryExtensions are those of the files that add a repository to a package manager.
const repositoryExtensions = "gpg asc key pub rsa repo list sources flatpakrepo"

// repositoryFiles aren't artifacts, even if their path has a version.
var repositoryFiles = setOf(repositoryExtensions)

// lists are the first words of files that list what a repository has, such as index-v1.jar.
var lists = setOf("index entry content artifacts packages compositecontent compositeartifacts summary mirrorlist metalink gpg inrelease")

// feeds are the words in the names of files that tell updaters and package managers what there is, such as
// beta-mac.yml. They are also published with each release, in the folder of its version.
var feeds = setOf("latest stable beta alpha nightly canary releases versions update updates updater appcast dist manifest " +
	"index p2 content artifacts compositecontent compositeartifacts packages")

// compressed are the extensions of compressed files.
var compressed = setOf("gz xz zst bz2 br")

func setOf(words string) map[string]bool {
	return slicesx.Set(strings.Fields(words))
}

// IsArtifact reports whether a path that the client chose, as with /* or {file}, is likely that of a
// file to download: it is a package, it has a version and is no feed, or its name isn't that of a page, data file or dot-file.
// A name without an extension must have a platform or be the package's. version is the event's; it
// only matters if it is in the path. data is true if the client asked for data, such as JSON.
func IsArtifact(escapedPath, version, packageName string, data bool) bool {
	name := strings.ToLower(path.Base(escapedPath))
	stem, extension := cutExtension(name)
	if compressed[extension] {
		if inner, what := cutExtension(stem); what != "" {
			stem, extension = inner, what
		}
	}
	isData := notArtifacts[extension]
	word, _, _ := strings.Cut(stem, "-")
	switch {
	case strings.HasSuffix(escapedPath, "/"), data && (isData || extension == "" && !isReleasedBuild(escapedPath, name)):
		return false
	case lists[word] && (extension == "" || extension == "jar" || compressed[extension]) && !HasVersion(name), strings.HasPrefix(name, "rpm-gpg-key"):
		return false
	case event.IsPackage(name) && name[0] != '.':
		return true
	case repositoryFiles[extension], isChannel(escapedPath, stem, extension, packageName):
		return false
	case isHash(stem), isData && extension != "yaml" && isFeed(stem): // manifest.yaml is for Kubernetes
		return false
	case HasVersion(escapedPath), isVersion(version) && strings.Contains(escapedPath, "/"+version+"/"):
		return true
	case isData, strings.Contains(escapedPath, "/."):
		return false
	}
	return extension != "" || isNamed(name, strings.ToLower(packageName)) || hasPlatform(strings.ToLower(escapedPath))
}

// isChannel reports whether a file names the newest version of a line. /linux/stable is a build, and stable.yaml is for Kubernetes.
func isChannel(escapedPath, stem, extension, packageName string) bool {
	switch {
	case !event.IsChannel(stem):
		return false
	case extension == "":
		return !hasPlatform(strings.ToLower(escapedPath)) && !isNamed(stem, strings.ToLower(packageName))
	}
	return notArtifacts[extension] && extension != "yaml"
}

// isReleasedBuild reports whether a path has a version, and its name in lower case has a program, a system and an
// architecture: /v1.2.0/rocket-linux-amd64. Updaters look up /1.1.0/linux-amd64, and npm /rocket-linux-x64.
func isReleasedBuild(escapedPath, name string) bool {
	system, arch, onlyPlatform := readWords(name)
	return system != "" && arch != "" && !onlyPlatform && HasVersion(escapedPath)
}

// HasExtension reports whether a path ends in a file name with an extension.
func HasExtension(file string) bool {
	_, extension := cutExtension(path.Base(file))
	return extension != ""
}

// cutExtension splits rocket.tgz. The end of rocket-1.2 is no extension.
func cutExtension(name string) (stem, extension string) {
	dot := strings.LastIndexByte(name, '.')
	if dot < 0 || strings.Trim(name[dot+1:], "0123456789") == "" {
		return name, ""
	}
	return name[:dot], name[dot+1:]
}

// isFeed reports whether a name without its extension has only words of [feeds], and platforms after them.
func isFeed(stem string) bool {
	found := false
	for word := range strings.FieldsFuncSeq(stem, isSeparator) {
		if found = found || feeds[word]; !found || !feeds[word] && word != "64" && !isPlatformWord(word) {
			return false
		}
	}
	return found
}

// isHash reports whether a name is a long hexadecimal number, or several, as in content-addressed repositories.
func isHash(name string) bool {
	return len(name) >= 32 && strings.Trim(name, "0123456789abcdef-") == "" && !strings.Contains(name[:32], "-")
}

// HasVersion reports whether a path has two numbers separated by a dot, as in 1.2.0.
func HasVersion(escapedPath string) bool {
	for i := 1; i < len(escapedPath)-1; i++ {
		if escapedPath[i] == '.' && isDigit(escapedPath[i-1]) && isDigit(escapedPath[i+1]) {
			return true
		}
	}
	return false
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// isNamed reports whether a file has the name of a package, or one has the first words of the other:
// "rocket" in the package rocket-cli.
func isNamed(file, packageName string) bool {
	short, long := file, packageName
	if len(short) > len(long) {
		short, long = long, short
	}
	rest, ok := strings.CutPrefix(long, short)
	return ok && short != "" && (rest == "" || isSeparator(rune(rest[0])))
}

// hasPlatform reports whether a part of a path, in lower case, is an operating system or an
// architecture.
func hasPlatform(escapedPath string) bool {
	system, arch, _ := readWords(escapedPath)
	return system != "" && system != "all" && system != "js" && system != "wasi" || arch != "" && arch != "all"
}
