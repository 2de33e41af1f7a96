package draft

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/origin/origintest"
	"github.com/tallygate/tallygate/routing/routingtest"
)

func TestFaultyHosts(t *testing.T) {
	healthy := func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Type", "application/gzip") }
	origintest.Run(t, healthy, func(t *testing.T, transport http.RoundTripper) origintest.Request {
		origins := &Origins{Gateway: routingtest.Previewer(t), Client: origin.NewClient(transport, origin.Policy{})}

		return func(ctx context.Context, host string, n int) error {
			route := catalog.Route{ID: "r", IncomingPath: "/rocket.tgz", OutgoingURL: new(fmt.Sprintf("https://%s/%d.tgz", host, n))}
			p := &catalog.Package{ID: "p", Owner: "acme", Name: "rocket", Type: catalog.File, Routes: []catalog.Route{route}}

			findings, err := origins.Check(ctx, p, "")
			if len(findings) != 1 || !findings[0].Found {
				return errors.Join(fmt.Errorf("the file isn't found: %v", findings), err)
			}
			return err
		}
	})
}
