package imports

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strconv"
)

// Span is a range of lines that begins after the span before it.
type Span struct {
	Lines int64 `json:"lines"` // number of its last line
	// Series and the line number are the unique ID of an event that has none. It is empty if the lines are
	// never read again.
	Series string `json:"series"`

	// Mark is a keyed hash of the body from its beginning to the end of the span. It has 16 bits for each
	// record of the span, and at most 128, so that no line can be derived from it.
	Mark    []byte `json:"mark,omitempty"`
	Records int    `json:"records,omitempty"`
	Bytes   int    `json:"bytes,omitempty"` // of the records

	Pending bool `json:"pending,omitempty"` // its events may be stored or not
	Cut     bool `json:"cut,omitempty"`     // see [Records.Cut]

	// Its part of the counts in [Import].
	Imported int64 `json:"imported,omitempty"`
	Failed   int64 `json:"failed,omitempty"`
	Missing  int64 `json:"missing,omitempty"`

	// Stored has the records whose events are known to be stored. They aren't stored again with those whose
	// package was missing, because they may have been corrected since.
	Stored bits `json:"stored,omitempty"`
}

// bits is a set of the records of a span, which are numbered from 0.
type bits []byte

func (b bits) has(n int) bool { return n/8 < len(b) && b[n/8]&(1<<(n%8)) != 0 }

func (b *bits) add(n int) {
	for len(*b) <= n/8 {
		*b = append(*b, 0)
	}
	(*b)[n/8] |= 1 << (n % 8)
}

// joined returns a new set that also has the records of next, whose numbers begin at first.
func (b bits) joined(next bits, first int) bits {
	b = slices.Clone(b)
	for n := range 8 * len(next) {
		if next.has(n) {
			b.add(first + n)
		}
	}
	return b
}

const (
	// The head of an import is its first spans that have headRecords or maxHeld together.
	headRecords = 1000
	// A span that may be read again is held in memory while it is compared, so it has at most maxRecords
	// and maxHeld bytes.
	maxRecords = 4096
	maxHeld    = 4 << 20
	// recentSpans is how many of the last spans can be read again after a power failure.
	recentSpans = 1000

	tagSize  = 2  // bytes for each record
	markSize = 16 // bytes of the longest mark
)

func keyedHash(key []byte, parts ...[]byte) []byte {
	h := hmac.New(sha256.New, key)
	for _, p := range parts {
		h.Write(p)
	}
	return h.Sum(nil)
}

// tagOf returns [Import.Tag].
func tagOf(key, record []byte) uint16 { return binary.BigEndian.Uint16(keyedHash(key, record)) }

// end returns the last line that may be stored.
func (i *Import) end() int64 {
	if len(i.Spans) == 0 {
		return i.Lines
	}
	return max(i.Lines, i.Spans[len(i.Spans)-1].Lines)
}

// empty reports whether the import has no lines of its own. It doesn't use up its key.
func (i *Import) empty() bool {
	if i.Marked {
		return len(i.Spans) == 0 || i.Status != Done && i.end() == i.From
	}
	return i.Status == Done && i.Lines == 0
}

// position identifies an import and how far it has come.
func (i *Import) position() string { return i.ID + ":" + strconv.FormatInt(i.end(), 10) }

// after returns the spans that end after a line.
func after(spans []Span, line int64) []Span {
	for len(spans) > 0 && spans[0].Lines <= line {
		spans = spans[1:]
	}
	return spans
}

// complete returns the spans that stay the same if the body grows.
func complete(spans []Span) []Span {
	for len(spans) > 0 && spans[len(spans)-1].Cut {
		spans = spans[:len(spans)-1]
	}
	return spans
}

// head returns the first spans, by which a body is recognized before any line is skipped.
func head(spans []Span) []Span {
	if whole := complete(spans); len(whole) > 0 {
		spans = whole
	}
	var records, size int
	for i, s := range spans {
		if records, size = records+s.Records, size+s.Bytes; records >= headRecords || size >= maxHeld {
			return spans[:i+1]
		}
	}
	return spans
}

// uncounted returns spans whose lines another import has reported.
func uncounted(spans []Span) []Span {
	spans = slices.Clone(spans)
	for i := range spans {
		spans[i].Imported, spans[i].Failed = 0, 0
	}
	return spans
}

// join adds the span that follows to s.
func (s *Span) join(next Span) {
	s.Lines, s.Records, s.Bytes = next.Lines, s.Records+next.Records, s.Bytes+next.Bytes
	s.Imported, s.Failed, s.Missing = s.Imported+next.Imported, s.Failed+next.Failed, s.Missing+next.Missing
}

// marked returns s, which ends with the last consumed record, with this node's mark.
func (r *run) marked(s Span) Span {
	records := s.Records
	if s.Records == r.body.consumed && r.body.heading == "" {
		records-- // the bits of the first line are in Import.Tag
	}
	s.Mark = keyedHash(r.m.key, r.body.last.sum[:])[:max(0, min(records*tagSize, markSize))]
	return s
}

