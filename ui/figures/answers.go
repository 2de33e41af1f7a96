package figures

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/stacktrace"
)

type answersKey struct{}

// answers holds the reports that the panels of one page share. The reports run in their own context, so that a panel that gives up
// doesn't cancel a report that another panel needs.
type answers struct {
	ctx    context.Context
	cancel context.CancelFunc

	mu    sync.Mutex // guards calls, and their results until they are done
	calls map[any]*reportCall
}

// reportCall is a report that is running or done.
type reportCall struct {
	done  chan struct{}
	value any
	err   error
}

// newAnswers returns answers whose reports get the values of ctx, and run until the limit or until they are canceled.
func newAnswers(ctx context.Context, limit time.Duration) *answers {
	a := &answers{calls: map[any]*reportCall{}}
	ctx = context.WithValue(context.WithoutCancel(ctx), answersKey{}, a) // one report may call [once] for other reports
	a.ctx, a.cancel = context.WithTimeout(ctx, limit)
	return a
}

// once runs a query only once for all panels of a page, and returns its result. The key identifies the query and must be
// comparable. Panels share the result, so they must not modify it.
func once[T any](ctx context.Context, key any, read func(context.Context) (T, error)) (T, error) {
	a, ok := ctx.Value(answersKey{}).(*answers)
	if !ok || ctx.Err() != nil || a.ctx.Err() != nil {
		return read(ctx)
	}

	var none T
	call := a.start(key, func(ctx context.Context) (any, error) { return read(ctx) })
	select {
	case <-call.done:
	case <-ctx.Done():
		return none, ctx.Err()
	}

	switch {
	case a.ctx.Err() != nil: // a canceled report may be incomplete, even without an error
		return read(ctx)
	case call.err != nil:
		return none, call.err
	}
	return call.value.(T), nil
}

// start returns the call for a key, and starts the call if it doesn't exist yet.
func (a *answers) start(key any, read func(context.Context) (any, error)) *reportCall {
	a.mu.Lock()
	defer a.mu.Unlock()
	if call, ok := a.calls[key]; ok {
		return call
	}

	call := &reportCall{done: make(chan struct{})}
	a.calls[key] = call
	go func() {
		value, err := readRecovering(a.ctx, read)

		a.mu.Lock()
		defer a.mu.Unlock()
		call.value, call.err = value, err
		close(call.done)
	}()
	return call
}

// readRecovering turns a panic into an error. The HTTP server recovers only the goroutines of its handlers.
func readRecovering(ctx context.Context, read func(context.Context) (any, error)) (value any, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic in a report: %v\n%s", cause, stacktrace.Stack())
		}
	}()
	return read(ctx)
}

// forgetFailures lets the reports that have failed run again.
func (a *answers) forgetFailures() {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.calls, func(_ any, call *reportCall) bool { return call.err != nil })
}

func (a *answers) isEmpty() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.calls) == 0
}
