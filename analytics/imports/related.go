package imports

import (
	"maps"
	"slices"

	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/routing/event"
)

// A run skips the lines of the imports that it follows. But imports that it can't follow may have stored lines of the same file
// too: undone imports, imports by the package's former owner, and imports that differ in the use of --package. The run reads
// these lines as new, and recognizes their stored rows by series, line number and time.

// related is what a run knows about the earlier imports of its file.
type related struct {
	imports knownImports

	// series contains the series of all known imports. The value is true if the series belongs to this file.
	series map[string]bool

	// overlap is true if the store may already contain lines that the run doesn't skip.
	overlap bool
}

// findRelated sets r.related. It consumes no records. The argument holds the imports that the run may follow.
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

	// Add the unfinished imports that extend a related import. They read a longer version of the file, whose key
	// the client can't name.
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

		linesAreReadAsNew := isRelated && !r.mayFollow(i)
		if i.Reimported || linesAreReadAsNew {
			r.related.overlap = true
		}
	}
	return nil
}

// mayFollow reports whether the run may skip the lines that i stored: i went to the same destination, and wasn't undone.
func (r *run) mayFollow(i *Match) bool {
	return r.q.hasDestinationOf(&i.Import) && !r.q.undoes(&i.Import)
}

// isOfThisFile reports whether i imported the same file as this run, judging by the key or the first lines. hasKey is true if i
// used one of the request's keys.
func (r *run) isOfThisFile(i *Match, hasKey bool) (bool, error) {
	if hasKey && (r.q.hasContentKey() || r.mayFollow(i)) {
		return true, nil
	}

	// Otherwise, the first lines decide. But a request with a key that no import has used is of another file. It is compared only
	// with undone imports, and with interrupted imports that it would continue if it could follow them.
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

// addWithBases adds an import and its chain of bases, which imported the same file before it grew.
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

// has reports whether a row's unique ID was generated from one of this file's series.
func (rel *related) has(row lookup.Row) bool {
	series, _ := event.SplitLineID(row.UniqueID)
	return rel.series[series]
}

// isSameLine reports whether an event, and a row that the store found for it, certainly come from the same line.
func (r *run) isSameLine(e *event.Event, row lookup.Row) bool {
	return row.UniqueID == e.UniqueID || row.ID == e.ID || r.related.has(row)
}

// rowsOfSameLines filters the rows that the store found for events. It keeps each row that comes from the same line as its event.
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

// looksLikeSameLine reports whether an event and a row seem to come from the same line, when one of the two arrived in an
// export. An export doesn't record which file a series belongs to, so the event and the row must have the same content.
func (r *run) looksLikeSameLine(e *event.Event, row lookup.Row) bool {
	isUnknown := func(uniqueID string) bool {
		series, _ := event.SplitLineID(uniqueID)
		_, known := r.related.series[series]
		return !known
	}
	switch {
	case row.Differs:
		return false
	case event.Reimported(e.ImportID): // the events were lost, their file was imported again, and this body is their old export
		return isUnknown(e.UniqueID) && !event.Reimported(row.ImportID) && isGreater(row.ID, e.ID)
	default: // the export was imported first, and this body is the original file
		return isUnknown(row.UniqueID) && event.Reimported(row.ImportID) && r.q.matchesByLines()
	}
}

// noteSeries adds a row's series to [Import.OtherSeries], if the line is stored under a different series than its span names.
func (r *run) noteSeries(e *event.Event, row lookup.Row) {
	series, _ := event.SplitLineID(row.UniqueID)
	isOther := series != "" && row.UniqueID != e.UniqueID && row.ID != e.ID && !event.Reimported(e.ImportID)
	if isOther && !slices.Contains(r.state.OtherSeries, series) {
		r.state.OtherSeries = append(slices.Clip(r.state.OtherSeries), series)
	}
}
