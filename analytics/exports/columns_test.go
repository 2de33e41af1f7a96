package exports

import (
	"slices"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

func TestPublicColumnsAreExported(t *testing.T) {
	exported := slicesx.Map(slices.Concat(eventColumns, ownColumns), func(c column) string { return c.name })
	for _, c := range event.Columns {
		followsFromPackage := c.Name == "owner" || c.Name == "package_type"
		if c.Public() && !followsFromPackage && !slices.Contains(exported, c.ExportName()) {
			t.Errorf("exports would lose %s: append it to ownColumns in columns.go, and to docs/reference/imports-exports.md", c.ExportName())
		}
	}
}

func TestOwnColumnsKeepTheirOrder(t *testing.T) {
	const want = "package_name,pixel_name,counted,uncounted,bot,sender,arch,domain,path,reference,digest,client,client_version,client_class," +
		"page,asn,network_owner,status,origin_host,node,region,unique_id,import_id,exclusion,uncounted_if_included"
	got := slicesx.Join(ownColumns, ",", func(c column) string { return c.name })
	if !strings.HasPrefix(got, want) {
		t.Errorf("a new column goes at the end of ownColumns\ngot  %s\nwant %s", got, want)
	}
}
