package fake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

// Record returns the real reports of a store with the given events. The store is filled when it is first read. It never
// changes, so tests can share it, and each query runs only once. Call [CloseRecorded] after the tests.
func Record(events func() []event.Event) *report.Client {
	open := sync.OnceValue(func() *report.Client {
		s, err := openStore()
		if err == nil {
			err = fill(s, events())
		}
		if err != nil {
			panic(err)
		}

		// Hide the store's support for transactions, which makes the reader skip rollups. For so few events, planning a query with
		// rollups takes longer than counting the events.
		return report.New(struct{ report.Querier }{s})
	})

	var answers sync.Map
	return report.NewClient(func(ctx context.Context, req report.Request) (any, error) {
		if req.Name == report.BacklogKind.Name {
			return report.Backlog{}, nil // no report waits for rollups
		}

		q := req.Query
		q.Zone = nil // its address differs between requests
		key := fmt.Sprintf("%s %#v %s %#v", req.Name, q, req.Query.Zone, req.Args)

		// Deadlines are ignored, so that only the delays of a test make a report late.
		run := sync.OnceValues(func() (any, error) { return open().Do(context.WithoutCancel(ctx), req) })
		first, _ := answers.LoadOrStore(key, run)
		answer, err := first.(func() (any, error))()
		return report.Clone(answer), err
	})
}

// stores has the open stores by their directories.
var stores sync.Map

func openStore() (*store.Store, error) {
	dir, err := os.MkdirTemp("", "recorded")
	if err != nil {
		return nil, err
	}

	s, err := store.Open(store.Options{Dir: dir, Threads: 1, MemoryLimit: 256 << 20})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	stores.Store(dir, s)
	return s, nil
}

// CloseRecorded deletes the stores of [Record].
func CloseRecorded() (err error) {
	for dir, s := range stores.Range {
		err = errors.Join(err, s.(*store.Store).Close(context.Background()), os.RemoveAll(dir.(string)))
	}
	return err
}

// fill writes events. An event without an ID or a source gets one of its own.
func fill(s *store.Store, events []event.Event) error {
	message := store.Message{Node: "n", Incarnation: [16]byte{1}, Sequence: 1}
	for i, e := range events {
		e.ID = cmp.Or(e.ID, ID("event", i))
		e.SourceID = cmp.Or(e.SourceID, ID("source", i))
		e.EndpointID = cmp.Or(e.EndpointID, ID("address", e.SourceID))
		message.Events = append(message.Events, &e)
	}

	_, err := s.Write(context.Background(), []store.Message{message})
	return err
}
