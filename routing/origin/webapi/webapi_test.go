package webapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
)

// service is a transport that responds with a handler.
type service func(http.ResponseWriter, *http.Request)

func (s service) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	s(w, r)
	return w.Result(), r.Context().Err()
}

func clientOf(transport http.RoundTripper) *Client {
	return &Client{Transport: transport, API: "https://api.test", Now: time.Now, Wait: func(ctx context.Context) error { return ctx.Err() }}
}

func TestResponsesBecomeErrorsAndPauses(t *testing.T) {
	const inHalfAnHour = "946686600" // after the start of a bubble
	for _, tt := range []struct {
		status       int
		header, body string
		err          string // the start of the error; empty: none
		pause        time.Duration
	}{
		{status: 200, header: "X-Ratelimit-Remaining 1 X-Ratelimit-Reset " + inHalfAnHour, body: "1"},
		{status: 200, header: "X-Ratelimit-Remaining 0 X-Ratelimit-Reset " + inHalfAnHour, body: "1", pause: 30 * time.Minute},
		{status: 200, header: "Retry-After 120", body: "1"},
		{status: 200, body: "<html>", err: "unexpected response: invalid"},
		{status: 404, err: "not found"},
		{status: 410, err: "not found"},
		{status: 401, body: `{"detail": "Sign\n in"}`, err: "status 401 Sign in"},
		{status: 500, body: `{"message": "` + strings.Repeat("é", 301) + `"}`, err: "status 500 " + strings.Repeat("é", 300) + "…"},
		{status: 403, header: "X-Ratelimit-Remaining 0 X-Ratelimit-Reset " + inHalfAnHour, err: "rate limit", pause: 30 * time.Minute},
		{status: 403, header: "X-Ratelimit-Remaining 0 X-Ratelimit-Reset 1", err: "rate limit", pause: time.Minute},
		{status: 403, header: "Retry-After 120", err: "rate limit", pause: 2 * time.Minute},
		{status: 403, body: `{"message": "Secondary Rate Limit"}`, err: "rate limit", pause: 10 * time.Minute},
		{status: 503, header: "Retry-After 120", err: "rate limit", pause: 2 * time.Minute},
		{status: 429, header: "Retry-After 120", err: "rate limit", pause: 2 * time.Minute},
		{status: 429, header: "Retry-After 9000000000", err: "rate limit", pause: time.Hour},
		{status: 429, err: "rate limit", pause: time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := clientOf(service(func(w http.ResponseWriter, _ *http.Request) {
				for field := range slices.Chunk(strings.Fields(tt.header), 2) {
					w.Header().Set(field[0], field[1])
				}
				w.WriteHeader(tt.status)
				fmt.Fprint(w, tt.body)
			}))
			response := fmt.Sprintf("status %d, header %q, body %.40q", tt.status, tt.header, tt.body)

			_, err := c.Get(t.Context(), "/x", new(int))
			if tt.err == "" {
				assert.NoError(t, err, response)
			} else {
				assert.Regexp(t, "^"+regexp.QuoteMeta(tt.err), fmt.Sprint(err), "%s: error", response)
			}
			assert.Equal(t, tt.pause, max(time.Until(c.Until), 0), "%s: pause", response)

			c.Get(t.Context(), "/x", new(int))
			assert.Equal(t, tt.pause > 0, c.Requests == 1, "%s: whether a second request is held back (%d sent)", response, c.Requests)
		})
	}
}

// expectError checks the text of an error. An empty want stands for no error.
func expectError(t *testing.T, want string, err error) {
	t.Helper()
	if want == "" {
		assert.NoError(t, err)
	} else {
		assert.EqualError(t, err, want)
	}
}

