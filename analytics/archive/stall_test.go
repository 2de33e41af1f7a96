package archive

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// delayedDestination calls delay before it writes a month file.
type delayedDestination struct {
	Destination
	delay func(context.Context, io.ReaderAt) error
}

func (d delayedDestination) Replace(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	if strings.HasPrefix(name, "owner=") {
		if err := d.delay(ctx, from); err != nil {
			return err
		}
	}
	return d.Destination.Replace(ctx, name, from, size)
}

// trickle reads a byte each minute.
func trickle(ctx context.Context, from io.ReaderAt, minutes int64) error {
	for offset := range minutes {
		time.Sleep(time.Minute)
		if _, err := from.ReadAt(make([]byte, 1), offset); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func TestOnlyARoundWithoutProgressIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		delay               func(context.Context, io.ReaderAt) error
		reported, completes bool
	}{
		"a slow upload": {completes: true, delay: func(ctx context.Context, from io.ReaderAt) error { return trickle(ctx, from, 300) }},
		"no response": {reported: true, delay: func(ctx context.Context, _ io.ReaderAt) error {
			<-ctx.Done()
			return ctx.Err()
		}},
		"uploads that are never confirmed": {reported: true, delay: func(ctx context.Context, from io.ReaderAt) error {
			_ = trickle(ctx, from, 10)
			return errTest
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				to, _ := newDirectory(t)
				m := &fakeStore{dir: t.TempDir()}
				for n := range 12 {
					m.add(t, n, 800)
				}
				a := newArchive(t, delayedDestination{to, c.delay}, "n1", m, 0)
				result := make(chan error)
				go func() { result <- a.Sync(t.Context()) }()

				time.Sleep(time.Hour)
				got := a.Status()
				assert.Equal(t, c.reported, got.Error != "", "an error is reported after an hour: %q", got.Error)
				assert.Equal(t, c.reported, !got.FailingSince.IsZero(), "a time of failure is reported after an hour: %v", got.FailingSince)

				err := <-result
				assert.Equal(t, c.completes, err == nil, "the round completes; it returned %v", err)
			})
		})
	}
}

func TestAHangThatCannotBeCanceledIsReportedAlsoAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, _ := newDirectory(t)
		begun, mounted := time.Now(), make(chan error)
		a := newArchive(t, &hookedDestination{to, func(string) error { return <-mounted }}, "n1", &fakeStore{dir: t.TempDir()}, 0)
		options := a.opts
		go a.Serve(t.Context())

		time.Sleep(time.Hour)
		for _, archive := range []*Archive{a, NewArchive(options)} {
			got := archive.Status()
			assert.Equal(t, errStalled.Error(), got.Error, "error in the status (restarted: %t)", archive != a)
			assert.WithinDuration(t, begun, got.FailingSince, 0, "start of the failure (restarted: %t)", archive != a)
		}

		close(mounted)
		time.Sleep(time.Minute)
		if got := a.Status(); got.Error != "" {
			t.Errorf("after the hang: got %+v, want no error", got)
		}
	})
}
