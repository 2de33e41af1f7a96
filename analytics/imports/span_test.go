package imports

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The power fails at the 30th batch. The state is on the disk, but of the spool only 999 lines are.
func TestImportsAreCompleteAfterAPowerFailure(t *testing.T) {
	for _, q := range []Request{acme, keyed("mine"), hashed("file")} {
		n := newNode(t, Options{})
		n.crash(q, body(10_000), 30)
		maps.DeleteFunc(n.byID, func(_, line string) bool { return len(line) > len("line 999") })
		if state := n.send(q, body(10_000), nil, 10_000); state.Imported != 10_000 {
			t.Errorf("key %q: %d events imported, want 10000", q.Key, state.Imported)
		}
	}
}

// Each line is stored once, so none replaces a correction with the same unique ID.
func TestOnlyMissingLinesAreStoredAgain(t *testing.T) {
	for _, batch := range []int{1, 3, 256} {
		n, log := newNode(t, Options{MaxEvents: batch}), ""
		n.decoder = decoderWithoutLate{}
		var state Import
		for i, more := range []string{"a\nbad\n\nlate 1\n" + body(20) + "late 2\nb\n", "c\n", "d\nlate 3\n", "e\n", "f\n", "g\n"} {
			log += more
			q := hashed(fmt.Sprint(i), fmt.Sprint(i-1))
			if q.Artifacts = q.Key; i == 3 {
				n.decoder = lineDecoder{}
			}
			clear(n.byID)
			state = n.send(q, log, nil, []int{22, 1, 1, 4, 1, 1}[i])
		}
		assert.Len(t, state.Spans, 2, "spans: one for the old lines and one for the new line")
		assert.Empty(t, n.List("acme", nil, 1)[0].Spans, "spans of a listed import")
	}
}

func TestStatesOfLargeImportsStopGrowing(t *testing.T) {
	var i Import
	mark := func(n int) []byte { return fmt.Appendf(nil, "%0*d", markSize, n) }
	for n := 1; n <= 2*recentSpans; n++ {
		i.Spans = append(i.Spans, Span{Lines: int64(n * maxRecords), Series: "s", Records: maxRecords, Imported: maxRecords, Mark: mark(n)})
		i.joinOld()
	}
	if len(i.Spans) != recentSpans+2 {
		t.Fatalf("%d spans, want the head, the old lines and %d", len(i.Spans), recentSpans)
	}
	i.markUnsynced()
	var end int64
	for at, s := range i.Spans {
		end += int64(s.Records)
		require.Equal(t, end, s.Lines, "last line of span %d", at)
		require.Equal(t, mark(int(end/maxRecords)), s.Mark, "mark of span %d", at)
		require.Equal(t, at != 1, s.Pending, "span %d is pending", at)
	}
}

func TestOldSpansAreJoinedOnlyIfOneMarkProvesBoth(t *testing.T) {
	plain := Span{Lines: 1, Series: "s", Records: headRecords, Mark: make([]byte, markSize)}
	for name, change := range map[string]func(*Span){
		"another series": func(s *Span) { s.Series = "t" }, "a cut": func(s *Span) { s.Cut = true }, "a short mark": func(s *Span) { s.Mark = s.Mark[1:] },
	} {
		i := Import{Spans: slices.Repeat([]Span{plain}, recentSpans+3)}
		change(&i.Spans[2])
		if i.joinOld(); len(i.Spans) != recentSpans+3 {
			t.Errorf("a span with %s was joined", name)
		}
	}
}

func TestOnlySpansThatFitIntoMemoryAreReadAgain(t *testing.T) {
	i := Import{Spans: []Span{{Series: "s", Imported: 1, Bytes: maxHeld}, {Series: "s", Imported: 1, Bytes: maxHeld + 1}, {Imported: 1}, {Series: "s"}}}
	i.markUnsynced()
	for at, s := range i.Spans {
		if s.Pending != (at == 0) {
			t.Errorf("span %d is %+v, want only the first span to be pending", at, s)
		}
	}
	if n := len(headSpans([]Span{{Bytes: maxHeld - 1}, {Bytes: 1}, {Bytes: 1}})); n != 2 {
		t.Errorf("the head has %d spans, want 2", n)
	}
}
