// Package loop paces and wakes the loops of long-lived goroutines.
package loop

import (
	"context"
	"iter"
	"time"
)

// Sleep returns nil after d, or the context's error if it ends before.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Until calls done, with a pause between calls, until it returns true. It returns the context's error if the context ends first.
func Until(ctx context.Context, pause time.Duration, done func() bool) error {
	for !done() {
		if err := Sleep(ctx, pause); err != nil {
			return err
		}
	}
	return nil
}

// Every yields after each interval, until the context ends. Like a [time.Ticker], it drops ticks for a slow loop.
func Every(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return ticks(ctx, interval, false)
}

// NowAndEvery is like [Every], but also yields at once.
func NowAndEvery(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return ticks(ctx, interval, true)
}

func ticks(ctx context.Context, interval time.Duration, atOnce bool) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		tick := time.Tick(interval)
		for more := !atOnce || yield(time.Now()); more; {
			select {
			case now := <-tick:
				more = yield(now)
			case <-ctx.Done():
				return
			}
		}
	}
}

// Wake signals the goroutine that receives from c, which has a capacity of one. It never blocks: a signal that is
// still pending stands for this one, too.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
