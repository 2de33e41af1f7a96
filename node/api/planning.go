package api

import (
	"time"

	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
	catalogfile "github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

// Planning describes a request to apply a catalog file or a single entry. See [catalogfile.PlanOptions] for its fields.
type Planning struct {
	Owner   string
	Prune   bool
	Actor   catalog.Actor
	Now     time.Time
	Owns    func(owner string) bool
	Orphans *effects.OrphanSearch

	Administers func(*catalog.Package) bool // may be nil

	BaseDomain string
}

// Prepare normalizes a document, and returns the options for planning it. It supplies the rules that package
// cluster/catalog/document can't import itself, so that whole files and single entries follow the same rules.
func (p Planning) Prepare(doc *catalogfile.Document) catalogfile.PlanOptions {
	for _, k := range doc.Packages {
		if k.Installer != nil {
			k.Installer.Files = releases.NormalSystems(k.Installer.Files)
		}
	}

	return catalogfile.PlanOptions{
		Owner: p.Owner, Prune: p.Prune, Actor: p.Actor, Now: p.Now.UTC(), Owns: p.Owns, Administers: p.Administers, Orphans: p.Orphans.Find,
		NewID: catalog.NewID, Includes: table.PatternTakes, ReadFilters: filter.Reader{}.Exclusion, BaseDomain: p.BaseDomain,
	}
}