// keep adds a span of finished lines, which ends with the last consumed record, to the state. It joins it
// with the one before, unless that would make the head or a span that may be read again too long.
func (r *run) keep(s Span) {
	spans := r.state.Spans
	if own := after(spans, r.state.From); len(own) > 0 {
		last := own[len(own)-1]
		endsHead := len(head(append(own, s))) == len(own)
		small := last.Records+s.Records <= maxRecords && last.Bytes+s.Bytes <= maxHeld
		if last.Series == s.Series && last.Cut == s.Cut && (s.Cut || !endsHead) && (small || s.Series == "") {
			last.Stored = last.Stored.joined(s.Stored, last.Records)
			last.join(s)
			s, spans = last, spans[:len(spans)-1]
		}
	}
	if n := len(spans); n > 0 && spans[n-1].Missing == 0 {
		spans[n-1].Stored = nil
	}
	r.state.Spans = append(spans, r.marked(s))
	if r.q.Artifacts == "" { // no change of packages makes spans be read again
		r.state.joinOld()
	}
}

// joinOld joins the two spans before the recent ones, unless one is in the head, so that the state of a
// large import stops growing.
func (i *Import) joinOld() {
	own := after(i.Spans, i.From)
	if len(own)-recentSpans-2 < len(head(own)) {
		return
	}
	at := len(i.Spans) - recentSpans - 1
	if first, next := &i.Spans[at-1], i.Spans[at]; first.Series == next.Series && !next.Cut && len(next.Mark) == markSize {
		first.join(next)
		first.Mark = next.Mark
		i.Spans = slices.Delete(i.Spans, at, at+1)
	}
}

// doubt makes the spans pending that an import stored before its process ended. The spool isn't synced as
// often as the state, so a power failure may have undone them.
func (i *Import) doubt() {
	for at, s := range i.Spans {
		if s.Imported > 0 && s.Series != "" && s.Records <= maxRecords && s.Bytes <= maxHeld {
			i.Spans[at].Pending = true
		}
	}
}

// collapse joins the first spans of a finished import up to one with a missing package, or one that
// was just read again. They are never read again, so the state of a log doesn't grow with each import.
func (r *run) collapse() {
	spans := r.state.Spans
	var joined Span
	for i, s := range spans {
		if s.Missing > 0 || s.Imported > 0 {
			return
		}
		joined.join(s)
		if joined.Mark = s.Mark; i == len(spans)-1 {
			joined = r.marked(joined)
		} else if len(s.Mark) < markSize { // too weak for the lines before
			continue
		}
		r.state.Spans, r.state.Settled = append([]Span{joined}, spans[i+1:]...), joined.Lines
	}
}

// ends reports whether the body up to a record is that of an import up to the end of a span.
func (r *run) ends(i *Match, s Span, last record) bool {
	return last.line == s.Lines && tagOf(i.Key, r.body.first) == i.Tag && bytes.HasPrefix(keyedHash(i.Key, last.sum[:]), s.Mark)
}

// has reports whether the next records are those of an import's spans. It consumes none.
func (r *run) has(i *Match, spans []Span) (bool, error) {
	at := 0
	for _, s := range spans {
		var last record
		for size, end := 0, at+s.Records; at < end; at++ {
			var err error
			if last, err = r.body.peek(at); errors.Is(err, io.EOF) {
				return false, nil
			} else if err != nil {
				return false, err
			}
			if size += len(last.text); size > s.Bytes {
				return false, nil
			}
		}
		if !r.ends(i, s, last) {
			return false, nil
		}
	}
	return true, nil
}

// follow consumes the lines of an import's spans. It is the only code that skips lines or uses a series again. It
// returns [ErrDiverged] if the body has other lines, except at a cut, from where the lines are new.
func (r *run) follow(i *Match, spans []Span) error {
	for _, s := range spans {
		outdated := s.Series != "" && i.outdated(r.q)
		whole := s.Pending || outdated && i.Status != Done && s.Imported > 0
		again := whole || outdated && s.Missing > 0
		if i.Marked && (again || s.Cut) {
			switch same, err := r.has(i, []Span{s}); {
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
		case whole:
			err = r.importLines(s.Series, s.Lines, nil)
		case again:
			err = r.importLines(s.Series, s.Lines, s.Stored)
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
	r.body.skip, s.Records, s.Bytes = s.Lines, 0, 0
	for r.body.last.line < s.Lines {
		next, err := r.body.peek(0)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if err != nil || next.line > s.Lines {
			break
		}
		r.body.consume()
		s.Records, s.Bytes = s.Records+1, s.Bytes+len(next.text)
	}
	if i.Marked && !r.ends(i, s, r.body.last) || r.body.line < s.Lines {
		r.conflict = i.ID
		return ErrDiverged
	}
	for _, l := range slices.Concat(i.Errors, i.Warnings) {
		if s.Failed > 0 && l.Line >= first && l.Line <= s.Lines && l.Type != Progress && l.Type != Ignored {
			r.sample(l)
		}
	}
	if s.Records > 0 {
		s.Lines, s.Cut = r.body.last.line, s.Cut && r.body.last.cut
		r.keep(s)
	}
	return nil
}
