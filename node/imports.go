package node

import (
	"context"
	"path/filepath"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/node/api/importexport"
	"github.com/tallygate/tallygate/routing/event/useragent"
)

// openImports opens the state of this node's imports, including unfinished ones.
func (n *storageLayer) openImports() (*imports.Manager, error) {
	return imports.Open(imports.Options{
		Dir:           filepath.Join(n.settings.DataDir, "imports"),
		Store:         n.analytics.Recorder().Store,
		CountImported: n.countImported,
		Logger:        n.logger,
		Registerer:    n.registry,
	})
}

// countImported implements [imports.Options].CountImported.
func (n *storageLayer) countImported(ctx context.Context, importID string) (map[string]int64, error) {
	store := n.analytics.Lookup()
	if store == nil {
		return map[string]int64{}, nil
	}
	return store.CountImported(ctx, importID)
}

// newImportExport returns the handler for the API's imports and exports, and lets the nodes see each other's imports.
func (n *adminLayer) newImportExport(own *imports.Manager) *importexport.Handler {
	mux, _ := n.cluster.RPC()
	for path, handler := range peers.ImportHandlers(own) {
		mux.Handle(path, handler)
	}

	all := &peers.Imports{
		Own:    own,
		Self:   n.id,
		Peers:  analyticsPeers{n.process},
		Caller: analyticsPeers{n.process},
		Logger: n.component("peers"),
	}
	own.Join(all)

	return importexport.New(importexport.Options{
		View:     n.cluster.View,
		Imports:  own,
		States:   all,
		Stores:   n.analytics,
		CatchUp:  n.cluster.CatchUp,
		Exports:  n.analytics.Exports(),
		Expired:  n.analytics.Expired,
		Backlog:  n.analytics.Reports().Backlog,
		Reported: n.analytics.Reported,
		Enricher: n.analytics.Enricher(),
		Clients:  useragent.New(),
		Node:     n.settings.Name,
		Region:   n.settings.Region,
		Logger:   n.component("transfer"),

		BaseDomain:      n.settings.BaseDomain,
		Retention:       n.analytics.Retention,
		SealedMonths:    n.problems.SealedMonths,
		RequestPackage:  n.images.RequestPackage,
		MissingNetworks: n.analytics.Networks().Missing,
	})
}
