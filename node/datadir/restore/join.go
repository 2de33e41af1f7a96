package restore

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// After losing a server, an operator may apply the catalog file on a new server, and restore the backup days later. Each package then
// has two IDs, each with a part of its history. A restore that replaces the catalog joins both parts under the backup's ID.

// pair is a package in the data directory's catalog, and its namesake in the backup's catalog. One of the two may be deleted.
type pair struct{ present, restored *catalog.Package }

// pairsOf returns the packages that have the same owner, type and name in two catalogs, but different IDs. If either catalog
// knows both IDs, the pair is distinct: two packages used the name one after the other. All other pairs are the same package.
func pairsOf(present, restored *catalog.View) (same, distinct []pair) {
	presentIDs, restoredIDs := present.IDs(), restored.IDs()
	areDistinct := func(p pair) bool {
		return presentIDs.Knows(catalog.KindPackage, p.restored.ID) || restoredIDs.Knows(catalog.KindPackage, p.present.ID)
	}

	for p := range present.Packages() {
		other := namesakeIn(restoredIDs, p)
		switch {
		case other == nil || other.ID == p.ID:
		case areDistinct(pair{p, other}):
			distinct = append(distinct, pair{p, other})
		default:
			same = append(same, pair{p, other})
		}
	}

	for p := range restored.Packages() {
		deleted := deletedNamesakeIn(presentIDs, p)
		if deleted != nil && !areDistinct(pair{deleted, p}) {
			same = append(same, pair{deleted, p})
		}
	}
	return same, distinct
}

// namesakeIn returns a catalog's package with the same owner, type and name as p, or nil. The result may be a deleted package.
func namesakeIn(ids *catalog.IDs, p *catalog.Package) *catalog.Package {
	return cmp.Or(ids.View().PackageByName(p.Owner, p.Type, p.Name), deletedNamesakeIn(ids, p))
}

// deletedNamesakeIn returns the deleted package whose ID and counts p would inherit if p were created in the catalog, or nil.
func deletedNamesakeIn(ids *catalog.IDs, p *catalog.Package) *catalog.Package {
	return ids.DeletedPackage(ids.Package(p))
}

// findPairs decides which packages are joined, and tells the operator about the packages whose events stay apart.
func (r *run) findPairs() {
	restored := r.restoredCatalog()
	same, distinct := pairsOf(r.former, restored)
	r.pairs = same
	for _, p := range distinct {
		r.noteHistory("%s is another package in the backup (%s) than in the data directory (%s), so their events stay apart",
			nameOf(p.present), p.restored.ID, p.present.ID)
	}

	var missing []string
	ids := restored.IDs()
	formerOwners := restored.FormerOwners()
	for p := range r.former.Packages() {
		// If the owner's name has changed hands, a recreated package may get either the ID of a former owner's package or a new ID.
		ownerIsUncertain := slices.ContainsFunc(formerOwners, func(f *catalog.FormerOwner) bool { return f.Name == p.Owner })
		switch {
		case ids.Knows(catalog.KindPackage, p.ID) || namesakeIn(ids, p) != nil:
		case ownerIsUncertain:
			r.noteHistory("the backup lacks %s, whose events stay apart until you create it with the id %s", nameOf(p), p.ID)
		default:
			missing = append(missing, nameOf(p))
		}
	}
	if len(missing) > 0 {
		slices.Sort(missing)
		r.noteHistory("the backup lacks these packages, whose events stay apart until you create them again: %s", strings.Join(missing, ", "))
	}
}

// newIDs maps each joined package's ID in the data directory to its ID in the backup.
func (r *run) newIDs() map[string]string {
	ids := map[string]string{}
	for _, p := range r.pairs {
		ids[p.present.ID] = p.restored.ID
	}
	return ids
}

// joinHistories moves the events of each pair to the backup's package ID, in the staged store. It also repeats
// the joins of earlier restores.
func (r *run) joinHistories(ctx context.Context) error {
	newIDs := r.newIDs()
	hasTwoHistories := r.former.Version() > 0 || (r.replacesCatalog() && r.result.Merged)
	if hasTwoHistories {
		earlier, err := r.checkUnknownPackages(ctx)
		if err != nil {
			return err
		}
		paired := r.newIDs()
		for from, to := range earlier {
			newIDs[from] = cmp.Or(paired[to], to)
		}
	}
	if len(newIDs) == 0 {
		return nil
	}

	r.backup.Progress("joining the histories of packages", 0, -1, false)
	if len(r.pairs) > 0 {
		if err := r.stageSpool(ctx); err != nil {
			return fmt.Errorf("read the spool: %w; to restore without the events that only the spool has, move %s away", err, filepath.Join(r.Dir, spoolFolder))
		}
	}

	joined, err := store.Join(ctx, r.storeIn(r.staged), newIDs)
	if err != nil {
		return err
	}
	for _, p := range r.pairs {
		r.noteJoined(p, joined[p.present.ID])
	}
	return nil
}

