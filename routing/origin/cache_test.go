package origin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var errOriginDown = errors.New("down")

func TestCacheServesTheLastAnswerWhileTheOriginFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCache(CacheOptions[string, int]{Limit: 10, Pause: 5 * time.Second})
		defer c.Close()
		var fetches int
		for _, step := range []struct {
			name           string
			later, takes   time.Duration
			gateways       int
			fails, wantErr error
			want, fetches  int
		}{
			{name: "first fetch", want: 1, fetches: 1},
			{name: "failure behind other gateways", later: time.Minute, gateways: 3, fails: errOriginDown, wantErr: errOriginDown, want: 1, fetches: 2},
			{name: "failure", fails: errOriginDown, wantErr: errOriginDown, want: 1, fetches: 3},
			{name: "during the pause", later: 4 * time.Second, wantErr: errOriginDown, want: 1, fetches: 3},
			{name: "slow fetch", later: time.Second, takes: 3 * time.Second, wantErr: ErrSlow, want: 1, fetches: 4},
			{name: "the same fetch ends", want: 4, fetches: 4},
		} {
			time.Sleep(step.later)
			e, err := c.Refresh(t.Context(), "key", c.Entry("key"), step.gateways, 2*time.Second, func(context.Context) (int, time.Duration, error) {
				fetches++
				time.Sleep(step.takes)
				return fetches, time.Minute, step.fails
			})
			synctest.Wait()
			if e.Value != step.want || !errors.Is(err, step.wantErr) || fetches != step.fetches {
				t.Errorf("%s: got %d, %v after %d fetches; want %d, %v after %d", step.name, e.Value, err, fetches, step.want, step.wantErr, step.fetches)
			}
		}
	})
}

func TestClientsShareOneFetchThatOutlastsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCache(CacheOptions[string, int]{Limit: 10})
		before, fetches := c.Entry("key"), 0
		fetch := func(ctx context.Context) (int, time.Duration, error) {
			fetches++
			time.Sleep(10 * time.Second)
			return 7, time.Minute, ctx.Err()
		}
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Load(impatient, "key", fetch); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("first client: got error %v, want its deadline", err)
		}
		var clients sync.WaitGroup
		for range 20 {
			clients.Go(func() {
				if value, err := c.Load(t.Context(), "key", fetch); value != 7 || err != nil {
					t.Errorf("got %d, %v; want 7", value, err)
				}
			})
		}
		clients.Wait()
		if e, err := c.Refresh(t.Context(), "key", before, 0, Forever, fetch); e.Value != 7 || err != nil || fetches != 1 {
			t.Errorf("client that looked before the fetch ended: got %d, %v after %d fetches; want 7 after one", e.Value, err, fetches)
		}
	})
}

func TestFetchesEndAtTheirTimeoutOrAtClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCache(CacheOptions[string, int]{Limit: 10, Timeout: time.Second})
		hang := func(ctx context.Context) (int, time.Duration, error) {
			<-ctx.Done()
			return 0, 0, context.Cause(ctx)
		}
		if _, err := c.Load(t.Context(), "key", hang); !errors.Is(err, ErrTimeout) {
			t.Errorf("got error %v, want ErrTimeout", err)
		}
		time.AfterFunc(time.Millisecond, c.Close)
		for _, want := range []error{context.Canceled, ErrClosed} {
			if _, err := c.Load(t.Context(), "key", hang); !errors.Is(err, want) {
				t.Errorf("got error %v, want %v", err, want)
			}
		}
	})
}

func TestCacheEvictsWhatWasUsedLongestAgo(t *testing.T) {
	c := NewCache(CacheOptions[string, int64]{Limit: 10, Size: func(_ string, size int64) int64 { return size }})
	check := func(wantSize int64, want ...string) {
		t.Helper()
		var keys []string
		for key := range c.All {
			keys = append(keys, key)
		}
		if size, _ := c.Size(); size != wantSize || !slices.Equal(keys, want) {
			t.Errorf("got %q of size %d, want %q of size %d", keys, size, want, wantSize)
		}
	}
	c.Put("a", 4, time.Hour)
	c.Put("b", 4, time.Hour)
	c.Get("a")
	c.Put("c", 4, time.Hour)
	check(8, "c", "a")
	c.Put("a", 1, time.Hour)
	check(5, "a", "c")
	c.Put("huge", 99, time.Hour)
	check(99, "huge")
	c.Remove("huge")
	check(0)
}

func TestExpiredValuesAreLoadedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCache(CacheOptions[string, int]{Limit: 10})
		c.Put("key", 1, time.Minute)
		for _, want := range []int{1, 2} {
			time.Sleep(30 * time.Second)
			_, valid := c.Get("key")
			value, _ := c.Load(t.Context(), "key", func(context.Context) (int, time.Duration, error) { return 2, time.Minute, nil })
			if value != want || valid != (want == 1) {
				t.Errorf("got %d, valid: %v; want %d", value, valid, want)
			}
		}
	})
}

func TestViaCountsOnlyGateways(t *testing.T) {
	for got, want := range map[string]int{
		Via(nil): 1, Via(http.Header{"Via": {"1.1 proxy, " + via, via}}): 3, Via(http.Header{"Via": {strings.Repeat(via, 9)}}): MaxGateways + 1,
	} {
		if got+", " != strings.Repeat(via+", ", want) {
			t.Errorf("got %q, want %d gateways", got, want)
		}
	}
}

func TestClientThatLookedBeforeAFailureStartsNoFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, fetches := NewCache(CacheOptions[string, int]{Limit: 10, Pause: time.Second}), 0
		before := c.Put("key", 1, 0)
		for range 2 {
			e, err := c.Refresh(t.Context(), "key", before, 0, Forever, func(context.Context) (int, time.Duration, error) {
				fetches++
				return 2, time.Hour, errOriginDown
			})
			if e.Value != 1 || !errors.Is(err, errOriginDown) || fetches != 1 {
				t.Errorf("got %d, %v after %d fetches; want 1 and the error of one", e.Value, err, fetches)
			}
		}
		if got, want := c.Put("key", 3, time.Minute), (Entry[int]{Value: 3, Checked: time.Now(), Until: time.Now().Add(time.Minute)}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
