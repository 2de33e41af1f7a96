package container

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

func TestALimitIsAProblemBeforePullsFail(t *testing.T) {
	var remaining atomic.Int64
	b := newBackend(t, func(_ *backend, next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			// As Docker Hub sends them; see docker/hub-feedback#2464.
			w.Header().Set("Ratelimit-Limit", "100;w=21600")
			w.Header().Set("Ratelimit-Remaining", fmt.Sprintf("%d;w=21600", remaining.Load()))
			if strings.HasSuffix(r.URL.Path, "/manifests/0") {
				w.WriteHeader(http.StatusTooManyRequests)
				return
			}
			next.ServeHTTP(w, r)
		})
	}, withTokens)
	g := newGateway(t, host(b.image("acme/app")))

	var last *http.Response
	for _, left := range []int64{21, 20, 99, 0} {
		remaining.Store(left)
		last = g.do(t, http.MethodGet, fmt.Sprint("/v2/acme/app/manifests/", left))

		problems := g.Problems()
		isReported := len(problems) == 1 && problems[0].LimitIsNear()
		if isReported != (left <= 20) {
			t.Errorf("with %d pulls left, the problems are %v", left, problems)
		}
	}

	if got := text(t, last); !strings.Contains(got, "/acme/app directly") {
		t.Errorf("the 429 doesn't name the image's own address: %s", got)
	}
}
