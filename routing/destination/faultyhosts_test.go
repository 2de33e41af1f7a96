package destination_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/routing/destination"
	"github.com/tallygate/tallygate/routing/origin/origintest"
)

func TestFaultyHosts(t *testing.T) {
	origintest.Run(t, http.NotFound, func(t *testing.T, transport http.RoundTripper) origintest.Request {
		verdicts := destination.New(transport)
		t.Cleanup(func() { _ = verdicts.Close(context.Background()) })

		return func(_ context.Context, host string, n int) error {
			if <-ask(verdicts, destination.Question{URL: fmt.Sprintf("https://%s/%d.tgz", host, n)}) != destination.Missing {
				return errors.New("the file isn't reported as missing")
			}
			return nil
		}
	})
}
