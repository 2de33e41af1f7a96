package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestEveryNodeRefusesAWithdrawnVersion(t *testing.T) {
	harness.NeedsSandbox(t)
	c := startCluster(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}})
	c.awaitMembers(3, 3)
	asked, away := c.leader(), c.nodes[2]
	if away == asked {
		away = c.nodes[1]
	}
	asked.createOrganization(t)
	// Routes name the versions, because nothing was downloaded.
	asked.Apply(strings.Replace(packageYAML("rocket", "files"), "}]",
		"}, {incoming_path: /a, kind: check, latest_version: '1'}, {incoming_path: /b, kind: check, latest_version: '2'}, {incoming_path: /c, kind: check, latest_version: '3'}]", 1))
	c.awaitEqualCatalogs()
	withdraw := func(version string) error {
		_, err := asked.Try("withdraw", "acme", "rocket", version, "--reason", "Stolen token", "--yes")
		return err
	}
	awaitGone := func(m *member, version, after string, since time.Time) {
		harness.WaitFor(t, m.name+" to refuse version "+version, func() error {
			if got := m.Get("GET", "get.acme.test", "/rocket/"+version).StatusCode; got != http.StatusGone {
				return fmt.Errorf("status %d", got)
			}
			return nil
		})
		t.Logf("%s refuses it %v after %s", m.name, time.Since(since).Round(time.Millisecond), after)
	}

	begun := time.Now()
	require.NoError(t, withdraw("1"))
	t.Log("the command took", time.Since(begun).Round(time.Millisecond))
	ended := time.Now()
	for _, m := range c.nodes {
		awaitGone(m, "1", "the command has ended", ended)
	}

	away.Stop()
	require.NoError(t, withdraw("2"))
	away.Start()
	awaitGone(away, "2", "it has started again", time.Now())

	for _, m := range c.nodes {
		if m != asked {
			m.Kill()
		}
	}
	harness.WaitFor(t, "the leader to step down", func() error {
		all, err := asked.members()
		for _, m := range all {
			if m.Role == "leader" {
				return errors.New(m.Name + " leads")
			}
		}
		return err
	})
	assert.ErrorContains(t, withdraw("3"), "Nothing was stopped", "without a leader")
}
