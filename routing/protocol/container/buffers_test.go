package container

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestReadChecksBodyLength(t *testing.T) {
	big := strings.Repeat("x", smallBody+10)
	for _, tt := range []struct {
		name          string
		body          string
		length, limit int64
		want          error
	}{
		{name: "known length", body: "some", length: 4, limit: 10},
		{name: "unknown length", body: "some", length: -1, limit: 10},
		{name: "empty", body: "", length: 0, limit: 10},
		{name: "at the limit", body: "0123456789", length: -1, limit: 10},
		{name: "over the limit", body: "0123456789a", length: -1, limit: 10, want: errTooLong},
		{name: "shorter than its length", body: "some", length: 5, limit: 10, want: errTooShort},
		{name: "big", body: big, length: int64(len(big)), limit: 1 << 20},
		{name: "big, unknown length", body: big, length: -1, limit: 1 << 20},
		{name: "too big", body: big, length: -1, limit: smallBody + 9, want: errTooLong},
		{name: "largest small body", body: big[:smallBody], length: -1, limit: smallBody},
		{name: "one byte over", body: big[:smallBody+1], length: -1, limit: smallBody, want: errTooLong},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := newBuffers()
			for range 2 { // the second time with a reused buffer
				buf, release, err := b.read(t.Context(), "a.test", strings.NewReader(tt.body), tt.length, tt.limit)
				if !errors.Is(err, tt.want) {
					t.Fatalf("got error %v, want %v", err, tt.want)
				}
				if err != nil {
					continue
				}
				if buf.String() != tt.body {
					t.Errorf("read %d bytes, want %d", buf.Len(), len(tt.body))
				}
				release()
			}
			if !b.big.TryAcquire(bigBudget) {
				t.Error("memory budget was not released")
			}
		})
	}
}

func TestLargeBodiesWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBuffers()
		body := strings.Repeat("x", smallBody+1) // without a length, it may become as large as its limit
		var releases []func()
		for i := range bigBudget / maxManifest {
			_, release, err := b.read(t.Context(), []string{"a.test", "b.test"}[i%2], strings.NewReader(body), -1, maxManifest)
			require.NoError(t, err)
			releases = append(releases, release)
		}
		// Small bodies never wait. Large ones wait until their client gives up.
		if _, release, err := b.read(t.Context(), "a.test", strings.NewReader("some"), 4, maxManifest); err != nil {
			t.Error(err)
		} else {
			release()
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() {
			_, _, err := b.read(ctx, "c.test", strings.NewReader(body), -1, maxManifest)
			done <- err
		}()
		synctest.Wait()
		select {
		case err := <-done:
			t.Errorf("read returned without waiting: %v", err)
		default:
		}
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("got error %v, want context.Canceled", err)
		}
		for _, release := range releases {
			release()
		}
	})
}

func TestOneRegistryLeavesMemoryForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBuffers()
		body := strings.Repeat("x", smallBody+1)
		for range bigBudget / maxList {
			go func() { _, _, _ = b.read(t.Context(), "stalled.test", strings.NewReader(body), -1, maxList) }() // never released
		}
		synctest.Wait()

		_, release, err := b.read(t.Context(), "other.test", strings.NewReader(body), -1, maxList)
		require.NoError(t, err)
		release()
	})
}
