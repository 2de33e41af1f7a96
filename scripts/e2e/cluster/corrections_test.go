package cluster

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// beforeExclusions is the last released version that doesn't know exclusions.
const beforeExclusions = "e35abb70"

func TestExclusionsWaitForAnUpgradeAndReachLaterNodes(t *testing.T) {
	if !*long {
		t.Skip("runs in make chaos: it builds a released version")
	}
	harness.NeedsSandbox(t)
	specs := []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}}
	c := newCluster(t, specs)
	for i, binary := range []string{harness.Released(t, beforeExclusions), ""} {
		m := c.newMember(i, specs[i])
		options := c.nodeOptions(m, specs[i])
		options.Binary = binary
		m.Node = harness.StartNodeWith(t, options)
		c.nodes = append(c.nodes, m)
	}
	old, upgraded := c.nodes[0], c.nodes[1]
	c.awaitMembers(2, target(2))
	old.createOrganization(t)
	old.Apply(packageYAML("rocket", "files"))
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
	download(old)
	download(upgraded)
	awaitRows(4, 0)

	exclude := func() (string, error) {
		return upgraded.Try("create", "exclusion", "acme", "query=version=spam", "-o", "json")
	}
	_, err := exclude()
	require.ErrorContains(t, err, "Nothing was excluded, because some nodes run an older version", "with a released member")

	old.Stop()
	old.ChangeOptions(func(o *harness.NodeOptions) { o.Binary = "" })
	old.Start()
	c.awaitMembers(2, target(2))
	var created string
	harness.WaitFor(t, "the exclusion to be accepted", func() (err error) {
		created, err = exclude()
		return err
	})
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
