package repeat

import (
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
)

// FlatpakRef is the header in which Flatpak names what it pulls, such as app/org.acme.Rocket/x86_64/stable.
const FlatpakRef = "Flatpak-Ref"

// IsOSTree reports whether a request is for an OSTree repository, from which one pull fetches many files.
func IsOSTree(e *event.Event, h http.Header) bool {
	return e.Client == "libostree" || len(h[FlatpakRef]) > 0
}

// InstallsCommit reports whether a request to an OSTree repository is for the content of an application, a runtime or a system.
// Translations, debug data and the catalog of applications don't qualify, because they are fetched along with such content, or
// during checks for updates.
func InstallsCommit(path, ref string) bool {
	kind, rest, _ := strings.Cut(ref, "/")
	id, _, _ := strings.Cut(rest, "/")

	isCatalog := ref != "" && kind != "app" && kind != "runtime"
	isExtension := strings.HasSuffix(id, ".Locale") || strings.HasSuffix(id, ".Debug") || strings.HasSuffix(id, ".Sources")
	if isCatalog || isExtension {
		return false
	}

	return strings.Contains(path, "/deltas/") || strings.HasSuffix(path, ".dirtree") || strings.HasSuffix(path, ".filez")
}
