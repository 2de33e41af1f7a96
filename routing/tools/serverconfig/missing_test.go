package serverconfig

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatOnlyANodeServesIsNamed(t *testing.T) {
	rules := tableOf(t, routes+`      - {incoming_path: /newest.zip, outgoing_url: "https://github.com/acme/cli/releases/latest/download/cli.zip"}
    installer: true
    apt: true
    withdrawn: [{version: 1.4.2, reason: Broken}]
`)
	for _, format := range Formats {
		var config strings.Builder
		require.NoError(t, Write(t.Context(), &config, rules, Options{Format: format}))

		got := strings.Join(Differences(config.String()), "\n")
		for _, want := range []string{"/install.sh and .ps1 of acme/", "/install/", "/apt/ of acme/", "also if that is withdrawn", "still list withdrawn versions"} {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %q is missing in\n%s", format, want, got)
			}
		}
	}
}
