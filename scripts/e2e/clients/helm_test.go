package clients

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// chart is a chart in a registry.
type chart struct {
	name string
	image
}

// testHelm pulls charts. They are stored like images, but with other media types, so they need
// their own cases.
func (e *testEnv) testHelm(t *testing.T, r *report) {
	harness.Needs(t, "helm")
	const version = "1.2.0"
	m := newMachine(t, e, "helm")
	m.env = append(m.env, "HELM_REGISTRY_CONFIG="+m.path("config.json"), "HELM_CACHE_HOME="+m.path("cache"))
	run := func(args ...string) (string, error) { return m.run(append([]string{programPath("helm")}, args...)...) }

	output, err := run("version", "--short")
	require.NoError(t, err)
	r.rows = append(r.rows, &reportRow{name: "helm (charts)", version: regexp.MustCompile(`v\d+\.\d+\.\d+`).FindString(output), clientName: "helm"})

	cases := []*chart{
		{"by version", image{registry: tokenRegistry, domain: tokenDomain, repository: "acme/sails"}},
		{"renamed", image{registry: tokenRegistry, domain: tokenDomain, repository: "acme/hull-old", publicName: "charts/hull"}},
		{"private", image{registry: tokenRegistry, domain: tokenDomain, repository: "acme/private-mast", private: true}},
		{"without authentication", image{registry: openRegistry, domain: openDomain, repository: "acme/sails"}},
	}
	catalog := "packages:\n"
	charts := map[*chart][]byte{}
	for _, c := range cases {
		dir := filepath.Join(m.dir, c.packageName())
		name := filepath.Base(c.repository)
		require.NoError(t, os.MkdirAll(dir, 0o700))
		for file, text := range map[string]string{"Chart.yaml": "apiVersion: v2\nname: " + name + "\nversion: " + version + "\n", "values.yaml": "{}\n"} {
			require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
		}
		m.login(c.registry, harness.Pusher+":"+harness.PusherPassword)
		if _, err := run("package", dir, "--destination", dir); err != nil {
			t.Fatal(err)
		}
		archive := filepath.Join(dir, name+"-"+version+".tgz")
		charts[c], err = os.ReadFile(archive)
		require.NoError(t, err)
		_, err := run("push", archive, "oci://"+c.registry+"/acme")
		require.NoError(t, err)
		catalog += e.catalogEntry(&c.image)
	}
	e.gateway.Apply(catalog)

	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			pull := func() error {
				dir, err := os.MkdirTemp(m.dir, "chart")
				if err != nil {
					return err
				}
				if _, err := run("pull", "oci://"+c.domain+"/"+c.public(), "--version", version, "--destination", dir); err != nil {
					return err
				}
				files, err := filepath.Glob(filepath.Join(dir, "*.tgz"))
				if err != nil || len(files) != 1 {
					return fmt.Errorf("helm saved %v, %w, want one chart", files, err)
				}
				got, err := os.ReadFile(files[0])
				if err == nil && !bytes.Equal(got, charts[c]) {
					err = fmt.Errorf("got a different chart of %d bytes", len(got))
				}
				return err
			}
			m.login("", "")
			if c.private {
				if err := pull(); err == nil {
					t.Error("a pull without credentials succeeded")
				}
				m.login(c.domain, harness.Puller+":"+harness.PullerPassword)
			}
			before := e.countedPulls(&c.image)
			require.NoError(t, pull())
			e.gateway.AwaitEvents()
			rows := e.gateway.SQL(`select client, version from events where counted and package = '%s'`, c.packageName())
			assert.Zero(t, before, "counted events before the pull")
			require.Len(t, rows, 1, "counted events after the pull")
			assert.Equal(t, "helm", rows[0]["client"], "client")
			assert.Equal(t, version, rows[0]["version"], "version")
		})
	}
}
