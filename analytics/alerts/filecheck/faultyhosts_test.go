package filecheck

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/routing/origin/origintest"
)

func TestFaultyHosts(t *testing.T) {
	healthy := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "rocket-1.0.tar.gz") }

	for name, ask := range map[string]func(ctx context.Context, tester *Tester, address string) int{
		"a file": func(ctx context.Context, tester *Tester, address string) int { return tester.askFile(ctx, address) },
		"a page of an index": func(ctx context.Context, tester *Tester, address string) int {
			ctx, cancel := context.WithTimeout(forTrial(ctx), roundTime) // the caller of Try sets the limit for a page
			defer cancel()
			return tester.askIndex(ctx, address, "rocket-1.0.tar.gz")
		},
	} {
		t.Run(name, func(t *testing.T) {
			origintest.Run(t, healthy, func(_ *testing.T, transport http.RoundTripper) origintest.Request {
				tester := NewTester(TesterOptions{Transport: transport})

				return func(ctx context.Context, host string, n int) error {
					status := ask(ctx, tester, fmt.Sprintf("https://%s/%d", host, n))
					if status != http.StatusOK {
						return fmt.Errorf("got the status %d", status)
					}
					return nil
				}
			})
		})
	}
}
