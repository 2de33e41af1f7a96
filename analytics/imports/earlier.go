package imports

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"slices"
)

// This file handles import states that 0.2.0 and older wrote. Their spans have no marks, and only name the series of the first
// lines. A run follows such a state after making the same checks as those releases: it compares the key, the first record and the
// tags. The run then saves a state with marks.

func (i *Import) series() string { return cmp.Or(i.Series, i.ID) }

// linesBefore returns the number of complete lines.
func (i *Import) linesBefore(cut bool) int64 {
	if cut {
		return i.Lines - 1
	}
	return i.Lines
}

// earlierSpans builds the spans for the first lines of an import without marks. If the parameter "again" is true, the lines after
// [Import.Settled] are pending, so the run stores them again.
func (i *Match) earlierSpans(lines int64, again bool) []Span {
	if !again {
		return []Span{{Lines: lines, Imported: i.Imported, Failed: i.Failed}}
	}

	spans := []Span{{Lines: min(i.Settled, lines)}}
	for _, s := range append(slices.Clone(i.Spans), Span{Series: i.series(), Lines: lines}) {
		spans = append(spans, Span{Series: s.Series, Lines: min(s.Lines, lines), Pending: true})
	}
	return spans
}

// tookOver reports whether i finished after taking over the given interrupted import.
func (i *Match) tookOver(other *Match) bool {
	finishedLater := i.Status == Done && i.UpdatedAt.After(other.UpdatedAt)
	sameSeries := i.series() == other.series()
	sharesLines := slices.ContainsFunc(i.Spans, func(s Span) bool {
		return s.Series == other.series() && s.Lines > other.From
	})
	return finishedLater && (sameSeries || sharesLines)
}

// hasTags reports whether the next records match an import's tags. The import stores a tag for each of its first records after
// [Import.From]. A tag is 16 bits of a keyed hash, chained over the records up to that point. hasTags consumes no records.
func (r *run) hasTags(i *Match) (bool, error) {
	var sum []byte
	var line int64
	for at, size := 0, 0; at < len(i.Tags)/tagSize && size <= maxHeld; at++ {
		next, err := r.body.peek(at)
		if errors.Is(err, io.EOF) {
			return false, nil
		}
		if err != nil {
			return false, err
		}

		var gap []byte // the line number is hashed only after empty lines
		if next.line != line+1 {
			gap = binary.BigEndian.AppendUint64(nil, uint64(next.line))
		}
		sum = keyedHash(i.Key, sum, next.text, gap)
		line = next.line
		size += len(next.text)
		if !bytes.HasPrefix(i.Tags[at*tagSize:], sum[:tagSize]) {
			return false, nil
		}
	}
	return true, nil
}

// takeOverEarlier returns the spans of an interrupted import that passed [run.hasTags]. No line is skipped.
func (r *run) takeOverEarlier(i *Match) []Span {
	lines := i.end()
	tags := len(i.Tags) / tagSize
	allLinesHaveTags := tags > 0 && tags < headRecords
	if allLinesHaveTags && tags <= len(r.body.ahead) {
		lines = r.body.ahead[tags-1].line
	} else {
		r.state.Series = i.series() // the import may have stored more lines than its state records
	}
	return spansAfter(i.earlierSpans(lines, true), r.state.From)
}

// earlierTable reports whether the body is a table and i comes from the first release. The two can't be compared, because that release
// treated the header as the first record. All rows are then imported again, which is safe because they carry their own IDs.
func (r *run) earlierTable(i *Match) bool {
	ofFirstRelease := !i.Marked && i.Size == 0 && len(i.Tags) == 0
	return ofFirstRelease && r.body.heading != ""
}

// repeatEarlier checks the body against i, an import without marks that used the request's key. It returns the spans to follow.
func (r *run) repeatEarlier(i *Match, all knownImports) ([]Span, error) {
	if _, err := r.body.peek(0); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}

	// A key that a person chose may have been used for another body.
	canCompare := len(i.Key) > 0 && (i.Lines > 0 || len(i.Tags) > 0)
	if !r.q.hasContentKey() && canCompare {
		same := tagOf(i.Key, r.body.first) == i.Tag
		if same && i.From == 0 {
			var err error
			same, err = r.hasTags(i)
			if err != nil {
				return nil, err
			}
		}
		if !same {
			return nil, ErrOtherBody
		}
	}

	if i.Status == Done {
		return i.earlierSpans(i.Lines, i.outdated(r.q)), nil
	}

	// Suppose that import X is interrupted, import Y takes it over and stores different lines under X's series, and X is sent
	// again. X must be refused, or it would overwrite Y's events.
	for _, other := range all {
		usesItsIDs := other.series() == i.series() || other.Follows == i.position()
		if usesItsIDs && other.UpdatedAt.After(i.UpdatedAt) {
			r.conflict = other.ID
			return nil, ErrDiverged
		}
	}

	r.state.Series = i.series()
	return i.earlierSpans(i.end(), true), nil
}
