package imports

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strconv"
)

// Span is a range of lines. It begins after the last line of the previous span.
type Span struct {
	Lines int64 `json:"lines"` // number of its last line
	// Series and the line number form the unique ID of an event whose line doesn't state one. Series is empty if the span's
	// lines are never read again.
	Series string `json:"series"`

	// Mark is a keyed hash of the body from its beginning to the end of the span. It has 16 bits for each
	// record of the span, and at most 128, so that no line can be derived from it.
	Mark    []byte `json:"mark,omitempty"`
	Records int    `json:"records,omitempty"`
	Bytes   int    `json:"bytes,omitempty"` // total size of the records

	Pending bool `json:"pending,omitempty"` // its events may or may not be stored
	Cut     bool `json:"cut,omitempty"`     // see [Records.Cut]

	// The span's share of the counts in [Import].
	Imported int64 `json:"imported,omitempty"`
	Failed   int64 `json:"failed,omitempty"`
	Missing  int64 `json:"missing,omitempty"`

	// Stored is the set of records whose events are known to be stored. When the span is read again for missing packages, these
	// records are skipped, because their events may have been corrected since.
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

// joined returns the union of two sets as a new set. The record numbers in the second set are shifted by the offset "first".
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
	// The head of an import consists of its first spans, until they add up to headRecords records or maxHeld bytes.
	headRecords = 1000
	// A span that may be read again is held in memory while it is compared. So it is limited to maxRecords records and maxHeld bytes.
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

// empty reports whether the import has no lines of its own. The key of an empty import may be used for another body.
func (i *Import) empty() bool {
	if !i.Marked {
		return i.Status == Done && i.Lines == 0
	}

	onlyHasBase := i.Status != Done && i.end() == i.From
	return len(i.Spans) == 0 || onlyHasBase
}

// position identifies an import and how far it has come.
func (i *Import) position() string { return i.ID + ":" + strconv.FormatInt(i.end(), 10) }

// spansAfter returns the spans that end after a line.
func spansAfter(spans []Span, line int64) []Span {
	for len(spans) > 0 && spans[0].Lines <= line {
		spans = spans[1:]
	}
	return spans
}

// withoutCut returns the spans that stay the same if the body grows.
func withoutCut(spans []Span) []Span {
	for len(spans) > 0 && spans[len(spans)-1].Cut {
		spans = spans[:len(spans)-1]
	}
	return spans
}

// headSpans returns the first spans, by which a body is recognized before any line is skipped.
func headSpans(spans []Span) []Span {
	whole := withoutCut(spans)
	if len(whole) > 0 {
		spans = whole
	}

	var records, size int
	for i, s := range spans {
		records += s.Records
		size += s.Bytes
		if records >= headRecords || size >= maxHeld {
			return spans[:i+1]
		}
	}
	return spans
}

// uncounted returns a copy of spans with Imported and Failed set to zero, for lines that another import has already reported.
func uncounted(spans []Span) []Span {
	spans = slices.Clone(spans)
	for i := range spans {
		spans[i].Imported, spans[i].Failed = 0, 0
	}
	return spans
}

// fitsInMemory reports whether the lines of a span can be compared before they are stored.
func (s *Span) fitsInMemory() bool { return s.Records <= maxRecords && s.Bytes <= maxHeld }

// join extends s by the following span, and adds up their counts. It doesn't update Mark or Stored.
func (s *Span) join(next Span) {
	s.Lines = next.Lines
	s.Records += next.Records
	s.Bytes += next.Bytes
	s.Imported += next.Imported
	s.Failed += next.Failed
	s.Missing += next.Missing
}

// marked returns s with a mark computed from this node's key. s must end with the last consumed record.
func (r *run) marked(s Span) Span {
	records := s.Records
	if s.Records == r.body.consumed && r.body.heading == "" {
		records-- // Import.Tag already stores 16 bits for the first record
	}

	size := max(0, min(records*tagSize, markSize))
	s.Mark = keyedHash(r.m.key, r.body.last.sum[:])[:size]
	return s
}

// appendSpan adds a span of finished lines to the state, and joins it with the previous span if possible. s must
// end with the last consumed record.
func (r *run) appendSpan(s Span) {
	spans := r.state.Spans
	if canJoinLast(spansAfter(spans, r.state.From), s) {
		last := spans[len(spans)-1]
		last.Stored = last.Stored.joined(s.Stored, last.Records)
		last.join(s)
		s, spans = last, spans[:len(spans)-1]
	}

	// The previous span won't grow any more. It needs Stored only if it may be read again for missing packages.
	if len(spans) > 0 && spans[len(spans)-1].Missing == 0 {
		spans[len(spans)-1].Stored = nil
	}
	r.state.Spans = append(spans, r.marked(s))

	if r.q.Artifacts == "" { // without Artifacts, old spans are never read again because packages changed
		r.state.joinOld()
	}
}

// canJoinLast reports whether a new span may be joined with the last of an import's own spans, which are the spans after its base.
// Joining must not make the head, or a span that may be read again, too long: both are held in memory while they are compared.
func canJoinLast(own []Span, next Span) bool {
	if len(own) == 0 {
		return false
	}
	last := own[len(own)-1]

	sameKind := last.Series == next.Series && last.Cut == next.Cut
	lastEndsHead := len(headSpans(append(own, next))) == len(own)
	keepsHead := next.Cut || !lastEndsHead
	fitsInMemory := last.Records+next.Records <= maxRecords && last.Bytes+next.Bytes <= maxHeld
	neverReadAgain := next.Series == ""
	return sameKind && keepsHead && (fitsInMemory || neverReadAgain)
}

// joinOld joins the two spans that precede the last recentSpans spans, unless either is part of the head. This keeps the state
// of a large import from growing without limit.
func (i *Import) joinOld() {
	own := spansAfter(i.Spans, i.From)
	if len(own)-recentSpans-2 < len(headSpans(own)) {
		return
	}

	at := len(i.Spans) - recentSpans - 1
	first, next := &i.Spans[at-1], i.Spans[at]
	markProvesBoth := len(next.Mark) == markSize
	if first.Series == next.Series && !next.Cut && markProvesBoth {
		first.join(next)
		first.Mark = next.Mark
		i.Spans = slices.Delete(i.Spans, at, at+1)
	}
}

// markUnsynced marks the stored spans of an import as pending, after its process ended in the middle of the import.
//
// For example, the synced state records 5,000 stored lines, and the power fails before the spool has synced the last 2,000. If
// the next attempt skipped these lines, they would be lost. So it stores them again, under the same IDs.
func (i *Import) markUnsynced() {
	for at, s := range i.Spans {
		canBeReadAgain := s.Series != "" && s.fitsInMemory()
		if s.Imported > 0 && canBeReadAgain {
			i.Spans[at].Pending = true
		}
	}
}

// joinSettled joins the leading spans that the run took from its base. It stops at a span with a missing package, or a span that was
// just stored again. The joined lines are never read again, so the state of a growing log doesn't grow with each import.
func (r *run) joinSettled() {
	spans := r.state.Spans
	var joined Span
	for i, s := range spans {
		if s.Missing > 0 || s.Imported > 0 {
			return
		}
		joined.join(s)

		// The joined span needs a mark that is long enough for all of its lines.
		switch {
		case i == len(spans)-1: // the reader stands at the end of this span, so a new mark can be computed
			joined = r.marked(joined)
		case len(s.Mark) >= markSize:
			joined.Mark = s.Mark
		default:
			continue
		}

		r.state.Spans = append([]Span{joined}, spans[i+1:]...)
		r.state.Settled = joined.Lines
	}
}
