package archive

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// listTheRest classifies the files that this round hasn't added to r.list yet. It returns the obsolete files, and adds all others
// to r.list. A file isn't obsolete just because the database doesn't know it: a new database knows no files, and the archive may
// hold the only copy.
func (r *round) listTheRest(ctx context.Context) (obsolete []string, err error) {
	superseded, uncopied := r.superseded(), r.uncopiedMonths()
	whole := !slices.ContainsFunc(r.months, func(f store.MonthFile) bool { return f.Missing })

	rest := r.theRest()
	var deleted daySet
	if len(rest) > 0 {
		if deleted, err = r.deletedDays(ctx); err != nil {
			return nil, err
		}
	}

	r.list.Kept = nil
	for name, listed := range rest {
		remove := false
		switch {
		case r.current[name]:
		case deleted.areIn(name):
			r.list.Kept = append(r.list.Kept, name)
		case slices.Contains(uncopied, monthDir(name)):
			// Keep the file: the month file that should have replaced it is lost.
		case superseded(name):
			remove = true
		case whole:
			remove, err = r.wasRestored(ctx, name, listed)
		}
		if err != nil {
			return nil, err
		}
		if remove {
			obsolete = append(obsolete, name)
			continue
		}

		// A lost file stays in the list, so that a restore reports the archive as incomplete.
		r.list.Files[name] = listed
		if listed.SHA256 != "" && !listed.matches(r.present[name]) {
			r.lost = append(r.lost, name)
		}
	}

	slices.Sort(r.list.Kept)

	for _, s := range r.seals.Months {
		for _, f := range s.all() {
			if r.present[f.Name].Size != f.Bytes {
				r.lost = append(r.lost, f.Name)
			}
		}
	}
	return obsolete, nil
}

// retire adds obsolete files to r.list.Retired if queries of the table may still read them. It returns the files that can be
// deleted, including retired files that the table no longer needs.
func (r *round) retire(obsolete []string) (deletable []string) {
	for _, name := range r.earlier.Retired {
		if _, exists := r.present[name]; exists && r.isRetired(name) {
			obsolete = append(obsolete, name)
		}
	}

	// A file stays retired until it is gone. Otherwise, a restore would read a file whose deletion has failed.
	r.list.Retired = nil
	for _, name := range slices.Sorted(slices.Values(obsolete)) {
		isNeeded := monthFile.MatchString(name) && r.tables.events.Needs(name, r.opts.Now())
		if isNeeded || r.isRetired(name) {
			r.list.Retired = append(r.list.Retired, name)
		}
		if !isNeeded {
			deletable = append(deletable, name)
		}
	}
	return deletable
}

// isRetired reports whether an earlier round has retired a file, and it is still obsolete.
func (r *round) isRetired(name string) bool {
	return slices.Contains(r.earlier.Retired, name) && !r.current[name] && !r.seals.has(name)
}

// unmergedMonths returns the months in which the archive may contain events that the store and the table lack.
func (r *round) unmergedMonths() (months []string) {
	for name := range r.list.Files {
		hasEvents := monthFile.MatchString(name) || dayFile.MatchString(name)
		mayAdd := suffixOf(name) != r.suffix
		if slices.Contains(r.list.Kept, name) {
			mayAdd = !r.wasRead(name) // a second restore would add nothing
		}

		if hasEvents && mayAdd && r.seals.Months[monthOf(name)] == nil {
			months = append(months, monthOf(name))
		}
	}
	slices.Sort(months)
	return slices.Compact(months)
}

// theRest returns the files that this round hasn't listed yet: files that exist in the archive, and files that should exist
// according to the earlier list. It omits sealed and retired files.
func (r *round) theRest() map[string]listedFile {
	rest := map[string]listedFile{}
	for name := range r.present {
		if isListable(name) {
			rest[name] = listedFile{}
		}
	}
	for name, listed := range r.earlier.Files {
		if listed.SHA256 != "" {
			rest[name] = listed
		}
	}
	for name := range r.list.Files {
		delete(rest, name)
	}
	maps.DeleteFunc(rest, func(name string, _ listedFile) bool { return r.seals.has(name) || r.isRetired(name) })
	return rest
}

