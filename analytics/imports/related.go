package imports

import (
	"maps"
	"slices"

	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/routing/event"
)

// A run skips the lines of the imports that it follows. But other imports may have brought lines of the same file: those
// that were undone, those of the package's former owner, and those with or without --package. The run reads their lines
// as new ones, and recognizes their rows by series, line number and time.

// related is what a run knows about the earlier imports of its file.
type related struct {
	imports knownImports

	// series has those of all known imports. The value is true for those of this file.
	series map[string]bool

	// overlap is true if lines that the run doesn't skip may be stored.
	overlap bool
}

// findRelated sets r.related. It consumes no records. all has the imports that the run may follow.
func (r *run) findRelated(all knownImports) error {
	known := maps.Clone(all)
	maps.Copy(known, r.undone)
	known.add(r.q.Records)

	hasKey := r.q.keyMatcher(r.q.keys()...)
	for _, i := range known {
		ofThisFile, err := r.isOfThisFile(i, hasKey(&i.Import))
		if err != nil {
			return err
		}
		if ofThisFile {
			r.related.addWithBases(i, known)
		}
	}

	// An import of the grown file that broke off has a key that the client can't name.
	for _, i := range known {
		if i.Status != Done && r.related.imports[i.Extends] != nil {
			r.related.imports[i.ID] = i
		}
	}

	for _, i := range known {
		isRelated := r.related.imports[i.ID] != nil
		for _, series := range i.allSeries() {
			r.related.series[series] = r.related.series[series] || isRelated
		}
		r.related.overlap = r.related.overlap || i.Reimported || isRelated && !r.mayFollow(i)
	}
	return nil
}

// mayFollow reports whether the run can rely on an import for its lines.
func (r *run) mayFollow(i *Match) bool {
	return r.q.hasDestinationOf(&i.Import) && !r.q.undoes(&i.Import)
}

// isOfThisFile reports whether the body begins like that of an import, which may have one of the request's keys.
func (r *run) isOfThisFile(i *Match, hasKey bool) (bool, error) {
	if hasKey && (r.q.hasContentKey() || r.mayFollow(i)) {
		return true, nil
	}

	// Otherwise the first lines decide, unless the request asks for all lines by a new key, or by none.
	continuesByLines := i.Status == Aborted && r.q.matchesByLines() && !r.mayFollow(i)
	if !hasKey && !continuesByLines && !r.q.undoes(&i.Import) {
		return false, nil
	}

	beginsAlike := i.Marked && i.From == 0 && tagOf(i.Key, r.body.first) == i.Tag
	if !beginsAlike {
		return false, nil
	}
	return r.nextRecordsMatch(i, headSpans(i.Spans))
}

// addWithBases adds an import, and those of the file before it had grown.
func (rel *related) addWithBases(i *Match, known knownImports) {
	for ; i != nil && rel.imports[i.ID] == nil; i = known[i.Extends] {
		rel.imports[i.ID] = i
	}
}

// allSeries returns the series that the import's own lines may be stored under.
func (i *Import) allSeries() []string {
	list := append([]string{i.series()}, i.OtherSeries...)
	for _, s := range i.Spans {
		if s.Series != "" {
			list = append(list, s.Series)
		}
	}
	return slices.Compact(list)
}

// has reports whether a row is a line of this file that has no unique ID of its own.
func (rel *related) has(row lookup.Row) bool {
	series, _ := event.SplitLineID(row.UniqueID)
	return rel.series[series]
}

// isSameLine reports whether a row that the store has found for an event is known to be of the same line.
func (r *run) isSameLine(e *event.Event, row lookup.Row) bool {
	return row.UniqueID == e.UniqueID || row.ID == e.ID || r.related.has(row)
}

// rowsOfSameLines returns those of the rows found for some events that are of the same lines.
func (r *run) rowsOfSameLines(events []*event.Event, rows []lookup.Row) (same []lookup.Row) {
	bothSeries := func(row lookup.Row) (both [2]string) {
		both[0], _ = event.SplitLineID(events[row.Event].UniqueID)
		both[1], _ = event.SplitLineID(row.UniqueID)
		return both
	}

	var alike []lookup.Row
	sameFile := map[[2]string]bool{}
	for _, row := range rows {
		switch e := events[row.Event]; {
		case r.isSameLine(e, row):
			same = append(same, row)
		case r.looksLikeSameLine(e, row):
			alike = append(alike, row)
			sameFile[bothSeries(row)] = sameFile[bothSeries(row)] || lookup.TellsFilesApart(row.Time)
		}
	}

	return append(same, slices.DeleteFunc(alike, func(row lookup.Row) bool { return !sameFile[bothSeries(row)] })...)
}

// looksLikeSameLine compares an event and a row of which one came with an export. That doesn't say which file a series is
// of, so the line itself has to be the same.
func (r *run) looksLikeSameLine(e *event.Event, row lookup.Row) bool {
	isUnknown := func(uniqueID string) bool {
		series, _ := event.SplitLineID(uniqueID)
		_, known := r.related.series[series]
		return !known
	}
	switch {
	case row.Differs:
		return false
	case event.Reimported(e.ImportID): // the events were lost, the file was imported again, and here comes their export
		return isUnknown(e.UniqueID) && !event.Reimported(row.ImportID) && isGreater(row.ID, e.ID)
	default: // the export came first
		return isUnknown(row.UniqueID) && event.Reimported(row.ImportID) && r.q.matchesByLines()
	}
}

// noteSeries notes that a line is stored under another series than its span says.
func (r *run) noteSeries(e *event.Event, row lookup.Row) {
	series, _ := event.SplitLineID(row.UniqueID)
	isOther := series != "" && row.UniqueID != e.UniqueID && row.ID != e.ID && !event.Reimported(e.ImportID)
	if isOther && !slices.Contains(r.state.OtherSeries, series) {
		r.state.OtherSeries = append(slices.Clip(r.state.OtherSeries), series)
	}
}
