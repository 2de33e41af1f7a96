package operate

import (
	"net/http"
	"net/url"
	"slices"

	"github.com/tallygate/tallygate/cluster/safeguard"
)

// safeguardWarnings gives the API's warnings short names for the URL that follows a change. If the URL carried the texts, a
// crafted link could make the page show any message.
var safeguardWarnings = map[string]safeguard.Warning{"passphrase": safeguard.EarlierCatalogs, "paused": safeguard.StillPaused}

// resultURL returns the URL of a page that confirms a change and shows its warnings.
func resultURL(path, done string, warnings []string) string {
	var names []string
	for name, warning := range safeguardWarnings {
		if slices.Contains(warnings, string(warning)) {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	return path + "?" + url.Values{"done": {done}, "warning": names}.Encode()
}

// warningsInURL returns the warnings of a request for a [resultURL].
func warningsInURL(r *http.Request) (warnings []string) {
	for _, name := range r.URL.Query()["warning"] {
		if warning, ok := safeguardWarnings[name]; ok {
			warnings = append(warnings, string(warning))
		}
	}
	return warnings
}
