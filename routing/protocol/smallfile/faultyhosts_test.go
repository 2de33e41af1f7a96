package smallfile

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/routing/origin/origintest"
)

func TestFaultyHosts(t *testing.T) {
	healthy := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "echo hello") }
	origintest.Run(t, healthy, func(_ *testing.T, transport http.RoundTripper) origintest.Request {
		files := New(transport, slog.New(slog.DiscardHandler))

		return func(ctx context.Context, host string, n int) error {
			_, err := files.Get(ctx, Request{Owner: "acme", URL: fmt.Sprintf("https://%s/%d.sh", host, n)})
			return err
		}
	})
}
