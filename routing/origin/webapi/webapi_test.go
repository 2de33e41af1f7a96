package webapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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
		want         string
		pause        time.Duration
	}{
		{200, "X-Ratelimit-Remaining 1 X-Ratelimit-Reset " + inHalfAnHour, "1", "<nil>", 0},
		{200, "X-Ratelimit-Remaining 0 X-Ratelimit-Reset " + inHalfAnHour, "1", "<nil>", 30 * time.Minute},
		{200, "Retry-After 120", "1", "<nil>", 0},
		{200, "", "<html>", "unexpected response: invalid", 0},
		{404, "", "", "not found", 0},
		{410, "", "", "not found", 0},
		{401, "", `{"detail": "Sign\n in"}`, "status 401 Sign in", 0},
		{500, "", `{"message": "` + strings.Repeat("é", 301) + `"}`, "status 500 " + strings.Repeat("é", 300) + "…", 0},
		{403, "X-Ratelimit-Remaining 0 X-Ratelimit-Reset " + inHalfAnHour, "", "rate limit", 30 * time.Minute},
		{403, "X-Ratelimit-Remaining 0 X-Ratelimit-Reset 1", "", "rate limit", time.Minute},
		{403, "Retry-After 120", "", "rate limit", 2 * time.Minute},
		{403, "", `{"message": "Secondary Rate Limit"}`, "rate limit", 10 * time.Minute},
		{503, "Retry-After 120", "", "rate limit", 2 * time.Minute},
		{429, "Retry-After 120", "", "rate limit", 2 * time.Minute},
		{429, "Retry-After 9000000000", "", "rate limit", time.Hour},
		{429, "", "", "rate limit", time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := clientOf(service(func(w http.ResponseWriter, _ *http.Request) {
				for field := range slices.Chunk(strings.Fields(tt.header), 2) {
					w.Header().Set(field[0], field[1])
				}
				w.WriteHeader(tt.status)
				fmt.Fprint(w, tt.body)
			}))
			_, err := c.Get(t.Context(), "/x", new(int))
			if pause := max(time.Until(c.Until), 0); !strings.HasPrefix(fmt.Sprint(err), tt.want) || pause != tt.pause {
				t.Errorf("%d %s: got %v and a pause of %s, want %s and %s", tt.status, tt.header, err, pause, tt.want, tt.pause)
			}
			if c.Get(t.Context(), "/x", new(int)); (c.Requests == 1) != (tt.pause > 0) {
				t.Errorf("%d %s: sent %d of 2 requests", tt.status, tt.header, c.Requests)
			}
		})
	}
}

func TestTokenIsSentOnlyWhereItIsAccepted(t *testing.T) {
	for name, tt := range map[string]struct {
		path          string
		anyToken      bool
		with, without int // status
		want          string
	}{
		"accepted":            {"/x", false, 200, 500, "[true] <nil>"},
		"another host":        {"https://api.test.example/x", false, 500, 200, "[false] <nil>"},
		"rejected":            {"/x", false, 401, 200, "[true] token rejected"},
		"rejected, not vital": {"/x", true, 401, 200, "[true false] <nil>"},
		"public repository":   {"/x", false, 403, 200, "[true false] <nil>"},
		"private repository":  {"/x", false, 403, 404, "[true false] status 403"},
		"refused to all":      {"/x", false, 403, 403, "[true false] status 403"},
		"outage":              {"/x", true, 500, 200, "[true] status 500"},
	} {
		var sent []bool
		c := clientOf(service(func(w http.ResponseWriter, r *http.Request) {
			with := r.Header.Get("Authorization") == "Bearer secret"
			sent = append(sent, with)
			w.WriteHeader(map[bool]int{true: tt.with, false: tt.without}[with])
			fmt.Fprint(w, 1)
		}))
		c.Token, c.AnyToken = "secret", tt.anyToken
		if _, err := c.Get(t.Context(), tt.path, new(int)); fmt.Sprint(sent, " ", err) != tt.want {
			t.Errorf("%s: got %v %v, want %s", name, sent, err, tt.want)
		}
	}
}

func TestPagesHaveEachItemOnce(t *testing.T) {
	for name, tt := range map[string]struct {
		from, above, status int // a page that begins at this item or later, and has more items, gets the status
		enough              bool
		want                string
	}{
		"all":                  {want: "250 true <nil>"},
		"enough":               {enough: true, want: "100 false <nil>"},
		"pages are too large":  {from: 100, above: 10, status: 504, want: "250 true <nil>"},
		"the first is, too":    {above: 1, status: 502, want: "250 true <nil>"},
		"pages are cut off":    {from: 100, above: 10, status: 200, want: "250 true <nil>"},
		"outage":               {from: 100, status: 500, want: "0 false status 500"},
		"the rest is unlisted": {from: 200, status: 422, want: "200 false <nil>"},
		"all is refused":       {status: 422, want: "0 false status 422"},
	} {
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
		if got := fmt.Sprint(len(list), whole, err); got != tt.want || !slices.IsSorted(list) || len(slices.Compact(list)) != len(list) {
			t.Errorf("%s: got %s, want %s: %v", name, got, tt.want, list)
		}
	}
}

func TestQuotaKeepsAReserveForUrgentRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := 0
		quota := &Quota{Now: time.Now, Transport: service(func(w http.ResponseWriter, _ *http.Request) {
			sent++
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
		if _, err := clientOf(quota).Get(t.Context(), "/first", nil); err == nil || time.Since(began) != time.Minute || sent != 1 {
			t.Errorf("got %v after %s and %d requests, want an error after a minute and 1", err, time.Since(began), sent)
		}
	})
}

func TestPagesThatTakeTooLongAreMadeSmaller(t *testing.T) {
	c := clientOf(service(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintf(w, "[%s]", r.FormValue("per_page")) }))
	c.Wait = func(context.Context) error {
		c.Wait = func(context.Context) error { return nil }
		return origin.ErrTimeout
	}
	if got := fmt.Sprint(Pages[int](t.Context(), c, "/x?per_page=100", nil)); got != "[50] true <nil>" {
		t.Errorf("got %s", got)
	}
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
			if limit, ok := errors.AsType[*LimitError](err); !ok || !limit.Until.Equal(until) || sent != 1 {
				t.Errorf("got %v after %d requests, want a limit until %s after 1", err, sent, until)
			}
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
		var got int
		if failed := s.Load(name, &got); failed != nil || got != want || !errors.Is(err, wantErr) {
			t.Errorf("got %v, and then %d, %v; want %v and %d", err, got, failed, wantErr, want)
		}
	}
	expect(s.Save(t.Context(), 7, name, 1), nil, 1)
	expect(s.Save(t.Context(), 7, name, 2), nil, 2)
	expect(s.Save(t.Context(), 6, name, 3), deposed, 2)
	expect(s.Delete(t.Context(), 7, c.View().SecretByName(name)), nil, 0)
	if s.Save(t.Context(), 7, "", 1) == nil {
		t.Error("the catalog's refusal is no error")
	}
}
