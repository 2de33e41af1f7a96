package releases

import (
	"strings"

	"github.com/tallygate/tallygate/routing/event"
)

// IsCompanion reports whether a name is that of a checksum, a signature or another description of files.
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
