package peers

import (
	"context"
	"errors"
	"testing"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

func (echoReports) Orphans(context.Context) ([]catalog.Orphan, error) {
	return echo[[]catalog.Orphan]()
}

func (echoReports) Packages(_ context.Context, s report.Selection) ([]string, error) {
	return echo[[]string](s)
}

func (echoReports) NetworkOwners(_ context.Context, asns []uint32) (map[uint32][]string, error) {
	return echo[map[uint32][]string](asns)
}

func TestOrphansAreUnknownOnlyIfAStoreIsDown(t *testing.T) {
	for hasStore, want := range map[bool]error{false: nil, true: ErrNoAnalytics} {
		r := &Remote{Peers: List{{ID: "down", Analytics: hasStore}}}
		if _, err := r.Orphans(t.Context()); !errors.Is(err, want) {
			t.Errorf("with a store: %t: got %v, want %v", hasStore, err, want)
		}
	}
}
