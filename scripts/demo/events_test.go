package main

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// The subtests share one demo, because its first start takes most of the time.
func TestMadeUpYear(t *testing.T) {
	d := startDemo(t, filepath.Join(t.TempDir(), "new"))

	for claim, query := range map[string]string{
		"it has a year of ten versions": `SELECT max(time)::DATE - min(time)::DATE >= 363 AND count(DISTINCT version) = 10 FROM downloads`,
		"all packages have events":      `SELECT count(DISTINCT package) = 4 AND count(pixel) > 0 FROM events WHERE counted`,
		"all events have a country":     `SELECT count(country) = count(*) FROM events WHERE counted`,

		"a company's automation is what reports CI": `SELECT bool_and(client IN ('pip', 'uv')) FROM downloads WHERE company <> '' AND sender = 'automation'`,
	} {
		t.Run(claim, func(t *testing.T) {
			if !d.isTrue(t, query) {
				t.Errorf("not true: %s", query)
			}
		})
	}

	t.Run("the welcome text says that it is made up", func(t *testing.T) {
		assert.Contains(t, d.text, "are made up")
	})

	t.Run("the origin has its releases", func(t *testing.T) {
		harness.WaitFor(t, "the releases", func() error {
			if got := d.command(t, "releases", "demo", "hello-cli"); !strings.Contains(got, "1.9") {
				return errors.New(got)
			}
			return nil
		})
	})

	t.Run("it is backed up", func(t *testing.T) {
		if got := d.command(t, "health"); strings.Contains(got, "backed up") {
			t.Errorf("the demo warns about made-up events: %s", got)
		}
	})

	t.Run("the node doesn't keep the made-up networks", func(t *testing.T) {
		assert.NotContains(t, d.command(t, "status", "--output", "json"), "made-up-networks", "status")
	})

	t.Run("the headline has a cause", func(t *testing.T) {
		harness.Long(t, "needs all requests of the year")
		p := signIn(t, d)

		got := text(p.panel(p.open("/?owner=demo"), "summary"))
		assert.Contains(t, got, "most of it automation")
		assert.Contains(t, got, "Example Motors")
	})

	t.Run("a company says why it can't be corrected", func(t *testing.T) {
		p := signIn(t, d)
		for path, want := range map[string]string{
			"/panel/relabel?owner=demo&company=Example+Motors": "Can’t be corrected",
			"/networks/correct?company=Example+Motors":         "a database that includes network types",
		} {
			harness.WaitFor(t, path, func() error {
				if got := text(p.open(path)); !strings.Contains(got, want) {
					return errors.New(got)
				}
				return nil
			})
		}
	})

	t.Run("each value of the overview has the same number behind its link", func(t *testing.T) { checkOverviewLinks(t, d) })

	t.Run("an existing directory gets no events", func(t *testing.T) {
		other := startDemo(t, t.TempDir())
		assert.True(t, other.isTrue(t, `SELECT count(*) = 0 FROM downloads`), "the demo must have no downloads")

		// The second demo also finds the ports in use.
		assert.Contains(t, other.text, "is in use, so downloads are at localhost:", "welcome text of the second demo")
	})
}

// isTrue reports whether the only value of a query's result is true.
func (d *runningDemo) isTrue(t *testing.T, query string) bool {
	t.Helper()
	return strings.HasSuffix(strings.TrimSpace(d.command(t, "sql", "--format", "csv", query)), "\ntrue")
}
