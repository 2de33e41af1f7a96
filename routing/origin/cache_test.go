package origin

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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
			assert.Equal(t, step.want, e.Value, "%s: Value", step.name)
			assert.ErrorIs(t, err, step.wantErr, step.name)
			assert.Equal(t, step.fetches, fetches, "%s: fetches", step.name)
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
				value, err := c.Load(t.Context(), "key", fetch)
				assert.NoError(t, err, "a client that waits")
				assert.Equal(t, 7, value, "value for a client that waits")
			})
		}
		clients.Wait()

		e, err := c.Refresh(t.Context(), "key", before, 0, Forever, fetch)
		require.NoError(t, err, "a client that looked before the fetch ended")
		assert.Equal(t, 7, e.Value, "value for a client that looked before the fetch ended")
		assert.Equal(t, 1, fetches, "fetches")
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

		size, _ := c.Size()
		assert.Equal(t, wantSize, size, "size of the cache")
		assert.Equal(t, want, keys, "keys, most recently used first")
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
			assert.Equal(t, want, value, "loaded value")
			assert.Equal(t, want == 1, valid, "whether the entry was valid before loading the value %d", want)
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
			assert.Equal(t, 1, e.Value, "the old value must stay")
			assert.ErrorIs(t, err, errOriginDown)
			assert.Equal(t, 1, fetches, "fetches")
		}
		if got, want := c.Put("key", 3, time.Minute), (Entry[int]{Value: 3, Checked: time.Now(), Until: time.Now().Add(time.Minute)}); got != want {
			t.Errorf("cache entry that Put returns after a failed fetch: got %+v, want %+v", got, want)
		}
	})
}
