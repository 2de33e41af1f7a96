package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/config"
)

func TestTwoValuesForOneFlagAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for args, flag := range map[string]string{
		"apply -f a --owner acme --owner=apex":              "--owner",
		"apply -f a --dry-run --dry-run=false":              "--dry-run",
		"create package acme -f a --file b":                 "--file",
		"get packages -o json -oyaml -o json":               "--output",
		"token list --token secret-1 --token secret-2":      "--token",
		"status --data-dir . --data-dir ..":                 "--data-dir",
		"run --log-level none --region eu --region us":      "--region",
		"run --log-level none --analytics --no-analytics":   "--analytics",
		"run --log-level none --hsts 1h --hsts 2h --hsts 0": "--hsts",
	} {
		code, _, stderr := runCLI(t, strings.Fields(args)...)
		assert.Equal(t, exitUsage, code, "%s: exit code", args)
		assert.Equal(t, 1, strings.Count(stderr, flag+" is given twice"), "%s: errors about %s in %s", args, flag, stderr)
		assert.NotContains(t, stderr, "secret", "%s: stderr", args)
	}
}

func TestFlagsThatLoseNothingAreAccepted(t *testing.T) {
	t.Setenv("TALLYGATE_REGION", "us")
	t.Setenv("TALLYGATE_CONFIG", tempFile(t, "config.yaml", "name: one"))
	for _, args := range []string{
		"run --region eu --name two",
		"run --join a --join b --trusted-proxies 192.0.2.1 --trusted-proxies 192.0.2.2",
		"run --no-analytics --analytics=false",
		"stats acme --filter country=DE --filter client=curl",
		"get packages -o json --output=json",
		"status --data-dir . --data-dir ../cli",
		"sql -- --format=csv --format=json",
	} {
		parser, err := newParser(t.Context(), new(grammar), new(config.File), &environment{}, func(int) {})
		require.NoError(t, err)
		assert.NoError(t, errors.Join(repeatedFlags(parser, strings.Fields(args))...), args)
	}
}
