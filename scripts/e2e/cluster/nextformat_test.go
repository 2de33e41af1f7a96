package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// nextFormat is the patch for a hypothetical later build with catalog format NEXT, which has a new
// operation that renames an organization by ID. Each old text must occur exactly once.
var nextFormat = []struct{ file, old, new string }{
	{"cluster/catalog/formats.go", "const Format = NOW\n", "const Format = NEXT\n"},
	{"cluster/catalog/formats.go", "const OldestFormat = OLDEST\n", "const OldestFormat = NOW\n"},
	{"cluster/catalog/command.go", "type Op struct {\n", "type Op struct {\n\tRename *Rename `json:\"rename,omitempty\"`\n"},
	{"cluster/catalog/transaction.go", "\t\tcase op.Convert != nil:\n", "\t\tcase op.Rename != nil:\n\t\t\ttx.rename(c, op.Rename)\n\t\tcase op.Convert != nil:\n"},
	{"cluster/catalog/formats.go", "var features = []feature{", `var features = []feature{{"rename", func(op *Op) bool { return op.Rename != nil }}}

var _ = []feature{`},
	{"cluster/catalog/formats.go", "// FormatOf returns", `// Rename gives an organization another name.
type Rename struct {
	ID   string ` + "`json:\"id\"`" + `
	Name string ` + "`json:\"name\"`" + `
}

func (tx *transaction) rename(c *checker, r *Rename) {
	org, ok := tx.find(KindOrganization, r.ID).(*Organization)
	if !ok {
		c.fail("rename.id", CodeNotFound, "there is no such organization")
		return
	}
	next := *org
	next.Name = r.Name
	tx.put(c, &next, nil)
}

// FormatOf returns`},
	{"cluster/catalog/transaction.go", "\tcase op.Delete != nil:\n\t\treturn *op.Delete, \"\"\n", "\tcase op.Rename != nil:\n\t\treturn Ref{Kind: KindOrganization, ID: op.Rename.ID}, \"\"\n\tcase op.Delete != nil:\n\t\treturn *op.Delete, \"\"\n"},
}

// buildNextFormat builds the product with [nextFormat] applied. It returns the binary's path and
// its format.
func buildNextFormat(t *testing.T) (binary, format string) {
	t.Helper()
	dir := t.TempDir()
	source, err := os.ReadFile(filepath.Join(harness.Root(), "cluster/catalog/formats.go"))
	require.NoError(t, err)
	constant := func(name string) string {
		return string(regexp.MustCompile(`const ` + name + ` = (\d+)`).FindSubmatch(source)[1])
	}
	now, err := strconv.Atoi(constant("Format"))
	require.NoError(t, err)
	format = strconv.Itoa(now + 1)
	formats := strings.NewReplacer("OLDEST", constant("OldestFormat"), "NOW", constant("Format"), "NEXT", format)

	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for i, e := range nextFormat {
		path := filepath.Join(harness.Root(), e.file)
		from := path
		if edited, ok := overlay.Replace[path]; ok {
			from = edited
		}
		source, err := os.ReadFile(from)
		require.NoError(t, err)
		before, after := formats.Replace(e.old), formats.Replace(e.new)
		if strings.Count(string(source), before) != 1 {
			t.Fatalf("%s must have this text exactly once: %s", e.file, before)
		}
		to := filepath.Join(dir, fmt.Sprintf("%d.go", i))
		require.NoError(t, os.WriteFile(to, []byte(strings.Replace(string(source), before, after, 1)), 0o600))
		overlay.Replace[path] = to
	}
	data, err := json.Marshal(overlay)
	require.NoError(t, err)
	file := filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(file, data, 0o600))
	binary = filepath.Join(dir, "tallygate")
	build := exec.Command("go", "build", "-overlay", file, "-ldflags", "-X github.com/tallygate/tallygate/node/version.Version=next", "-o", binary, "./node/tallygate")
	build.Dir = harness.Root()
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build with the next format: %v\n%s", err, out)
	}
	return binary, format
}

// TestRollingUpgradeToANewCatalogFormat upgrades a cluster node by node to a build with one more
// operation.
func TestRollingUpgradeToANewCatalogFormat(t *testing.T) {
	if !*long {
		t.Skip("runs in make chaos: it builds the product again. Package cluster has a short test")
	}
	next, format := buildNextFormat(t)
	c := startCluster(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}})
	c.awaitMembers(3, 3)
	ctx := context.Background()
	c.nodes[0].createOrganization(t)
	c.awaitEqualCatalogs()
	_, err := c.nodes[0].write(ctx, "steady", "one")
	require.NoError(t, err)
	c.awaitEqualCatalogs()
	for _, m := range c.nodes {
		require.NoError(t, m.awaitRedirect(ctx, "steady", "one"))
	}
	created, err := c.nodes[0].api(ctx, http.MethodPost, "/v1/commands",
		`{"ops":[{"organization":{"id":"01a20f00-0000-7000-8000-000000000001","name":"before"}}]}`)
	if err != nil {
		t.Fatalf("%v: %s", err, created)
	}
	c.awaitEqualCatalogs()
	rename := func(m *member, name string) error {
		_, err := m.api(ctx, http.MethodPost, "/v1/commands",
			fmt.Sprintf(`{"ops":[{"rename":{"id":"01a20f00-0000-7000-8000-000000000001","name":%q}}]}`, name))
		return err
	}

	l := startLoad(t, c.nodes, "steady", true)
	for i, m := range c.nodes {
		m.Stop()
		m.install(next)
		m.Start()
		c.awaitMembers(3, 3)
		// Operations that both builds support work on every node.
		for j, each := range c.nodes {
			if _, err := each.write(ctx, fmt.Sprint("of", j), fmt.Sprint("v", i)); err != nil {
				t.Errorf("%d nodes upgraded: write on %s: %v", i+1, each.name, err)
			}
		}
		c.awaitEqualCatalogs()
		if i < len(c.nodes)-1 {
			assert.ErrorContains(t, rename(m, "early"), "format", "the new operation with %d nodes upgraded", i+1)
			// Nodes of the older build can restart, also while the leader has the newer one.
			old := c.nodes[i+1]
			old.Stop()
			old.Start()
			c.awaitMembers(3, 3)
		}
	}
	harness.WaitFor(t, "the new operation to be accepted", func() error { return rename(c.nodes[1], "after") })
	c.awaitEqualCatalogs()
	for _, m := range c.nodes {
		body, err := m.api(ctx, http.MethodGet, "/v1/export", "")
		require.NoError(t, err, "export of %s", m.name)
		assert.Contains(t, string(body), "after", "%s must show the organization's new name", m.name)
		assert.NotContains(t, string(body), "early", "%s must not show the refused name", m.name)

		log := m.Log()
		assert.NotContains(t, log, "must be upgraded", "%s couldn't read a command", m.name)
		assert.NotContains(t, log, "upgrade this node", "%s couldn't read a command", m.name)
	}
	l.end(t)

	// A node of the older build can no longer join.
	outdated := c.nodeOptions(c.newMember(3, nodeSpec{"late", "eu"}), nodeSpec{"late", "eu"})
	if output := harness.ExpectRefusal(t, outdated); !strings.Contains(output, "format "+format) {
		t.Errorf("a node of the older format wasn't refused:\n%s", output)
	}
	report(t, "3 nodes upgraded one by one to format %s under %d downloads: 0 failed; the new operation was refused until all were upgraded", format, l.served.Load())
}
