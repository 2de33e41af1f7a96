package document

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func fileWithRoute(keys string) string {
	return "owner: acme\norganizations: [{name: acme}]\npackages:\n  - {name: p, type: file, first_match: true, " + keys + "}\n"
}

func TestKeysOfMovedDomainsSurviveAnExport(t *testing.T) {
	w := newTestCatalog(t)
	w.apply(fileWithRoute(`incoming_path: /, outgoing_url: "https://o.test/{version}/a.sh", version: 1.40, always_proxy: true, ` +
		`platform_urls: {windows: "https://o.test/{version}/a.ps1"}`))

	exported := w.export()
	for _, want := range []string{"first_match: true", `version: "1.40"`, "always_proxy: true", "a.ps1"} {
		assert.Contains(t, exported, want)
	}
	w.applyUnchanged(exported)
}

func TestErrorsOfShortLinks(t *testing.T) {
	const to = `outgoing_url: "https://o.test/{version}"`
	for keys, want := range map[string]string{
		`incoming_path: /a, ` + to:                                                 "or set the route's version to latest",
		`incoming_path: /a, version: newest, ` + to:                                `version: "newest" is neither latest nor a series`,
		`incoming_path: "/{version}", version: latest, ` + to:                      "version: has no effect, because the path has {version}",
		`incoming_path: /a, version: "{line}", ` + to:                              "version: uses {line}, which is not in the incoming path",
		`incoming_path: /a, version: latest, outgoing_url: "https://o.test/a"`:     "version: has no effect, because the outgoing URL has no {version}",
		`incoming_path: "/a/*", version: latest, outgoing_url: "https://o.test/*"`: "version: is only for templates",
		`incoming_path: /a, always_proxy: true`:                                    "always_proxy: requires an outgoing URL",

		`incoming_path: /a, version: latest, outgoing_url: "https://o.test", failover_origins: ["https://f.test/{version}"]`: "failover origin alone",

		`incoming_path: /a, platform_urls: {windows: "https://o.test/a"}`:                                   "platform_urls: requires an outgoing URL",
		`incoming_path: /a, outgoing_url: "https://o.test", platform_urls: {darwin: "https://o.test/a"}`:    `"darwin" is not a platform; use linux, macos or windows`,
		`incoming_path: /a, outgoing_url: "https://o.test", platform_urls: {windows: "https://o.test/{b}"}`: "platform_urls: uses {b}",
	} {
		_, problems := newTestCatalog(t).plan(fileWithRoute(keys))
		if assertOneProblem(t, problems, want, keys) {
			assert.Regexp(t, `^catalog\.yaml:4:`, problems[0], "position of the problem with %s", keys)
		}
	}
}
