package config

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/clientaddress"
)

func TestPortOfAPlatform(t *testing.T) {
	for _, tt := range []struct{ port, listen, want, message string }{
		{port: "10000", listen: ":$PORT", want: ":10000"},
		{port: "10000", listen: "0.0.0.0:${PORT}", want: "0.0.0.0:10000"},
		{port: "8080", listen: ":8080", want: ":8080"},
		{port: "10000", listen: ":8080", want: ":8080", message: "PORT is 10000, but nothing listens there"},
		{listen: ":$PORT", want: "", message: "variable PORT is not set"},
		{port: "http", listen: ":$PORT", want: "", message: `invalid port "http"`},
	} {
		t.Setenv("PORT", tt.port)
		var v validator
		got := v.address("gateway-listen", tt.listen)
		v.unusedPort()

		messages := slices.Concat(v.errs, v.warnings)
		assert.Equal(t, tt.want, got, "PORT=%s with %s: address", tt.port, tt.listen)
		assert.Len(t, messages, min(len(tt.message), 1), "PORT=%s with %s: messages", tt.port, tt.listen)
		assert.Contains(t, fmt.Sprint(messages), tt.message, "PORT=%s with %s: messages", tt.port, tt.listen)
	}
}

func TestCloudflareLeavesPortsOpen(t *testing.T) {
	validate := newValidate(t)
	for proxies, ports := range map[string][]int{"Cloudflare": {80, 443}, "cloudflare,127.0.0.1": nil} {
		s, errs, _ := validate("--trusted-proxies=" + proxies)
		require.Empty(t, errs, "%s: errors", proxies)
		assert.Equal(t, clientaddress.Cloudflare, s.Proxies[0], "%s: first proxy", proxies)
		assert.Equal(t, ports, s.LaterPorts, "%s: ports that open once there is an address", proxies)
	}
}

// loadFile returns the settings in a configuration file, and all messages about it.
func loadFile(t *testing.T, text string) (*Settings, string) {
	t.Helper()
	var grammar struct {
		Run Config `cmd:""`
	}
	opened, err := os.Open(file(t, "node.yaml", text))
	require.NoError(t, err)
	defer opened.Close()

	var f File
	resolver, err := f.Load(opened)
	if err != nil {
		return nil, errors.Join(append(f.Mistakes(), err)...).Error()
	}
	_, err = kong.Must(&grammar, kong.Resolvers(resolver)).Parse([]string{"run"})
	require.NoError(t, err)

	s, err := grammar.Run.Validate()
	f.Locate(err)
	if err := errors.Join(append(f.Mistakes(), err)...); err != nil {
		return s, err.Error()
	}
	return s, ""
}

func TestPastedFile(t *testing.T) {
	for text, want := range map[string]string{
		"name:\u00A0edge\nregion: eu\n":  "node.yaml:1:6: there is a no-break space (U+00A0) here",
		"name:\u00A0edge\n":              "node.yaml:1:6: there is a no-break space",
		"name: edge\n\u200Bregion: eu\n": "node.yaml:2:1: there is a zero-width space",
		"region: eu\u00A0\n":             `node.yaml:1: region "eu\u00a0": contains a no-break space`,
		"```yaml\nname: edge\n```\n":     "remove the lines that start with ```",
		"join:\n\t- a\n":                 "indent with spaces instead of tabs",
		"dns-caa:\n  - “a.example”\n":    "node.yaml:2: dns-caa: the typographic",
		"--region eu\n":                  `start it with a key, such as "region:"`,
	} {
		if _, got := loadFile(t, text); strings.Count(got, want) != 1 {
			t.Errorf("%q: got %q, want %q once", text, got, want)
		}
	}
}

func TestFormsOfAFile(t *testing.T) {
	for _, text := range []string{
		"region: eu\ntrusted-proxies: [10.0.0.1, 10.0.0.2]\ndns-caa: []\nname:\n",
		"---\n# nothing\n---\nregion: eu\n---\ntrusted-proxies:\n- 10.0.0.1\n- 10.0.0.2\n---\n",
		"  region: eu\r\n  trusted-proxies: 10.0.0.1,10.0.0.2\r\n",
		`{"region": "eu", "trusted-proxies": ["10.0.0.1", "10.0.0.2"], "max-connections": 100, "analytics": false}`,
	} {
		s, messages := loadFile(t, text)
		require.Empty(t, messages, "%q: messages", text)
		assert.Equal(t, "eu", s.Region, "%q: Region", text)
		assert.Len(t, s.Proxies, 2, "%q: Proxies", text)
	}
	for _, text := range []string{"", "# nothing\n", "---\n"} {
		_, messages := loadFile(t, text)
		assert.Empty(t, messages, "%q: messages", text)
	}
}
