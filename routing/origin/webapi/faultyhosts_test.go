package webapi

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/tallygate/tallygate/routing/origin/origintest"
)

func TestFaultyHosts(t *testing.T) {
	healthy := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }
	origintest.Run(t, healthy, func(_ *testing.T, transport http.RoundTripper) origintest.Request {
		quota := &Quota{Transport: transport, Now: time.Now}

		return func(ctx context.Context, host string, n int) error {
			c := &Client{Transport: quota, API: "https://" + host, Now: time.Now, Wait: context.Context.Err}
			_, err := c.Get(ctx, fmt.Sprint("/", n), new(struct{}))
			return err
		}
	})
}
