package fake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"sync"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

// Record returns the real reports of a store with the given events. The store is filled when it is first read. It never
// changes, so tests can share it, and each query runs only once. Call [CloseRecorded] after the tests.
func Record(events func() []event.Event) *Reports {
	open := sync.OnceValue(func() *report.Reader {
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
	return &Reports{func(ctx context.Context, c Call) (any, error) {
		if c.Method == "Backlog" {
			return report.Backlog{}, nil // no report waits for rollups
		}

		q := c.Query
		q.Zone = nil // its address differs between requests
		key := fmt.Sprintf("%s %#v %s %#v", c.Method, q, c.Query.Zone, c.Args)

		// Deadlines are ignored, so that only the delays of a test make a report late.
		run := sync.OnceValues(func() (any, error) { return c.run(context.WithoutCancel(ctx), open()) })
		first, _ := answers.LoadOrStore(key, run)
		answer, err := first.(func() (any, error))()
		return clone(reflect.ValueOf(answer)).Interface(), err
	}}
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

// clone returns a deep copy of an answer, because pages may sort or change it.
func clone(v reflect.Value) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	if v.IsZero() {
		return out
	}

	switch v.Kind() {
	case reflect.Pointer:
		out.Set(clone(v.Elem()).Addr())
	case reflect.Slice:
		out.Set(reflect.MakeSlice(v.Type(), v.Len(), v.Len()))
		for i := range v.Len() {
			out.Index(i).Set(clone(v.Index(i)))
		}
	case reflect.Map:
		out.Set(reflect.MakeMap(v.Type()))
		for key, value := range v.Seq2() {
			out.SetMapIndex(key, clone(value))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if out.Field(i).CanSet() {
				out.Field(i).Set(clone(v.Field(i)))
			}
		}
	default: // already copied
	}
	return out
}
