package missing_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/routing/missing"
	"github.com/tallygate/tallygate/routing/origin/origintest"
)

func TestFaultyHosts(t *testing.T) {
	origintest.Run(t, http.NotFound, func(t *testing.T, transport http.RoundTripper) origintest.Request {
		files := missing.New(transport)
		t.Cleanup(func() { _ = files.Close(context.Background()) })

		return func(_ context.Context, host string, n int) error {
			answer := make(chan bool, 1)
			files.Check(fmt.Sprintf("https://%s/%d.tgz", host, n), func(isMissing bool) { answer <- isMissing })
			if !<-answer {
				return errors.New("the file isn't reported as missing")
			}
			return nil
		}
	})
}
