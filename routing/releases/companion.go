package releases

import (
	"strings"

	"github.com/tallygate/tallygate/routing/event"
)

// IsCompanion reports whether a file name belongs to a checksum, a signature or another file that describes downloads.
func IsCompanion(name string) bool { return event.FileReason("/"+name, "") == event.Companion }

// CompanionSuffix returns what the name of a checksum or signature adds to the name of the file that it describes,
// such as ".sha256". It returns "" for other files, and for lists such as checksums.txt.
func CompanionSuffix(name string) string {
	if !IsCompanion(name) {
		return ""
	}

	for i := strings.LastIndexByte(name, '.'); i > 0; i = strings.LastIndexByte(name[:i], '.') {
		followsPackage := event.IsPackage(strings.ToLower(name[:i]))
		if followsPackage || IsCompanion("any.bin"+name[i:]) {
			return name[i:]
		}
	}
	return ""
}

// described returns a function that maps a version to the name of the file that a checksum or signature describes. The companion's
// name may omit that file's extension, as with linux.sha256 and linux.tar.gz. The extension is taken from the latest release that
// contains the companion.
func (k Known) described(companion func(version string) string, suffix string) func(version string) string {
	stem := func(version string) string { return strings.TrimSuffix(companion(version), suffix) }

	r := k.Latest(func(r *Release) bool { return r.File(companion(k.Version(r.Tag))) != nil })
	if r == nil {
		return stem
	}

	extension := r.extensionOf(stem(k.Version(r.Tag)))
	return func(version string) string { return stem(version) + extension }
}

// extensionOf returns the extension of the release's package or archive whose name is stem plus an extension, such as ".tar.gz". It
// returns "" if the release has no such file, or if a file is named exactly stem.
func (r *Release) extensionOf(stem string) string {
	if r.File(stem) != nil {
		return ""
	}

	for _, name := range r.Names() {
		rest, found := strings.CutPrefix(name, stem)
		isOneExtension := strings.LastIndexByte(strings.TrimPrefix(rest, ".tar"), '.') == 0
		if found && isOneExtension && event.IsPackage(strings.ToLower(rest)) {
			return rest
		}
	}
	return ""
}
