package imports

import (
	"bytes"
	"errors"
	"io"
	"slices"
)

// This file skips the lines that an earlier import has stored. A run follows an import when it reads its own body along
// that import's spans. That has nothing to do with the flag --follow, for which see [Request.Appends].

// follow consumes the lines of an import's spans. It is the only code that skips lines or reuses a series. It returns [ErrDiverged] if
// the body's lines differ. If they differ at a cut, follow stops without an error, and the remaining lines count as new.
func (r *run) follow(i *Match, spans []Span) error {
	if len(spans) > 0 {
		r.inherit(&i.Import)
	}

	for _, s := range spans {
		packagesChanged := s.Series != "" && i.outdated(r.q)
		// The package of an interrupted import may have been deleted and created again. The stored events then
		// belong to the old package.
		packageMayBeReplaced := packagesChanged && i.Status != Done && s.Imported > 0
		// Lines failed because their package didn't exist. The package may have been created since.
		packageMayExist := packagesChanged && s.Missing > 0

		storeAll := s.Pending || packageMayBeReplaced && s.fitsInMemory()
		readAgain := storeAll || packageMayExist

		// Different lines must not overwrite the span's events, so compare before storing. A cut is also compared before it is
		// skipped, because its lines must be imported if they differ.
		if i.Marked && (readAgain || s.Cut) {
			same, err := r.nextRecordsMatch(i, []Span{s})
			switch {
			case err != nil:
				return err
			case !same && s.Cut:
				return nil
			case !same:
				r.conflict = i.ID
				return ErrDiverged
			}
		}

		var err error
		switch {
		case storeAll:
			err = r.importLines(s.Series, s.Lines, nil, nil)
		case readAgain:
			err = r.importLines(s.Series, s.Lines, s.Stored, r.recheckOf(i))
		default:
			err = r.skip(i, s)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// skip consumes the lines of a span that is stored, and compares them afterwards.
func (r *run) skip(i *Match, s Span) error {
	first := r.body.last.line + 1
	check := r.recheckOf(i)
	if check == nil && s.Missing == 0 { // the decoder must see a line to name the package that it still lacks
		r.body.skip = s.Lines
	}

	s.Records, s.Bytes = 0, 0
	for r.body.last.line < s.Lines {
		next, err := r.body.peek(0)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if err != nil || next.line > s.Lines {
			break
		}
		r.body.consume()
		s.Records++
		s.Bytes += len(next.text)

		if err := check.add(next); err != nil {
			return err
		}
	}

	differs := i.Marked && !r.matchesMark(i, s, r.body.last)
	endsEarly := r.body.line < s.Lines
	if differs || endsEarly {
		r.conflict = i.ID
		return ErrDiverged
	}
	if err := check.flush(); err != nil {
		return err
	}

	// The span's failed lines count for this run too, so copy their errors and warnings.
	for _, l := range slices.Concat(i.Errors, i.Warnings) {
		inSpan := l.Line >= first && l.Line <= s.Lines
		aboutOneLine := l.Type != Progress && l.Type != Ignored
		if s.Failed > 0 && inSpan && aboutOneLine {
			r.sample(l)
		}
	}

	if s.Records > 0 {
		s.Lines = r.body.last.line
		s.Cut = s.Cut && r.body.last.cut
		r.appendSpan(s)
	}
	return nil
}

// nextRecordsMatch reports whether the next records match the marks of the given spans of i. It consumes no records.
func (r *run) nextRecordsMatch(i *Match, spans []Span) (bool, error) {
	peeked := 0
	for _, s := range spans {
		var last record
		size := 0
		for range s.Records {
			var err error
			last, err = r.body.peek(peeked)
			if errors.Is(err, io.EOF) {
				return false, nil
			}
			if err != nil {
				return false, err
			}
			peeked++

			// Give up early, so that a body with longer lines doesn't fill the memory.
			size += len(last.text)
			if size > s.Bytes {
				return false, nil
			}
		}

		if !r.matchesMark(i, s, last) {
			return false, nil
		}
	}
	return true, nil
}

// matchesMark reports whether this body, up to the given record, matches the body of i up to the end of span s.
func (r *run) matchesMark(i *Match, s Span, last record) bool {
	return last.line == s.Lines &&
		tagOf(i.Key, r.body.first) == i.Tag &&
		bytes.HasPrefix(keyedHash(i.Key, last.sum[:]), s.Mark)
}
