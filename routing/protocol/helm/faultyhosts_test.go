package helm

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/routing/origin/origintest"
)

func TestFaultyHosts(t *testing.T) {
	healthy := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "entries: {}") }
	origintest.Run(t, healthy, func(_ *testing.T, transport http.RoundTripper) origintest.Request {
		indexes := New(transport, slog.New(slog.DiscardHandler))

		return func(ctx context.Context, host string, n int) error {
			_, err := indexes.Get(ctx, fmt.Sprintf("https://%s/%d/index.yaml", host, n))
			return err
		}
	})
}
