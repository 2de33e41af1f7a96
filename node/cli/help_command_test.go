package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/node/version"
)

func TestHelpIsACommand(t *testing.T) {
	for _, tt := range []struct {
		line, want string
		code       int
	}{
		{"", "Get started:", exitUsage},
		{"help", "Get started:", exitDone},
		{"help run", "Settings that most people need:", exitDone},
		{"help domain add", "Usage: tallygate domain add", exitDone},
		{"help bakup", `did you mean "backup"`, exitUsage},
		{"serve", `did you mean "run"`, exitUsage},
	} {
		var out strings.Builder
		code := Main(t.Context(), strings.Fields(tt.line), nil, &out, &out)
		assert.Equal(t, tt.code, code, "%s: exit code; output:\n%s", tt.line, &out)
		assert.Contains(t, out.String(), tt.want, tt.line)
	}
}

func TestVersionAndLicensesNeedNoValidConfiguration(t *testing.T) {
	t.Setenv("TALLYGATE_CONFIG", tempFile(t, "node.yaml", "region: ["))
	t.Setenv("TALLYGATE_VOTER", "perhaps")

	expect(t, "version", exitDone, version.Version)
	expect(t, "licenses", exitDone, "DuckDB")
}
