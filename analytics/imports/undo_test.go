package imports

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/routing/event"
)

// tracedNode is a node that also keeps the import of each event.
type tracedNode struct {
	*node
	importOf map[string]string // by unique ID
}

func newTracedNode(t *testing.T) *tracedNode {
	n := &tracedNode{newNode(t, Options{MaxEvents: 10}), map[string]string{}}
	n.options.Store = func(ctx context.Context, events []*event.Event) error {
		for _, e := range events {
			n.importOf[e.UniqueID] = e.ImportID
		}
		return n.store(ctx, events)
	}
	n.restart()
	return n
}

// expectImports compares the number of events of each import.
func (n *tracedNode) expectImports(want map[string]int) {
	n.t.Helper()
	got := map[string]int{}
	for _, id := range n.importOf {
		got[id]++
	}
	if !maps.Equal(got, want) {
		n.t.Errorf("got the events %v, want %v", got, want)
	}
}

func undoing(q Request, list ...Import) Request {
	for _, i := range list {
		q.Undone = append(slices.Clone(q.Undone), i.RecordedAs)
	}
	return q
}

func TestAllAttemptsAreRecordedAsTheFirst(t *testing.T) {
	for name, requests := range map[string][2]Request{
		"without a key":   {acme, acme},
		"with a key":      {keyed("a"), keyed("a")},
		"a log has grown": {hashed("monday"), hashed("tuesday")},
	} {
		t.Run(name, func(t *testing.T) {
			n := newTracedNode(t)
			first := n.send(requests[0], body(300), ErrBody, 300)
			n.restart()
			last := n.send(requests[1], body(400), nil, 400)

			n.expectImports(map[string]int{first.ID: 400})
			if last.RecordedAs != first.ID {
				t.Errorf("recorded as %q, want %q", last.RecordedAs, first.ID)
			}
		})
	}
}

func TestNewLinesOfALogAreAnImportOfTheirOwn(t *testing.T) {
	n := newTracedNode(t)
	monday := n.send(hashed("monday"), body(20), nil, 20)
	tuesday := n.send(hashed("tuesday", "monday"), body(50), nil, 50)
	n.expectImports(map[string]int{monday.ID: 20, tuesday.ID: 30})

	again := n.send(undoing(hashed("tuesday", "monday"), tuesday), body(50), nil, 50)
	n.expectImports(map[string]int{monday.ID: 20, again.RecordedAs: 30})
}

func TestAnUndoneFileReplacesItsEvents(t *testing.T) {
	n := newTracedNode(t)
	first := n.send(hashed("a"), body(20), nil, 20)

	q := undoing(hashed("a"), first)
	second := n.send(q, body(20), nil, 20)
	assert.NotEqual(t, first.ID, second.ID, "the upload after an undo must get a new ID")
	assert.Equal(t, second.ID, second.RecordedAs, "ID under which the second import's events are recorded")

	n.send(q, body(20), nil, 20)
	n.expectImports(map[string]int{second.RecordedAs: 20})

	third := n.send(undoing(hashed("a"), first, second), body(20), nil, 20)
	assert.NotEqual(t, first.RecordedAs, third.RecordedAs, "the third import must not be recorded as the first")
	assert.NotEqual(t, second.RecordedAs, third.RecordedAs, "the third import must not be recorded as the second")

	n.expectImports(map[string]int{third.RecordedAs: 20})
}

func TestTheKeyOfAnUndoneImportTakesAnotherFile(t *testing.T) {
	n := newTracedNode(t)
	wrong := n.send(keyed("nightly"), logOf("amber", 20), nil, 20)
	n.send(keyed("nightly"), logOf("beryl", 30), ErrOtherBody, 20)

	right := n.send(undoing(keyed("nightly"), wrong), logOf("beryl", 30), nil, 50)
	n.expectImports(map[string]int{wrong.RecordedAs: 20, right.RecordedAs: 30})
}

func TestAnUndoneImportIsNotContinued(t *testing.T) {
	n := newTracedNode(t)
	interrupted := n.send(acme, body(300), ErrBody, 300)
	whole := n.send(undoing(acme, interrupted), body(400), nil, 700)
	n.expectImports(map[string]int{interrupted.ID: 300, whole.ID: 400})
}

// statesOf lets a node see the imports of another one.
type statesOf struct{ m *Manager }

func (statesOf) Running(context.Context, time.Time) int { return 0 }

func (o statesOf) Matching(_ context.Context, q Request, first []byte) ([]Match, error) {
	return o.m.Matching(q, first), nil
}

func TestAnUndoneFileIsImportedAgainOnAnyNode(t *testing.T) {
	a, b := newTracedNode(t), newTracedNode(t)
	a.Join(statesOf{b.Manager})
	b.Join(statesOf{a.Manager})

	first := a.send(hashed("a"), body(20), nil, 20)
	b.send(hashed("a"), body(20), nil, 0)
	second := b.send(undoing(hashed("a"), first), body(20), nil, 20)

	third := a.send(undoing(hashed("a"), first, second), body(20), nil, 20)
	a.expectImports(map[string]int{third.RecordedAs: 20})
	if third.RecordedAs == first.RecordedAs {
		t.Error("the file was taken as imported")
	}
}