func TestTokenIsSentOnlyWhereItIsAccepted(t *testing.T) {
	for name, tt := range map[string]struct {
		path          string
		anyToken      bool
		with, without int    // statuses for requests with and without the token
		sent          []bool // for each request, whether it has the token
		err           string
	}{
		"accepted":            {path: "/x", with: 200, without: 500, sent: []bool{true}},
		"another host":        {path: "https://api.test.example/x", with: 500, without: 200, sent: []bool{false}},
		"rejected":            {path: "/x", with: 401, without: 200, sent: []bool{true}, err: "token rejected"},
		"rejected, not vital": {path: "/x", anyToken: true, with: 401, without: 200, sent: []bool{true, false}},
		"public repository":   {path: "/x", with: 403, without: 200, sent: []bool{true, false}},
		"private repository":  {path: "/x", with: 403, without: 404, sent: []bool{true, false}, err: "status 403"},
		"refused to all":      {path: "/x", with: 403, without: 403, sent: []bool{true, false}, err: "status 403"},
		"outage":              {path: "/x", anyToken: true, with: 500, without: 200, sent: []bool{true}, err: "status 500"},
	} {
		t.Run(name, func(t *testing.T) {
			var sent []bool
			c := clientOf(service(func(w http.ResponseWriter, r *http.Request) {
				with := r.Header.Get("Authorization") == "Bearer secret"
				sent = append(sent, with)
				w.WriteHeader(map[bool]int{true: tt.with, false: tt.without}[with])
				fmt.Fprint(w, 1)
			}))
			c.Token, c.AnyToken = "secret", tt.anyToken

			_, err := c.Get(t.Context(), tt.path, new(int))
			expectError(t, tt.err, err)
			assert.Equal(t, tt.sent, sent, "whether each request had the token")
		})
	}
}

func TestPagesHaveEachItemOnce(t *testing.T) {
	for name, tt := range map[string]struct {
		from, above, status int // a page that begins at this item or later, and has more items, gets the status
		enough              bool

		items int
		whole bool
		err   string
	}{
		"all":                  {items: 250, whole: true},
		"enough":               {enough: true, items: 100},
		"pages are too large":  {from: 100, above: 10, status: 504, items: 250, whole: true},
		"the first is, too":    {above: 1, status: 502, items: 250, whole: true},
		"pages are cut off":    {from: 100, above: 10, status: 200, items: 250, whole: true},
		"outage":               {from: 100, status: 500, err: "status 500"},
		"the rest is unlisted": {from: 200, status: 422, items: 200},
		"all is refused":       {status: 422, err: "status 422"},
	} {
		t.Run(name, func(t *testing.T) {
			c := clientOf(service(func(w http.ResponseWriter, r *http.Request) {
				size, _ := strconv.Atoi(r.FormValue("per_page"))
				page, _ := strconv.Atoi(r.FormValue("page"))
				first := max(page-1, 0) * size
				if tt.status != 0 && first >= tt.from && size > tt.above {
					w.WriteHeader(tt.status)
					fmt.Fprint(w, "[1,")
					return
				}
				if first+size < 250 {
					w.Header().Set("Link", fmt.Sprintf(`</x>; rel="first", <https://api.test/x?per_page=%d&page=%d>; rel="next"`, size, max(page, 1)+1))
				}
				var items []string
				for i := first; i < min(first+size, 250); i++ {
					items = append(items, strconv.Itoa(i))
				}
				fmt.Fprintf(w, "[%s]", strings.Join(items, ","))
			}))

			list, whole, err := Pages(t.Context(), c, "/x?per_page=100", func([]int) bool { return tt.enough })
			expectError(t, tt.err, err)
			assert.Len(t, list, tt.items, "items")
			assert.Equal(t, tt.whole, whole, "whether the list is whole")
			assert.IsIncreasing(t, list, "items must be in order, each once")
		})
	}
}

func TestASmallLimitHasNoReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quota := &Quota{Now: time.Now, Transport: service(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Ratelimit-Limit", "5")
			w.Header().Set("X-Ratelimit-Remaining", "4")
			w.Header().Set("X-Ratelimit-Reset", fmt.Sprint(time.Now().Add(time.Second).Unix()))
			fmt.Fprint(w, 1)
		})}
		for range 3 {
			_, err := clientOf(quota).Get(t.Context(), "/x", new(int))
			assert.NoError(t, err)
		}
	})
}

func TestQuotaKeepsAReserveForUrgentRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := 0
		quota := &Quota{Now: time.Now, Transport: service(func(w http.ResponseWriter, _ *http.Request) {
			sent++
			w.Header().Set("X-Ratelimit-Limit", "60")
			w.Header().Set("X-Ratelimit-Remaining", strconv.Itoa(max(15-sent, 0)))
			w.Header().Set("X-Ratelimit-Reset", fmt.Sprint(time.Now().Add(48*time.Hour).Unix())) // its clock is wrong
		})}
		expect := func(ctx context.Context, url, token string, want int) {
			t.Helper()
			for range 20 {
				c := clientOf(quota)
				c.Token = token
				c.Get(ctx, url, new(int))
			}
			if sent != want {
				t.Errorf("the service got %d requests in all, want %d", sent, want)
			}
		}
		expect(t.Context(), "/x", "", 5)
		expect(Urgent(t.Context()), "/x", "", 15)
		expect(t.Context(), "/x", "secret", 16)
		expect(t.Context(), "https://other.test/x", "", 17)
		time.Sleep(time.Hour)
		expect(t.Context(), "/x", "", 17)
		time.Sleep(time.Minute)
		expect(t.Context(), "/x", "", 18)
	})
}

func TestServiceThatHangsGetsOneRequestAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent, began := 0, time.Now()
		quota := &Quota{Now: time.Now, Transport: service(func(_ http.ResponseWriter, r *http.Request) {
			sent++
			<-r.Context().Done()
		})}
		go func() {
			synctest.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := clientOf(quota).Get(ctx, "/second", nil); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the second request got %v", err)
			}
		}()

		_, err := clientOf(quota).Get(t.Context(), "/first", nil)
		assert.Error(t, err, "the first request must time out")
		assert.Equal(t, time.Minute, time.Since(began), "time until the first request ended")
		assert.Equal(t, 1, sent, "requests that reached the service")
	})
}

func TestPagesThatTakeTooLongAreMadeSmaller(t *testing.T) {
	c := clientOf(service(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintf(w, "[%s]", r.FormValue("per_page")) }))
	c.Wait = func(context.Context) error {
		c.Wait = func(context.Context) error { return nil }
		return origin.ErrTimeout
	}

	sizes, whole, err := Pages[int](t.Context(), c, "/x?per_page=100", nil)
	require.NoError(t, err)
	assert.Equal(t, []int{50}, sizes, "page size after a timeout")
	assert.True(t, whole, "the list must be whole")
}

func TestQuotaSharesARefusalWithOtherReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent, until := 0, time.Now().Add(10*time.Minute)
		quota := &Quota{Now: time.Now, Transport: service(func(w http.ResponseWriter, _ *http.Request) {
			sent++
			w.Header().Set("Retry-After", "600")
			w.WriteHeader(http.StatusForbidden)
		})}
		for range 2 {
			_, err := clientOf(quota).Get(Urgent(t.Context()), "/x", nil)

			var limit *LimitError
			require.ErrorAs(t, err, &limit)
			assert.WithinDuration(t, until, limit.Until, 0, "end of the limit")
			assert.Equal(t, 1, sent, "requests that reached the service")
		}
	})
}

// named seals by putting the name before the data.
type named struct{}

func (named) Seal(_ *catalog.View, name string, b []byte) ([]byte, error) {
	return append([]byte(name), b...), nil
}

func (named) Open(_ *catalog.View, name string, b []byte) ([]byte, error) {
	if rest, ok := strings.CutPrefix(string(b), name); ok {
		return []byte(rest), nil
	}
	return nil, errors.New("another name")
}

func TestStoreReplacesAndDeletesValuesAsTheLeader(t *testing.T) {
	const name = catalog.ReleaseLists + "https://a.test/o/r"
	c, deposed := catalog.NewStore(), errors.New("another term")
	s := &Store{View: c.View, Sealer: named{}, Actor: catalog.Actor{Kind: "node"}}
	s.ProposeAs = func(_ context.Context, term uint64, cmd *catalog.Command) (catalog.Result, error) {
		if term != 7 {
			return catalog.Result{}, deposed
		}
		result, _ := c.Apply(cmd)
		return result, nil
	}
	expect := func(err, wantErr error, want int) {
		t.Helper()
		assert.ErrorIs(t, err, wantErr, "result of the change")

		var got int
		require.NoError(t, s.Load(name, &got))
		assert.Equal(t, want, got, "stored value")
	}
	expect(s.Save(t.Context(), 7, name, 1), nil, 1)
	expect(s.Save(t.Context(), 7, name, 2), nil, 2)
	expect(s.Save(t.Context(), 6, name, 3), deposed, 2)
	expect(s.Delete(t.Context(), 7, c.View().SecretByName(name)), nil, 0)
	if s.Save(t.Context(), 7, "", 1) == nil {
		t.Error("the catalog's refusal is no error")
	}
}