func (r *run) noteJoined(p pair, j store.Joined) {
	r.noteHistory("joined the histories of %s: moved %s from the ID %s to the backup's ID %s",
		nameOf(p.present), display.Plural(j.Events, "event", "events"), p.present.ID, p.restored.ID)
	if r.restoredCatalog().Package(p.restored.ID) == nil {
		r.noteHistory("%s is deleted in the backup; create it again to serve it and to see both histories", nameOf(p.restored))
	}
	if j.ExpiredDays > 0 {
		r.noteHistory("the totals of %s of %s stay apart under the ID %s; they count for the owner, but not for the package",
			display.Plural(j.ExpiredDays, "expired day", "expired days"), nameOf(p.present), p.present.ID)
	}
}

// checkUnknownPackages finds the package IDs in the staged store that the node's catalog won't know. If an earlier restore
// joined such an ID with another, the result maps the old ID to the new ID, so that an older backup doesn't undo the join. The
// remaining packages are reported as staying apart.
func (r *run) checkUnknownPackages(ctx context.Context) (newIDs map[string]string, err error) {
	unknown, err := store.UnknownPackages(ctx, r.storeIn(r.staged), r.nextCatalog().IDs())
	if err != nil {
		return nil, err
	}

	if len(unknown) > 0 && r.result.Merged {
		newIDs, err = store.EarlierJoins(ctx, r.storeIn(r.storeDir), r.staged, unknown)
		if err != nil {
			return nil, err
		}
	}

	r.noteApart(slices.DeleteFunc(unknown, func(o catalog.Orphan) bool { return newIDs[o.ID] != "" }))
	return newIDs, nil
}

// checkKeptStore reports the packages whose events stay apart, when the restore keeps the existing store. An error becomes a
// note, because a damaged store must not prevent restoring the catalog.
func (r *run) checkKeptStore(ctx context.Context) {
	unknown, err := store.UnknownPackages(ctx, r.storeIn(r.storeDir), r.nextCatalog().IDs())
	if err != nil {
		r.noteHistory("cannot check whether the restored packages show the events of the data directory: %s", err)
		return
	}
	r.noteApart(unknown)
}

// nextCatalog returns the catalog that the node will use after the restore.
func (r *run) nextCatalog() *catalog.View {
	if r.replacesCatalog() {
		return r.restoredCatalog()
	}
	return r.former
}

// noteApart tells the operator about events whose package ID the next catalog doesn't know. It skips the packages that
// findPairs has handled.
func (r *run) noteApart(unknown []catalog.Orphan) {
	byName := map[string][]*catalog.Package{}
	for p := range r.nextCatalog().Packages() {
		byName[nameOf(p)] = append(byName[nameOf(p)], p)
	}

	var hasNamesakes bool
	var others []string
	paired := r.newIDs()
	for _, o := range unknown {
		name := o.Owner + "/" + o.Name
		hasItsType := func(p *catalog.Package) bool { return o.Type == "" || o.Type == p.Type }
		switch {
		case paired[o.ID] != "" || r.former.Package(o.ID) != nil:
		case slices.ContainsFunc(byName[name], hasItsType):
			r.noteHistory("%s doesn't show the events that were recorded under its name with another ID (%s)", name, o.ID)
			hasNamesakes = true
		default:
			others = append(others, fmt.Sprintf("%s (%s)", name, o.ID))
		}
	}

	if len(others) > 0 && r.replacesCatalog() {
		r.noteHistory("the events of these packages stay apart, because the backup doesn't know their IDs: %s", strings.Join(others, ", "))
	}
	if hasNamesakes && !r.replacesCatalog() {
		r.adviseJoining()
	}
}

// adviseJoining tells the operator how to join the histories that stay apart when only the statistics are restored.
func (r *run) adviseJoining() {
	joinable, _ := pairsOf(r.former, r.restoredCatalog())
	hasUnreadCatalog := r.backup.archive != nil && r.backup.archive.HasCatalog()
	switch {
	case len(joinable) > 0 || hasUnreadCatalog:
		r.noteHistory("to join the histories, restore this backup again with --replace. That also brings back its catalog, so apply your later changes again")
	case r.backup.Catalog == nil:
		r.noteHistory("only a backup with the old server's catalog can join the histories, and this one has no catalog")
	}
}

func (r *run) noteHistory(format string, args ...any) {
	r.result.Histories = append(r.result.Histories, fmt.Sprintf(format, args...))
}

func nameOf(p *catalog.Package) string { return p.Owner + "/" + p.Name }
