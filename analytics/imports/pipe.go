package imports

import (
	"errors"
	"io"
	"slices"
	"time"
)

// A pipe may join files, as `zcat events.log*` does. After a rotation, the lines of an earlier import come after new ones, where
// those without a unique ID aren't recognized. Their times give them away, and the pipe is refused before a line is stored.

// maxDisorder is how far the times at the beginning of a log may reach back into the log before it.
const maxDisorder = 10 * time.Minute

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

// checkRepeats returns [ErrRepeats] if the body has the time of an earlier import's last event, and also that of its first event
// or one well before its last.
func (r *run) checkRepeats() error {
	earlier := r.finishedImports()
	hasEnd, hasRest := make([]bool, len(earlier)), make([]bool, len(earlier))

	for body := r.q.Reread(); r.ctx.Err() == nil; {
		line, err := body.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case line.Event == nil || line.Event.UniqueID != "":
			continue
		}

		at := line.Event.Time
		for n := range earlier {
			from, to := earlier[n].Summary.From, earlier[n].Summary.To
			hasEnd[n] = hasEnd[n] || at.Equal(to)
			hasRest[n] = hasRest[n] || at.Equal(from) || at.After(from) && to.Sub(at) > maxDisorder
			if hasEnd[n] && hasRest[n] {
				r.conflict = earlier[n].ID
				return ErrRepeats
			}
		}
	}
	return r.body.interruption()
}
