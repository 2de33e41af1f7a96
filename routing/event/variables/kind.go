package variables

import (
	"cmp"
	"path"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
)

// FileKind is the category of a file. Its value is shown to users.
type FileKind string

// The kinds of files.
const (
	Program       FileKind = "program"
	InstallScript FileKind = "install script"
	Data          FileKind = "data file"
	PageOrPart    FileKind = "page" // also its styles, scripts, images and fonts
	Polled        FileKind = "polled file"
	Companion     FileKind = "companion file" // a signature, checksum or key
)

// Audience is the set of clients whose requests for a file count as downloads. Each audience includes the smaller ones.
type Audience uint8

// The audiences.
const (
	Nobody            Audience = iota
	Tools                      // such as curl, and mirrors
	ToolsAndLibraries          // also HTTP libraries, such as Python's urllib
	Everyone                   // also browsers and unknown clients
)

// File describes a requested file, or the file that a route always serves.
type File struct {
	Path   string // as requested, and escaped
	Target string // the escaped path at the origin; may be empty
	Chosen bool   // the client chose its name, as with /* or {file}

	Package string // the name of its package
	Version string // the event's version; it only matters if it is in the path

	// LookedUp is true if the client asked for data, such as JSON. It only matters if Chosen is true.
	LookedUp bool
}

// Classify returns the kind of a file, and the clients for which its name suggests a download.
//
// A name that the client chose may be any part of a website or a scanner's guess, so it must look like a download. A
// name that the owner wrote into a route is meant to be requested. Whether such a route counts depends on the other
// routes, so the routing table decides.
func Classify(f File) (FileKind, Audience) {
	reason := event.FileReason(f.Path, "")
	if reason == "" && !f.Chosen && !HasExtension(f.Path) {
		reason = event.FileReason(f.Target, "") // a short link, such as /key
	}

	switch {
	case reason == event.Companion, reason != "" && repositoryFiles[readName(cmp.Or(f.Target, f.Path)).extension]:
		return Companion, Nobody
	case reason != "":
		return Polled, Nobody
	case f.Chosen:
		return ClassifyChosen(f)
	}
	return classifyWritten(f)
}

// ClassifyChosen is like [Classify], for a name that the client chose. The caller must have checked that [event.FileReason]
// returns "" for the path.
func ClassifyChosen(f File) (FileKind, Audience) {
	n := readName(f.Path)
	isData := notArtifacts[n.extension]
	isLookup := f.LookedUp && (isData || n.extension == "" && !isReleasedBuild(f.Path, n.whole))

	switch {
	case strings.HasSuffix(f.Path, "/"):
		return PageOrPart, Nobody
	case isLookup, n.isList():
		return Polled, Nobody
	case event.IsPackage(n.whole) && n.whole[0] != '.':
		return Program, Everyone
	case repositoryFiles[n.extension], isHash(n.stem), strings.HasPrefix(n.whole, "rpm-gpg-key"):
		return Companion, Nobody
	case isChannel(f.Path, n.stem, n.extension, f.Package), isData && n.extension != "yaml" && isFeed(n.stem): // manifest.yaml is for Kubernetes
		return Polled, Nobody
	}

	// Parts of web pages don't count even if their path contains a version, because documentation is versioned too. The exception
	// is a file that is attached to a release: such a font or image is the project's product.
	isReleased := isOfRelease(f.Target) || isOfRelease(f.Path)
	if pageParts[n.extension] && !isReleased {
		return PageOrPart, Nobody
	}

	hasVersion := HasVersion(f.Path) || isVersion(f.Version) && strings.Contains(f.Path, "/"+f.Version+"/")
	switch {
	case hasVersion:
		return n.kind(), Everyone
	case strings.Contains(f.Path, "/."):
		return Data, Nobody
	case pageScripts[n.extension] && !isReleased:
		return PageOrPart, Tools
	case n.isDataSet():
		return Data, ToolsAndLibraries
	case n.isInstaller() && (n.extension == "yaml" || n.extension == "yml"):
		return InstallScript, ToolsAndLibraries
	case isData:
		return n.kind(), Nobody
	case n.extension != "", isNamed(n.whole, strings.ToLower(f.Package)), hasPlatform(strings.ToLower(f.Path)):
		return n.kind(), Everyone
	case n.isInstaller():
		return InstallScript, ToolsAndLibraries
	}
	return PageOrPart, Nobody
}

// classifyWritten classifies a file whose name is fixed by the route. It returns [Nobody] only for names such as latest-version.
func classifyWritten(f File) (FileKind, Audience) {
	target := cmp.Or(f.Target, f.Path)
	n := readName(target)

	both := strings.ToLower(f.Path + "/" + target)
	isBuild := HasVersion(both) || hasPlatform(both) || isOfRelease(target)

	switch {
	case event.IsPackage(n.whole), event.IsPackage(strings.ToLower(f.Path)) && !n.isHTML():
		return Program, Everyone
	case n.isHTML(), isReleasePage(target), strings.HasSuffix(target, "/") && n.extension == "":
		return PageOrPart, Everyone
	case n.kind() == InstallScript:
		return InstallScript, Everyone
	case feedFormats[n.extension] && !HasVersion(f.Path):
		return Polled, Everyone
	case isBuild && n.extension == "":
		return Program, Everyone
	case !isBuild && n.extension == "" && n.hasPolledWord():
		return Polled, Nobody
	case n.extension == "", !isBuild && pageGenerators[n.extension]:
		return PageOrPart, Everyone
	case notArtifacts[n.extension], !isBuild && !programs[n.extension]:
		return Data, Everyone
	}
	return Program, Everyone
}

// IsShellScript reports whether a path names a script for sh or PowerShell.
func IsShellScript(escapedPath string) bool {
	extension := path.Ext(escapedPath)
	return extension == ".sh" || extension == ".ps1"
}

// MayFetchBuild reports whether a path names a script that may download the program. That includes scripts of the kind
// [InstallScript], and names such as rocket-1.2-installer.sh, although such a script may embed the program instead.
func MayFetchBuild(escapedPath string) bool {
	n := readName(escapedPath)
	return n.kind() == InstallScript || scripts[n.extension] && strings.Contains(n.stem, "install")
}

// isOfRelease reports whether a path leads to a file that is attached to a release on GitHub, Gitea or GitLab.
func isOfRelease(escapedPath string) bool {
	_, rest, found := strings.Cut(escapedPath, "/releases/")
	if !found {
		return false
	}
	isGitLab := strings.Contains(escapedPath, "/-/releases/") && strings.Contains(rest, "/downloads/")
	return isGitLab || strings.HasPrefix(rest, "download/") || strings.HasPrefix(rest, "latest/download/")
}

// isReleasePage reports whether a path leads to the web page of a release.
func isReleasePage(escapedPath string) bool {
	dir, _ := path.Split(escapedPath)
	return strings.HasSuffix(dir, "/releases/tag/") || strings.HasSuffix(dir, "/-/releases/")
}
