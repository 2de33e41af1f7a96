package records

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/publiccounts/readings"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// legacyHistory is the one secret that 0.10.0 and older releases keep for a source. They stored days, not readings. Backups and archives
// have it forever, and so does a source that is no longer read.
type legacyHistory struct {
	Read   time.Time                      `json:"read"`
	Total  int64                          `json:"total"`
	First  time.Time                      `json:"first"`
	Days   []int64                        `json:"days"`
	Spread []struct{ From, To time.Time } `json:"spread"` // the estimated days
	Parts  map[int64]int64                `json:"parts"`  // includes checksums, and lacks deleted files
	Totals
}

// loadLegacy returns a record that opens with a source's legacy history, if it has one.
func loadLegacy(store *webapi.Store, view *catalog.View, id string) (*Record, error) {
	var h legacyHistory
	if err := store.LoadFrom(view, catalog.PublicCounts+id, &h); err != nil {
		return nil, err
	}

	opening := readings.History{Read: h.Read, Total: h.Total, First: h.First, Days: h.Days}
	if len(h.Spread) > 0 {
		opening.Estimated = make([]bool, len(h.Days))
	}
	first := readings.DateOf(h.First)
	for _, span := range h.Spread {
		for i := max(readings.DateOf(span.From)-first, 0); i < min(readings.DateOf(span.To)-first, readings.Date(len(h.Days))); i++ {
			opening.Estimated[i] = true
		}
	}
	return &Record{Opening: opening, Totals: h.Totals, Files: Files{Counts: h.Parts}, legacy: catalog.PublicCounts + id}, nil
}

// LegacyRepositories returns the sources at GitHub that still have a legacy history, by the IDs of their oldest and their newest file.
// Such a history doesn't know its repository's ID, so only its files can show that it has a new name. Of several histories with the
// same file, the one with the latest reading wins.
func LegacyRepositories(store *webapi.Store, view *catalog.View) map[int64]string {
	sources, read := map[int64]string{}, map[int64]time.Time{}
	for secret := range view.Secrets(catalog.PublicCounts + "github:") {
		var h legacyHistory
		if store.LoadFrom(view, secret.Name, &h) != nil || len(h.Parts) == 0 {
			continue
		}

		ids := slices.Collect(maps.Keys(h.Parts))
		for _, id := range []int64{slices.Min(ids), slices.Max(ids)} {
			if h.Read.After(read[id]) {
				sources[id], read[id] = strings.TrimPrefix(secret.Name, catalog.PublicCounts), h.Read
			}
		}
	}
	return sources
}
