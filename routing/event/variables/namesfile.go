package variables

import (
	"net/url"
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

	n := readName(escapedPath)
	switch {
	case isOfRelease(escapedPath), event.IsPackage(n.whole):
		return true
	case n.hasFormat():
		return !n.isHTML()
	}
	return namesProgram(strings.ToLower(escapedPath), n.whole, strings.ToLower(packageName))
}

// hasFormat reports whether the text after the last dot is a real extension, unlike that of rocket-1.2-is-out or 1.2.x.
func (n fileName) hasFormat() bool {
	continuesVersion := n.stem != "" && isDigit(n.stem[len(n.stem)-1]) && (n.extension == "x" || startsWithNumber(n.extension))
	return n.extension != "" && !continuesVersion && !strings.ContainsAny(n.extension, "-_%+")
}

// namesProgram reports whether a lower-case path without an extension is that of a program: /rocket-linux-amd64, or for the package
// rocket, /rocket-linux and /linux/amd64/rocket.
func namesProgram(escapedPath, name, packageName string) bool {
	system, arch, onlyPlatform := readWords(name)
	if system != "" && arch != "" {
		return !onlyPlatform && !strings.Contains(name, "-on-") // running-on-linux-arm64
	}

	firstWord, _, _ := strings.Cut(packageName, "-")
	rest, isOwn := strings.CutPrefix(name, packageName)
	if !isOwn {
		rest, isOwn = strings.CutPrefix(name, firstWord)
	}
	_, _, onlyPlatformFollows := readWords(rest)
	return isOwn && onlyPlatformFollows && hasPlatform(escapedPath)
}

// QueryNamesFile reports whether a parameter of a query is a file's name, or selects a build by its platform. Other values with
// a dot are often domains, so only known extensions count.
func QueryNamesFile(query string) bool {
	values, _ := url.ParseQuery(query) // it returns the parameters that are valid
	for name, list := range values {
		value := lower(list[0])
		n := readName(list[0])

		_, _, isPlatform := readPlatform(value)
		selectsBuild := isPlatform && hasPlatform(value)
		isFile := event.IsPackage(n.whole) || programs[n.extension] || scripts[n.extension] || dataSets[n.extension] || n.extension == "pdf"
		if (selectsBuild || isFile) && !strings.HasPrefix(name, "utm_") {
			return true
		}
	}
	return false
}
