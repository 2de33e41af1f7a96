package node

import (
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/node/config"
)

func TestScheduledExport(t *testing.T) {
	t.Parallel()
	r := startTestNode(t)
	r.apply(`
organizations: [{name: acme}, {name: apex}, {name: beta}]
packages:
  - {id: p-acme, owner: acme, name: rocket, type: file, incoming_path: /acme, outgoing_url: "https://origin.example/a"}
  - {id: p-apex, owner: apex, name: rocket, type: file, incoming_path: /apex, outgoing_url: "https://origin.example/b"}
  - {id: p-beta, owner: beta, name: rocket, type: file, incoming_path: /beta, outgoing_url: "https://origin.example/c"}
`)
	yesterday := time.Now().UTC().AddDate(0, 0, -1).Format(time.DateOnly)
	for _, owner := range []string{"acme", "apex", "beta"} {
		r.must("POST", "/v2/packages/"+owner+"/rocket/import", `{"$time":"`+yesterday+`","$version":"1.2-`+owner+`"}`)
	}
	r.awaitEvents(3)
	// Two organizations are deleted before the export, and other people take the name of one.
	view := r.cluster.View()
	ops := []catalog.Op{}
	for _, owner := range []string{"apex", "beta"} {
		ops = append(ops, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "p-" + owner}},
			catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindOrganization, ID: view.Organization(owner).ID}})
	}
	r.propose(ops...)
	r.propose(
		catalog.Op{User: &catalog.User{ID: "u-kim", Name: "kim"}},
		catalog.Op{Organization: &catalog.Organization{ID: "o-beta", Name: "beta"}},
		catalog.Op{Membership: &catalog.Membership{ID: "m-kim", OrganizationID: "o-beta", UserID: "u-kim", Role: catalog.RoleOwner}},
		catalog.Op{Pixel: &catalog.Pixel{ID: "11111111-1111-4111-8111-111111111111", Owner: "kim", Name: "docs"}})
	owned := r.ownership()
	for id, want := range map[string]string{"u-kim": "kim", "o-beta": "beta", "p-acme": "acme", "11111111-1111-4111-8111-111111111111": "kim", "p-beta": ""} {
		if owned[id] != want {
			t.Errorf("%s belongs to %q, want %q", id, owned[id], want)
		}
	}
	if owners := r.owners(); !slices.Contains(owners, "kim") {
		t.Errorf("the owners %q lack a user", owners)
	}
	require.NoError(t, r.Stop())
	to := t.TempDir()
	// Two days without delay, so that the test also works around midnight.
	startTestNode(t, func(c *config.Config) {
		c.DataDir, c.ExportTo, c.ExportFormat, c.ExportDays, c.ExportDelay = r.settings.DataDir, to, "csv", 2, "0s"
	})
	testwait.For(t, "the day's list", func() error {
		_, err := os.Stat(filepath.Join(to, "_tallygate", yesterday+".json"))
		return err
	})
	for folder, owner := range map[string]string{"acme": "acme", "apex": "apex", url.PathEscape("beta (deleted)"): "beta"} {
		text, err := os.ReadFile(filepath.Join(to, "owner="+folder, "date="+yesterday, "events.csv"))
		require.NoError(t, err, folder)
		assert.Contains(t, string(text), ",1.2-"+owner+",", "export of %s", folder)
		assert.Equal(t, 1, strings.Count(string(text), "1.2-"), "events in the export of %s:\n%s", folder, text)
	}
}
