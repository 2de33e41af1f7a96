package config

import (
	"os"
	"reflect"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTildeInPathsIsTheHomeDirectory(t *testing.T) {
	t.Setenv("HOME", "/home/kim")
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll("~/used", 0o700))
	var c struct {
		DataDir string `placeholder:"DIR"`
		SMTPCA  string `name:"smtp-ca" placeholder:"FILE"`
		Region  string `placeholder:"REGION"`
	}
	parser := kong.Must(&c, kong.KindMapper(reflect.String, Paths()))
	for flag, test := range map[string]struct {
		field *string
		want  string
	}{
		"--data-dir=~/data":   {&c.DataDir, "/home/kim/data"},
		"--data-dir=~/used":   {&c.DataDir, "~/used"},
		"--smtp-ca=~/ca.pem":  {&c.SMTPCA, "/home/kim/ca.pem"},
		"--region=~/not-path": {&c.Region, "~/not-path"},
	} {
		_, err := parser.Parse([]string{flag})
		require.NoError(t, err, flag)
		assert.Equal(t, test.want, *test.field, flag)
	}
}

func TestSecretsInTheEnvironmentStayAsTheyAre(t *testing.T) {
	const typed = ` " a b " `
	for name, want := range map[string]string{"TALLYGATE_REGION": "a b", "TALLYGATE_ADMIN_TOKEN": typed, "TALLYGATE_TOKEN": typed, "TALLYGATE_PASSPHRASE": typed, "OTHER": typed} {
		t.Setenv(name, typed)
		if TidyEnvironment(); os.Getenv(name) != want {
			t.Errorf("%s: got %q, want %q", name, os.Getenv(name), want)
		}
	}
}
