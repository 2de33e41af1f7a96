package variables

import (
	"path"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// pageExtensions are the file extensions of web pages, and of their styles, images and fonts.
const pageExtensions = "htm html xhtml shtml css xsl swf png jpg jpeg gif svg webp avif ico bmp woff woff2 ttf otf eot"

// generatorExtensions are the file extensions of server-side programs that generate pages. Some of these programs also send files.
const generatorExtensions = "php php5 asp aspx jsp cgi do"

var (
	pageParts      = setOf(pageExtensions)
	pageGenerators = setOf(generatorExtensions)

	// pageScripts are the extensions of scripts that are usually part of a website, but that a project may also offer for
	// download.
	pageScripts = setOf("js mjs pl action")

	// feedFormats are the extensions of files that programs typically poll. A file whose path contains a version isn't treated as
	// polled.
	feedFormats = setOf("json xml rss atom plist")

	// polledWords mark the names of files that clients poll for the latest version.
	polledWords = setOf("latest stable beta version versions appcast feed")

	// otherDownloads are the extensions of documents, disk images and models.
	otherDownloads = setOf("pdf epub img qcow2 vmdk vhdx ova uf2 hex gguf safetensors onnx parquet sqlite")

	dataSets = setOf("csv tsv jsonl")

	// scripts are the extensions that install scripts have.
	scripts = setOf("sh bash zsh ps1 bat cmd py")

	// programs are the extensions of programs that are neither packages nor archives.
	programs = setOf("bin run js mjs py wasm " + compressedExtensions)
)

// notArtifacts are the extensions of pages and their parts, feeds and data files. On a path that the
// client chooses, these are requested by browsers, updaters, package managers that refresh a repository,
// and scanners.
var notArtifacts = setOf(pageExtensions + " " + generatorExtensions + " map " +
	"xml rss atom rdf " + // feeds
	repositoryExtensions + " " +
	"json jsonl ndjson yml yaml toml ini conf cfg properties env csv tsv txt md log lock jlap msgpack index idx adb application")

// repositoryExtensions are the extensions of files that add a repository to a package manager.
const repositoryExtensions = "gpg asc key pub rsa repo list sources flatpakrepo"

// repositoryFiles is the set of repositoryExtensions. Such files aren't artifacts, even if their path contains a version.
var repositoryFiles = setOf(repositoryExtensions)

// lists contains the first words in the names of files that list a repository's contents, such as "index" for index-v1.jar.
var lists = setOf("index entry content artifacts packages compositecontent compositeartifacts summary mirrorlist metalink gpg inrelease")

// feeds are the words in the names of files that tell updaters and package managers which versions are available, such as
// beta-mac.yml. Such files are also published in each release's folder, so a version in the path doesn't make them downloads.
var feeds = setOf("latest stable beta alpha nightly canary releases versions update updates updater appcast dist manifest " +
	"index p2 content artifacts compositecontent compositeartifacts packages")

const compressedExtensions = "gz xz zst bz2 br"

var compressed = setOf(compressedExtensions)

func setOf(words string) map[string]bool {
	return slicesx.Set(strings.Fields(words))
}

// fileName is the last segment of a path, in lower case.
type fileName struct {
	whole           string
	stem, extension string // of rocket.csv.gz: rocket and csv
	isCompressed    bool   // a suffix such as .gz follows the extension
}

func readName(escapedPath string) fileName {
	n := fileName{whole: strings.ToLower(path.Base(escapedPath))}
	n.stem, n.extension = cutExtension(n.whole)

	if compressed[n.extension] {
		if stem, extension := cutExtension(n.stem); extension != "" {
			n.stem, n.extension, n.isCompressed = stem, extension, true
		}
	}
	return n
}

// kind returns the kind of file that the name and its extension suggest.
func (n fileName) kind() FileKind {
	isScript := n.extension == "sh" || n.extension == "ps1"
	isBuild := HasVersion(n.whole) || hasPlatform(n.whole) // Rocket-1.2-Linux.sh unpacks itself

	switch {
	case pageParts[n.extension], pageGenerators[n.extension]:
		return PageOrPart
	case notArtifacts[n.extension]:
		return Data
	case isScript && (n.isInstaller() || !isBuild):
		return InstallScript
	case n.isInstaller() && !isBuild && (n.extension == "" || n.extension == "py"):
		return InstallScript
	}
	return Program
}

func (n fileName) isInstaller() bool { return strings.HasPrefix(n.whole, "install") }

func (n fileName) isHTML() bool { return strings.Contains(n.extension, "htm") }

func (n fileName) isDataSet() bool {
	return dataSets[n.extension] || n.extension == "txt" && n.isCompressed
}

// isList reports whether a file lists the contents of a repository.
func (n fileName) isList() bool {
	word, _, _ := strings.Cut(n.stem, "-")
	hasFormatOfList := n.extension == "" || n.extension == "jar" || compressed[n.extension]
	return lists[word] && hasFormatOfList && !HasVersion(n.whole)
}

func (n fileName) hasPolledWord() bool {
	for word := range strings.FieldsFuncSeq(n.whole, isSeparator) {
		if polledWords[word] {
			return true
		}
	}
	return false
}

// MayBePolled reports whether the last segment of a URL or URL template contains a word such as "latest" and has no extension. It
// is much quicker than [Classify].
func MayBePolled(address string) bool {
	address, _, _ = strings.Cut(address, "?")
	n := readName(address)
	return n.extension == "" && n.hasPolledWord()
}

// NamesBuild reports whether a URL's query contains a version or a platform.
func NamesBuild(query string) bool {
	words := strings.NewReplacer("=", " ", "&", " ").Replace(strings.ToLower(query))
	return HasVersion(words) || hasPlatform(words)
}

// isChannel reports whether a file states the newest version of a release channel, as /stable or stable.txt does. It is false for
// /linux/stable, which is a build, and for stable.yaml, which is a Kubernetes manifest.
func isChannel(escapedPath, stem, extension, packageName string) bool {
	switch {
	case !event.IsChannel(stem):
		return false
	case extension == "":
		return !hasPlatform(strings.ToLower(escapedPath)) && !isNamed(stem, strings.ToLower(packageName))
	}
	return notArtifacts[extension] && extension != "yaml"
}

// isReleasedBuild reports whether a path contains a version, and the lower-case file name combines a program, a system and an
// architecture, as in /v1.2.0/rocket-linux-amd64. All parts are required, because similar paths are mere lookups: updaters
// request /1.1.0/linux-amd64, and npm requests /rocket-linux-x64.
func isReleasedBuild(escapedPath, name string) bool {
	return IsNameOfBuild(name) && HasVersion(escapedPath)
}

// HasExtension reports whether a path ends in a file name with an extension.
func HasExtension(file string) bool {
	_, extension := cutExtension(path.Base(file))
	return extension != ""
}

// HasKnownExtension reports whether a path ends in the extension of a package, a program, a script, a document or a checksum.
func HasKnownExtension(escapedPath string) bool {
	n := readName(escapedPath)
	isListed := n.isCompressed || programs[n.extension] || scripts[n.extension] || notArtifacts[n.extension] || otherDownloads[n.extension]
	return isListed || event.IsPackage(n.whole) || n.extension != "" && event.FileReason("/file."+n.extension, "") != ""
}

// cutExtension splits rocket.tgz into "rocket" and "tgz". Digits alone, as in rocket-1.2, aren't an extension.
func cutExtension(name string) (stem, extension string) {
	dot := strings.LastIndexByte(name, '.')
	if dot < 0 || strings.Trim(name[dot+1:], "0123456789") == "" {
		return name, ""
	}
	return name[:dot], name[dot+1:]
}

// isFeed reports whether stem, a file name without its extension, starts with a word from [feeds] and otherwise contains only
// such words and platform names.
func isFeed(stem string) bool {
	found := false
	for word := range strings.FieldsFuncSeq(stem, isSeparator) {
		if feeds[word] {
			found = true
			continue
		}

		isPlatformSuffix := found && (word == "64" || isPlatformWord(word))
		if !isPlatformSuffix {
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

// isNamed reports whether a file is named after a package: the names are equal, or the shorter name forms the first words of the
// longer, as with the file "rocket" in the package rocket-cli.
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
	isPortable := system == "all" || system == "js" || system == "wasi"
	namesSystem := system != "" && !isPortable
	namesArch := arch != "" && arch != "all"
	return namesSystem || namesArch
}
