package publish

import (
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestMistypedValuesAreRefusedOnlyIfNew(t *testing.T) {
	pkg := func(version string) *catalog.Package {
		return &catalog.Package{
			ID: "p1", Owner: "acme", Name: "rocket", Type: catalog.File,
			Routes: []catalog.Route{{ID: "r1", IncomingPath: "/check", Kind: catalog.CheckRoute, LatestVersion: version, CreatedAt: time.Unix(1, 0).UTC()}},
		}
	}
	f := newFixture(t)
	f.apply("before", catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme", BillingEmail: "“old@acme.test”"}}, catalog.Op{Package: pkg("“1.0”")})
	tests := map[string]struct {
		op   catalog.Op
		want string // field; empty: accepted
	}{
		"a usual version":       {catalog.Op{Package: pkg("2026.1-rc.2+build5")}, ""},
		"a name before it":      {catalog.Op{Package: pkg("rocket 2.0")}, "routes[0].latest_version"},
		"typographic quotes":    {catalog.Op{Package: pkg("“2.0”")}, "routes[0].latest_version"},
		"plain quotes":          {catalog.Op{Package: pkg(`"2.0"`)}, "routes[0].latest_version"},
		"a zero-width space":    {catalog.Op{Package: pkg("2.0\u200b")}, "routes[0].latest_version"},
		"a new organization":    {catalog.Op{Organization: &catalog.Organization{ID: "n", Name: "new", BillingEmail: "“old@acme.test”"}}, "billing_email"},
		"a no-break space":      {catalog.Op{Package: pkg("2.0\u00a0")}, "routes[0].latest_version"},
		"the stored version":    {catalog.Op{Package: pkg("“1.0”")}, ""},
		"a quoted address":      {catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme", BillingEmail: "„new@acme.test“"}}, "billing_email"},
		"the stored address":    {catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme", BillingEmail: "“old@acme.test”"}}, ""},
		"an address of letters": {catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme", BillingEmail: "zoë@acme.test"}}, ""},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			got := ""
			for _, e := range (Checker{}).Check(f.store.View(), &catalog.Command{Ops: []catalog.Op{tt.op}}) {
				got += e.Field
			}
			if got != tt.want {
				t.Errorf("got errors of %q, want %q", got, tt.want)
			}
		})
	}
}
