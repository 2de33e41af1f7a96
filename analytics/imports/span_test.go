package imports

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/routing/event"
)

// The power fails at the 30th batch. The state is on the disk, but only ten batches of the spool are.
func TestImportsAreCompleteAfterAPowerFailure(t *testing.T) {
	const n = 10_000
	for _, key := range []string{"", "mine", hashed("file")} {
		dir, s, calls := withoutSync(t), newFakeStore(), 0
		m := manager(t, dir, Options{Store: func(ctx context.Context, events []*event.Event) error {
			if calls++; calls == 30 {
				panic(errCrash)
			} else if calls > 10 {
				return nil
			}
			return s.store(ctx, events)
		}})
		q := acme
		q.Key = key
		func() {
			defer func() { _ = recover() }()
			_, _ = m.Run(t.Context(), q, lines(body(n)), lineDecoder{})
		}()
		state, err := manager(t, dir, Options{Store: s.store}).Run(t.Context(), q, lines(body(n)), lineDecoder{})
		if err != nil || state.Imported != n || s.count() != n {
			t.Errorf("key %q: %v; %d events imported and %d stored, want %d", key, err, state.Imported, s.count(), n)
		}
	}
}

// Each line is stored once, so none replaces a correction with the same unique ID.
func TestOnlyMissingLinesAreStoredAgain(t *testing.T) {
	for _, batch := range []int{1, 3, 256} {
		stored := map[string]int{}
		m := manager(t, withoutSync(t), Options{MaxEvents: batch, Store: func(_ context.Context, events []*event.Event) error {
			for _, e := range events {
				stored[e.Package]++
			}
			return nil
		}})
		log := ""
		for step, more := range []string{"a\nbad\n\nlate 1\n" + body(20) + "late 2\nb\n", "c\n", "d\nlate 3\n", "e\n", "f\n"} {
			log += more
			q := Request{Owner: "acme", Key: hashed(fmt.Sprint(step)), Continues: []string{hashed(fmt.Sprint(step - 1))}, Artifacts: fmt.Sprint(step)}
			decoder := Decoder(decoderWithoutLate{})
			if step >= 3 {
				decoder = lineDecoder{}
			}
			if _, err := m.Run(t.Context(), q, lines(log), decoder); err != nil {
				t.Fatal(err)
			}
		}
		for line := range strings.SplitSeq(log, "\n") {
			if line != "" && line != "bad" && stored[line] != 1 {
				t.Errorf("batches of %d: %q was stored %d times", batch, line, stored[line])
			}
		}
		if list := m.List("acme", nil, "", 1); len(list[0].Spans) > 0 {
			t.Errorf("a list has spans: %v", list[0].Spans)
		}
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
	i.doubt()
	var end int64
	for at, s := range i.Spans {
		end += int64(s.Records)
		if s.Lines != end || !bytes.Equal(s.Mark, mark(int(end/maxRecords))) || s.Pending != (at != 1) {
			t.Fatalf("span %d is %+v", at, s)
		}
	}
}
