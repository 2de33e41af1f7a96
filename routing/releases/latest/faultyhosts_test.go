package latest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/tallygate/tallygate/routing/origin/origintest"
)

func TestFaultyHosts(t *testing.T) {
	healthy := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "1.2") }
	origintest.Run(t, healthy, func(t *testing.T, transport http.RoundTripper) origintest.Request {
		v := New(transport, filepath.Join(t.TempDir(), "latest.json"), slog.New(slog.DiscardHandler))
		t.Cleanup(func() { _ = v.Close(context.Background()) })

		return func(ctx context.Context, host string, n int) error {
			version, err := v.find(ctx, file(fmt.Sprintf("https://%s/%d/%s/rocket.tgz", host, n, placeholder)))
			if version == "" {
				return errors.Join(ErrNone, err)
			}
			return err
		}
	})
}
