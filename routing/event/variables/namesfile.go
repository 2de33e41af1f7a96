package variables

import (
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
)

// A browser sends the same request for a page as for a download, so only the address can tell the two apart.

// NamesFile reports whether a path ends in the name of a file other than HTML. Pages have versions and platforms in their paths
// too, so a name without an extension must be that of a build.
func NamesFile(escapedPath, packageName string) bool {
	if escapedPath == "" || strings.HasSuffix(escapedPath, "/") || isReleasePage(escapedPath) {
		return false
	}

	escapedPath = strings.TrimSuffix(escapedPath, "/download") // as at SourceForge
	n := readName(escapedPath)
	switch {
	case isOfRelease(escapedPath), event.IsPackage(strings.TrimRight(n.whole, ".0123456789")): // also a part, such as .7z.001
		return true
	case n.hasFormat():
		return !n.isHTML()
	}
	escapedPath = strings.ToLower(escapedPath)
	return isDownloadLink(escapedPath) || namesProgram(escapedPath, n.whole, strings.ToLower(packageName))
}

// isDownloadLink reports whether a lower-case path names a product and its platform below a folder of downloads, as
// /downloads/client/darwin does. With a platform alone, as in /downloads/linux, it is usually a page.
func isDownloadLink(escapedPath string) bool {
	folder, rest, _ := strings.Cut(strings.TrimPrefix(escapedPath, "/"), "/")
	_, _, onlyPlatform := readWords(rest)
	return downloadFolders[folder] && hasPlatform(rest) && !onlyPlatform && !strings.Contains(rest, "-on-")
}

// hasFormat reports whether the text after the last dot is a real extension, unlike that of rocket-1.2-is-out, 1.2.x or rocket.dev.
func (n fileName) hasFormat() bool {
	isPartOfVersion := n.extension == "x" || startsWithNumber(n.extension) || slices.Contains(PreReleaseWords, strings.TrimRight(n.extension, "0123456789"))
	continuesVersion := n.stem != "" && isDigit(n.stem[len(n.stem)-1]) && isPartOfVersion
	return n.extension != "" && !continuesVersion && !domainEndings[n.extension] && !strings.ContainsAny(n.extension, "-_%+")
}

var (
	domainEndings   = setOf("com org net dev io social")
	downloadFolders = setOf("download downloads dl d redir redirect")

	// fileParameters and platformParameters are the names of parameters by which download pages select a file.
	fileParameters     = setOf("file filename file_name f path obj object asset artifact download")
	platformParameters = setOf("os platform system arch architecture target")
)

// namesProgram reports whether a lower-case path without an extension is that of a program: /tool-linux-amd64, or for the package
// rocket, /rocketctl-linux and /linux/amd64/rocketd.
func namesProgram(escapedPath, name, packageName string) bool {
	if strings.Contains(name, "-on-") { // running-on-linux-arm64
		return false
	}
	if IsNameOfBuild(name) {
		return true
	}

	firstWord, _, _ := strings.Cut(packageName, "-")
	endsInPlatform := hasPlatform(name[strings.LastIndexFunc(name, isSeparator)+1:])
	folderSystem, folderArch, _ := readWords(path.Dir(escapedPath))
	isInFolderOfBuild := folderSystem != "" && (folderArch != "" || name == packageName)
	return strings.HasPrefix(name, firstWord) && (endsInPlatform || isInFolderOfBuild)
}

// IsNameOfBuild reports whether a lower-case name has a program, a system and a processor, as rocket-linux-amd64 does.
func IsNameOfBuild(name string) bool {
	system, arch, onlyPlatform := readWords(name)
	return system != "" && arch != "" && !onlyPlatform
}

// QueryNamesFile reports whether a parameter of a query is a file's name, or selects a build by its platform. Visitors bring
// parameters such as ref=bun.sh, so a value alone decides only if it is a package or an archive.
func QueryNamesFile(query string) bool {
	values, _ := url.ParseQuery(query) // it returns the parameters that are valid
	for name, list := range values {
		name, n := lower(name), readName(list[0])
		isFile := event.IsPackage(n.whole) || fileParameters[name] && n.hasFormat() && !n.isHTML()
		if isFile || platformParameters[name] && list[0] != "" {
			return true
		}
	}
	return false
}
