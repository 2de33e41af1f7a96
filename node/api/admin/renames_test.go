package admin

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
)

func TestEveryEntranceFollowsARenamedCompany(t *testing.T) {
	const keys = `"asn":64500,"network_type":"business","company":"Nova"`
	for name, tt := range map[string]struct{ method, path, body string }{
		"API":     {"PUT", "/v1/networks/network", `{` + keys + `}`},
		"command": {"POST", "/v1/commands", `{"ops":[{"network":{"id":"network",` + keys + `}}]}`},
		"file":    {"POST", "/v1/apply", `{"networks":[{` + keys + `}]}`},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, func(o *api.Options) { o.Reports = report.New(nil) }) // no node has statistics
			c := f.api.opts.Catalog
			result, err := c.Propose(t.Context(), catalog.NewCommand(time.Now(), access.Local.Actor(""),
				catalog.Op{Organization: &catalog.Organization{ID: "acme", Name: "acme"}},
				catalog.Op{Network: &catalog.Network{ID: "network", Number: 64500, Type: catalog.Business, Company: "Orbit"}},
				catalog.Op{Segment: &catalog.Segment{ID: "segment", Owner: "acme", Name: "Customer", Query: "company=Orbit"}},
				catalog.Op{Exclusion: &catalog.Exclusion{ID: "exclusion", Owner: "acme", Query: "company=Orbit"}},
			))
			require.NoError(t, err)
			require.NoError(t, result.Err())

			f.expect(tt.method, tt.path, tt.body, http.StatusOK)
			assert.Len(t, c.View().Segment("segment").Moved, 1, "moved networks of the segment")
			assert.Equal(t, "company=Nova", c.View().Exclusion("exclusion").Followed, "followed names of the exclusion")
		})
	}
}