// loss describes the files that the archive has lost and the node can't write again, or returns "".
func (r *round) loss() string {
	if len(r.lost) == 0 {
		return ""
	}
	return fmt.Sprintf("the archive has lost %s that this node can't write again, such as %s. Put intact copies there. To do without them, move the damaged ones and %s out of the archive, "+
		"and repeat `tallygate erase-sealed` if you have used it",
		text.Count(len(r.lost), "file", "files"), slices.Min(r.lost), listFile)
}

// shortfallOfRestore returns what a restore would lack, including files that the archive has lost. r.list.Shortfall doesn't
// record that loss, because an operator may put the files back.
func (r *round) shortfallOfRestore() status.Shortfall {
	shortfall := r.list.Shortfall
	if len(r.lost) > 0 {
		shortfall.Lacks = cmp.Or(shortfall.Lacks, "files that the archive has lost")
	}
	return shortfall
}

// superseded returns a predicate for archive files that aren't current files of the database. The predicate reports whether
// other files have replaced the file's content, or the content has expired.
func (r *round) superseded() func(name string) bool {
	rewritten := map[string]bool{} // an owner's month is always rewritten as a whole
	for _, f := range r.months {
		month := path.Dir(f.Path)
		rewritten[month] = rewritten[month] || !f.Missing
	}

	return func(name string) bool {
		own := suffixOf(name) == r.suffix
		if totalsFile.MatchString(name) {
			return own
		}

		// An expired file of another database must be merged before it is deleted: totals outlive the rows, and the store can
		// compute totals only from rows that it has read.
		_, isListed := r.earlier.Files[name]
		wasSealed := !isListed && r.wasDeleted(monthOf(name))
		awaitsMerge := !own && !wasSealed && !r.wasRead(name)
		if !awaitsMerge && r.hasExpired(monthOf(name)) {
			return true
		}

		droppedByDatabase := r.known[name]
		monthWasRewritten := own && rewritten[monthDir(name)]
		return droppedByDatabase || monthWasRewritten
	}
}

// monthDir returns the last two folders of an event file's name, such as owner=acme/month=2026-03.
func monthDir(name string) string {
	month := path.Dir(name)
	return path.Base(path.Dir(month)) + "/" + path.Base(month)
}

// wasRead reports whether the restore that made this database has read a file.
func (r *round) wasRead(name string) bool {
	_, ok := r.succession.Files[name]
	return ok && r.succession.Database == r.opts.Database
}

// wasRestored reports whether a restore has put a file's whole content into this database, and the file hasn't changed since.
func (r *round) wasRestored(ctx context.Context, name string, listed listedFile) (_ bool, err error) {
	if !r.wasRead(name) || !r.hasCaughtUp(r.succession.LeftOut[name]) {
		return false, nil
	}

	if listed.SHA256 == "" {
		listed, err = describe(func(w io.Writer) error { return r.opts.Destination.Get(ctx, name, w) })
	}
	return err == nil && listed.SHA256 == r.succession.Files[name], fileError("read", name, err)
}

// hasCaughtUp reports whether the store contains all events up to the given stream positions.
func (r *round) hasCaughtUp(positions []store.Position) bool {
	for _, needed := range positions {
		isPassed := slices.ContainsFunc(r.positions, func(p store.Position) bool {
			return p.Incarnation == needed.Incarnation && p.Sequence >= needed.Sequence
		})
		if !isPassed || r.hasSkipped(needed) || r.shortfall.Lacks != "" {
			return false
		}
	}
	return true
}

// hasSkipped reports whether the store skipped the message at p, because the stream no longer contained it.
func (r *round) hasSkipped(p store.Position) bool {
	return r.opts.Gaps != nil && slices.ContainsFunc(r.opts.Gaps(), func(g ingest.Gap) bool {
		return g.Node == p.Node && g.From <= p.Sequence && p.Sequence < g.To
	})
}

// removeRestoredCatalog deletes the catalog file from which this cluster was restored, once r.list names another catalog file.
func (r *round) removeRestoredCatalog(ctx context.Context) error {
	for name := range r.present {
		if !catalogFile.MatchString(name) || name == r.list.Catalog {
			continue
		}
		restored, err := r.wasRestored(ctx, name, listedFile{})
		if err == nil && restored {
			err = fileError("delete", name, r.opts.Destination.Remove(ctx, name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
