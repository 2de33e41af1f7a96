package draft

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/history"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/table"
)

// maxChanges is how many of an owner's latest changes of packages are searched for the one that ended an address.
const maxChanges = 50

// addFormerPackage says which change has ended an address that nothing serves, if the audit log has it.
func addFormerPackage(ctx context.Context, gateway *routing.Previewer, view *catalog.View, t *table.Table, q routing.Question, e *table.Explanation) {
	if !e.Fails || e.Owner == "" || !q.Viewer.Sees(e.Owner, nil) {
		return
	}
	q.IsDraft = true

	searched := 0
	for change := range view.Audit(catalog.AuditQuery{Owner: e.Owner, Kind: catalog.KindPackage}) {
		before := packageBefore(view, change)
		if before == nil {
			continue
		}
		if searched++; searched > maxChanges || ctx.Err() != nil {
			return
		}

		earlier, _, err := table.BuildSubset(view.With([]catalog.Op{{Package: before}}), table.Options{BaseDomain: t.BaseDomain()}, e.Owner, before)
		if err == nil && gateway.Explain(ctx, earlier, q).Package != nil {
			cause := " " + causeOf(change, before, view.Package(change.ID))
			e.Summary, e.Failure = e.Summary+cause, e.Failure+cause
			return
		}
	}
}

// packageBefore returns a package as it was before a change, or nil if it didn't exist or is unknown.
func packageBefore(view *catalog.View, change *catalog.AuditEntry) *catalog.Package {
	if change.Before == "" {
		return nil
	}
	if change.After == "" {
		deleted := new(catalog.Package)
		if json.Unmarshal([]byte(change.Before), deleted) != nil || deleted.Name == "" {
			return nil
		}
		deleted.ID = change.ID
		return deleted
	}

	if p := view.Package(change.ID); p != nil {
		return history.Before(view, p, change.Number)
	}
	return nil
}

// causeOf returns a sentence about the change that has ended an address of a package. current is nil if the package is deleted.
func causeOf(change *catalog.AuditEntry, before, current *catalog.Package) string {
	day := change.Time.UTC().Format("2 Jan 2006")
	belonged := "This address belonged to the package " + before.Name

	switch {
	case change.After == "":
		return belonged + ", which was deleted on " + day + "."
	case before.Installer != nil && current.Installer == nil && strings.Contains(change.Before, `"installer"`):
		return "This was the install script of " + before.Name + ", whose installer was switched off on " + day + "."
	case before.Name != current.Name && strings.Contains(change.Before, `"name"`):
		return belonged + ", which was renamed on " + day + ". Its name is " + current.Name + "."
	}
	return belonged + " until a change on " + day + ", which its History shows."
}
