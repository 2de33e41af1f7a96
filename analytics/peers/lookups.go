package peers

import (
	"context"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// Orphans implements [report.Lookups]. A cluster without statistics has no orphans.
func (r *Remote) Orphans(ctx context.Context) ([]catalog.Orphan, error) {
	if r.Own == nil && !slices.ContainsFunc(r.Peers.Nodes(), func(p Peer) bool { return p.Analytics }) {
		return nil, nil
	}
	return askReport[[]catalog.Orphan](ctx, r, reportRequest{Method: "orphans"})
}

// Packages implements [report.Lookups].
func (r *Remote) Packages(ctx context.Context, s report.Selection) ([]string, error) {
	return askReport[[]string](ctx, r, reportRequest{Method: "packages", Selection: s})
}

// NetworkOwners implements [report.Lookups].
func (r *Remote) NetworkOwners(ctx context.Context, asns []uint32) (map[uint32][]string, error) {
	return askReport[map[uint32][]string](ctx, r, reportRequest{Method: "network-owners", ASNs: asns})
}
