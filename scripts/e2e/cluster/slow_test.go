package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// setDescriptions sets the descriptions of count organizations to 50 KB each. The resulting raft
// commands have up to 8 MB.
func (m *member) setDescriptions(t *testing.T, count int, word string) {
	t.Helper()
	var file strings.Builder
	file.WriteString("organizations:\n")
	for i := range count {
		fmt.Fprintf(&file, "  - {name: large-%d, description: %s}\n", i, strings.Repeat(word, 50_000/len(word)))
	}
	_, err := m.api(context.Background(), http.MethodPost, "/v1/apply", file.String())
	require.NoError(t, err)
}

// A new member with a link of 10 Mbit/s receives a catalog of 30 MB and becomes a voter. After an
// outage, it receives another 30 MB of changes.
func TestMemberOnASlowLinkCatchesUp(t *testing.T) {
	if !*long {
		t.Skip("runs in make chaos: it takes minutes")
	}
	const organizations = 600
	specs := []nodeSpec{{"eu1", "eu"}, {"eu2", "eu"}, {"us1", "us"}}
	c := newCluster(t, specs)
	first := c.startNode(0, specs[0])
	c.startNode(1, specs[1])
	first.setDescriptions(t, organizations, "before")

	slow := c.newMember(2, specs[2])
	slow.host.LimitRate("10mbit")
	start := time.Now()
	slow.Node = harness.StartNodeWith(t, c.nodeOptions(slow, specs[2]))
	c.nodes = append(c.nodes, slow)
	caughtUp := func(what string) {
		t.Helper()
		harness.WaitUpTo(t, 2*harness.Patience, what, func() error {
			want, err := first.status()
			if err != nil {
				return err
			}
			got, err := slow.status()
			if err != nil {
				return err
			}
			if got.Catalog != want.Catalog || got.Raft.AppliedIndex < want.Raft.AppliedIndex {
				return fmt.Errorf("%+v, want %+v", got, want)
			}
			if log := c.leader().Log(); !strings.Contains(log, "there are 3 voters, as intended") {
				return errors.New("it isn't a voter yet")
			}
			return nil
		})
	}
	caughtUp("the new member to receive the catalog and become a voter")
	report(t, "new member at 10 Mbit/s: received a catalog of 30 MB and became a voter in %v", time.Since(start).Round(time.Second))
	c.awaitMembers(3, 3)

	slow.Kill()
	first.setDescriptions(t, organizations, "after")
	start = time.Now()
	slow.Start()
	caughtUp("the member to receive the changes")
	report(t, "member at 10 Mbit/s after an outage: received 30 MB of changes in %v", time.Since(start).Round(time.Second))
	c.awaitMembers(3, 3)
}
