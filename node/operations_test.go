package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/ui/operate"
)

func TestOperatorPagesCombineAllNodes(t *testing.T) {
	first := startTestNode(t)
	second := startJoined(t, first, "n2", func(c *config.Config) { c.AllowPrivate = true })
	client := newClient()
	defer client.CloseIdleConnections()
	for range 2 {
		askHost(t, client, first.GatewayAddress(), "get.nobody.test", "/install/1.2.3.sh")
		askHost(t, client, second.GatewayAddress(), "get.nobody.test", "/install/1.2.4.sh")
	}
	second.origins.Failed("files.example", fmt.Errorf("no route"))

	eventually(t, "the reports of both nodes", func() error {
		c := first.operations.Cluster(t.Context())
		if len(c.Members) != 2 || c.Leader != "n1" || c.Term == 0 {
			return fmt.Errorf("%+v", c)
		}
		for _, m := range c.Members {
			if m.Report == nil || m.Recording == nil || m.Report.Vitals.DiskTotal == 0 || !m.Probe.Up {
				return fmt.Errorf("%s: %+v", m.Name, m)
			}
		}
		if want := []string{"get.nobody.test/install/{version}.sh 4"}; !slices.Equal(notFound(c), want) {
			return fmt.Errorf("not found: %q", notFound(c))
		}
		if o := first.operations.Nodes(t.Context())[1].Origins; len(o) != 1 || o[0].Host != "files.example" || o[0].Error != "no route" {
			return fmt.Errorf("origins: %+v", o)
		}
		return nil
	})

	// Any node can be asked whether an origin responds to it.
	for status, want := range map[int]bool{http.StatusNotFound: true, http.StatusBadGateway: false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		eventually(t, fmt.Sprint("the result for status ", status), func() error {
			if first.operations.Reaches(t.Context(), second.id, server.URL) != want {
				return fmt.Errorf("got %t", !want)
			}
			return nil
		})
		server.Close()
	}

	// Operators can drain any node on the pages of another one.
	b := &browser{t: t, cookies: map[string]string{}}
	b.followLink(first)
	if got := b.ask(first, http.MethodPost, "/cluster/n2/drain", map[string][]string{"on": {"yes"}}); got.StatusCode != http.StatusSeeOther {
		t.Fatalf("drain: %s: %s", got.Status, got.text)
	}
	if !second.draining.Load() {
		t.Error("the other node isn't drained")
	}
	anonymous := &browser{t: t}
	if got := anonymous.ask(first, http.MethodPost, "/cluster/n2/drain", map[string][]string{"on": {"no"}}); !second.draining.Load() {
		t.Errorf("an anonymous request ended the drain: %s", got.Status)
	}
	if got := b.ask(first, http.MethodPost, "/cluster/n1/remove", map[string][]string{"name": {"n1"}}); got.StatusCode != http.StatusConflict || !strings.Contains(got.text, "tallygate leave") {
		t.Errorf("remove the node that serves the page: got %s, want 409", got.Status)
	}
}

func notFound(c operate.Cluster) (rows []string) {
	for _, u := range c.Unmatched {
		rows = append(rows, fmt.Sprintf("%s%s %d", u.Host, u.Path, u.Count))
	}
	return rows
}
