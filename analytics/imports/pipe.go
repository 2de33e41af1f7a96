package imports

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// A pipe may join files, as `zcat events.log*` does. After a rotation, the lines of an earlier import come after new ones, where
// those without a unique ID aren't recognized. Their times give them away, and the pipe is refused before a line is stored.

// maxDisorder is how far the times at the beginning of a log may reach back into the log before it.
const maxDisorder = time.Minute

// RepeatsError is returned for a pipe that has the lines of an earlier import after other lines (HTTP 422). Nothing was stored.
type RepeatsError struct {
	Until time.Time // of the latest such line
}

func (e *RepeatsError) Error() string {
	return "this pipe seems to repeat imported lines, up to " + e.Until.UTC().Format(time.RFC3339)
}

// latestRecord is the record with the latest time. It tells the lines of an import from those that another server wrote at the same times.
type latestRecord struct {
	time time.Time
	text []byte
}

func (l *latestRecord) add(r record) {
	if !r.event.Time.Before(l.time) {
		l.time, l.text = r.event.Time, append(l.text[:0], r.text...)
	}
}

// tagAt returns the record's tag, or nil if the record has another time.
func (l *latestRecord) tagAt(at time.Time, key []byte) *uint16 {
	if l.text == nil || !l.time.Equal(at) {
		return nil
	}
	return new(tagOf(key, l.text))
}

// endsWith reports whether a line may be the latest one of a finished import.
func (i *Match) endsWith(line Line) bool {
	return line.Event.Time.Equal(i.Summary.To) && (i.LatestTag == nil || *i.LatestTag == tagOf(i.Key, line.Text))
}

// finishedImports returns the imports whose lines a pipe may repeat.
func (r *run) finishedImports() []Match {
	return slices.DeleteFunc(slices.Clone(r.q.Records), func(i Match) bool {
		return i.Status != Done || i.AccessLog || i.Summary == nil || i.Summary.To.IsZero() || !r.mayFollow(&i)
	})
}

// mayRepeatLines reports whether the body is a pipe that must be read to its end before it is imported.
func (r *run) mayRepeatLines() bool {
	first, err := r.body.peek(0)
	hasOwnID := first.event != nil && first.event.UniqueID != ""
	return r.q.IsPipe && err == nil && !hasOwnID && len(r.finishedImports()) > 0
}

// checkRepeats returns a [*RepeatsError] if the body repeats an earlier import. The body must have that import's latest line, and
// a line from its beginning or from well before its end. The lines of a base are ignored, because the run will skip them.
func (r *run) checkRepeats(all knownImports) error {
	var skipped int64
	if base, _ := all.base(r.q); base != nil {
		skipped = base.Lines
	}
	earlier := slices.DeleteFunc(r.finishedImports(), func(i Match) bool { return r.related.imports[i.ID] != nil })
	hasEnd, hasRest := make([]bool, len(earlier)), make([]bool, len(earlier))

	var until time.Time
	for body := r.q.Reread(); r.ctx.Err() == nil; {
		line, err := body.Next()
		switch {
		case errors.Is(err, io.EOF) && !until.IsZero():
			return &RepeatsError{until}
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case line.Number <= skipped, line.Event == nil, line.Event.UniqueID != "":
			continue
		}

		at, subject := line.Event.Time, line.Event.Subject()
		for n := range earlier {
			from, to := earlier[n].Summary.From, earlier[n].Summary.To
			if at.Before(from) || at.After(to) || earlier[n].Parts[subject].Events == 0 {
				continue
			}

			hasEnd[n] = hasEnd[n] || earlier[n].endsWith(line)
			hasRest[n] = hasRest[n] || at.Equal(from) || to.Sub(at) > maxDisorder
			if hasEnd[n] && hasRest[n] {
				until = timex.Latest(until, to)
			}
		}
	}
	return r.body.interruption()
}
