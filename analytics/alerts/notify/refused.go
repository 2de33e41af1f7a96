package notify

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// A recipient may refuse one message because of its content, as a spam filter does. That message must not hold back the others.
// But a recipient that is set up wrongly refuses all messages in the same way, so it is dropped only when a later one is accepted.

// droppedShownFor is how long a subscription says that it has dropped a message.
const droppedShownFor = 7 * day

// errTextRefused means that a mail server has read a message and rejected it permanently.
var errTextRefused = errors.New("the message was refused")

// textRefusal is an error that is also an errTextRefused.
type textRefusal struct{ error }

func (e textRefusal) Unwrap() []error { return []error{e.error, errTextRefused} }

// refusesContent reports whether the error of a delivery is about that one message.
func refusesContent(err error) bool {
	if rejected, ok := errors.AsType[*statusError](err); ok {
		return rejected.code == http.StatusBadRequest || rejected.code == http.StatusRequestEntityTooLarge
	}
	return errors.Is(err, errTextRefused)
}

// DroppedMessage is a message that a recipient has refused, and that isn't repeated.
type DroppedMessage struct {
	Title  string    `json:"title"`
	Reason string    `json:"reason"`
	At     time.Time `json:"at"`

	Others int `json:"others,omitempty"` // earlier ones that were still shown when this one was dropped
}

// next returns the pending message to send: the oldest that wasn't refused, or else the one that was refused longest ago. There
// must be one.
func (sub *Subscription) next() (m Message, wasRefused bool) {
	m = slices.MinFunc(sub.Pending, func(a, b Message) int { return slices.Index(sub.Refused, a.ID) - slices.Index(sub.Refused, b.ID) })
	return m, slices.Contains(sub.Refused, m.ID)
}

// moveBehind puts a refused message behind the other pending ones.
func (sub *Subscription) moveBehind(id string) {
	isGone := func(other string) bool {
		return other == id || !slices.ContainsFunc(sub.Pending, func(m Message) bool { return m.ID == other })
	}
	sub.Refused = append(slices.DeleteFunc(sub.Refused, isGone), id)
}

// dropRefusedBefore drops the refused messages that are older than a pending message, which was accepted.
func (sub *Subscription) dropRefusedBefore(id string, now time.Time) {
	const maxText = 300
	older := sub.Pending[:max(0, slices.IndexFunc(sub.Pending, func(m Message) bool { return m.ID == id }))]
	for _, m := range slices.Clone(older) {
		if slices.Contains(sub.Refused, m.ID) {
			dropped := &DroppedMessage{Title: shorten(m.Title, maxText), Reason: shorten(sub.Problem, maxText), At: now.UTC()}
			if last := sub.Dropped; last != nil && now.Sub(last.At) <= droppedShownFor {
				dropped.Others = last.Others + 1
			}
			sub.Dropped = dropped
			sub.removePending(m.ID)
		}
	}
}

// Dropped returns a sentence about the message that a subscription has dropped in the last week, or "".
func (s *Service) Dropped(sub *Subscription) string {
	d := sub.Dropped
	if d == nil || s.opts.Now().Sub(d.At) > droppedShownFor {
		return ""
	}

	text := "The message “" + d.Title + "” was dropped on " + d.At.Format("2 Jan") + ", because it was " + d.Reason
	if d.Others > 0 {
		text += fmt.Sprintf(" (and %d more before it)", d.Others)
	}
	return text
}
