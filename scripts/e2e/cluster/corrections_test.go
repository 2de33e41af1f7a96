package cluster

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestExclusionsReachLaterNodes(t *testing.T) {
	if !*long {
		t.Skip("runs in make chaos: it starts three nodes one after the other")
	}
	harness.NeedsSandbox(t)
	specs := []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}}
	c := newCluster(t, specs)
	first, second := c.startNode(0, specs[0]), c.startNode(1, specs[1])
	c.awaitMembers(2, target(2))
	first.createOrganization(t)
	first.Apply(packageYAML("rocket", "files"))
	c.awaitEqualCatalogs()

	download := func(m *member) {
		harness.WaitFor(t, "the route on "+m.name, func() error { return expectRedirect(m, "/rocket/1.0") })
		m.Get("GET", "get.acme.test", "/rocket/spam")
	}
	awaitRows := func(counted, excluded int) {
		t.Helper()
		want := fmt.Sprintf("[map[counted:%d excluded:%d]]", counted, excluded)
		for _, m := range c.nodes {
			harness.WaitFor(t, want+" on "+m.name, func() error {
				rows, err := m.TrySQL("select count(*) filter (counted)::INTEGER as counted, count(*) filter (uncounted = 'excluded')::INTEGER as excluded from events")
				if got := fmt.Sprint(rows); err == nil && got != want {
					err = fmt.Errorf("got %s", got)
				}
				return err
			})
		}
	}
	download(first)
	download(second)
	awaitRows(4, 0)

	created := second.Run("create", "exclusion", "acme", "query=version=spam", "-o", "json")
	awaitRows(2, 2)

	late := c.startNode(2, specs[2])
	c.awaitMembers(3, 3)
	download(late)
	awaitRows(3, 3)

	var exclusion struct{ ID string }
	require.NoError(t, json.Unmarshal([]byte(created), &exclusion))
	late.Run("delete", "exclusion", "acme", exclusion.ID)
	awaitRows(6, 0)
}

func expectRedirect(m *member, path string) error {
	if resp := m.Get("GET", "get.acme.test", path); resp.Header.Get("Location") == "" {
		return fmt.Errorf("status %d", resp.StatusCode)
	}
	return nil
}
