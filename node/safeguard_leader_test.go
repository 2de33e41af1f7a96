package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

// foreignSealer seals settings as if another cluster had saved them, which is how a restored catalog has them.
type foreignSealer struct{ safeguard.Sealer }

func (s foreignSealer) Seal(view *catalog.View, name string, plain []byte) ([]byte, error) {
	return s.Sealer.Seal(view, name, []byte(strings.Replace(string(plain), view.Cluster().ClusterID, "another", 1)))
}

func TestMailAndHeartbeatWaitWhilePausedAndWorkOnALaterLeader(t *testing.T) {
	t.Parallel()
	var mails, beats safeBuffer
	monitor := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { fmt.Fprintln(&beats, r.URL) }))
	t.Cleanup(monitor.Close)
	mail := safeguard.Mail{Server: "smtp://" + mailServer(t, &mails), Sender: "stored@example.org"}

	first := startTestNode(t, noStore, behindProxy)
	first.propose(catalog.Op{User: &catalog.User{ID: "kim", Name: "kim", Operator: true}})
	save := func(sealer safeguard.Sealer, path string) {
		for _, value := range []safeguard.Value{mail, safeguard.Heartbeat{URL: monitor.URL + path}} {
			op, err := safeguard.Save(first.cluster.View(), sealer, value)
			require.NoError(t, err)
			first.propose(op)
		}
	}
	const notifications, byMail = "/v1/users/kim/notifications", `{"owner": "kim", "channel": "email", "address": "kim@example.org"}`

	save(foreignSealer{first.cluster.Sealer()}, "/paused")
	second, third := startJoined(t, first, "n2", behindProxy), startJoined(t, first, "n3", behindProxy)
	awaitText(t, "3", func() string { return fmt.Sprint(len(first.cluster.Voters())) })
	if out, err := first.call("POST", notifications, byMail); !strings.Contains(fmt.Sprint(out, err), "paused") {
		t.Errorf("got %s and %v, want that e-mail is paused", out, err)
	}
	if got := mails.String() + beats.String(); got != "" {
		t.Fatalf("paused settings were used: %s", got)
	}

	save(first.cluster.Sealer(), "/resumed")
	awaitText(t, "/resumed", beats.String)
	if made := first.must("POST", notifications, byMail); !strings.Contains(made, string(notify.ClusterProblem)) {
		t.Errorf("got %s, want an operator's default to include the cluster's problems", made)
	}

	// A busy machine may cause elections of its own.
	leader := func() (found *testNode) {
		awaitText(t, "true", func() string {
			found = map[string]*testNode{first.id: first, second.id: second, third.id: third}[first.cluster.Leader()]
			return fmt.Sprint(found != nil)
		})
		return found
	}

	handedOver := time.Now()
	testwait.For(t, "another leader", func() error { return leader().cluster.TransferLeadership(t.Context()) })
	awaitText(t, "/resumed\n/resumed", beats.String)
	awaitText(t, "true", func() string {
		return fmt.Sprint(first.heartbeatService().Status(t.Context()).LastSuccess.After(handedOver))
	})

	leader().must("POST", notifications, strings.Replace(byMail, "kim@", "later@", 1))
	awaitText(t, "later@example.org", mails.String)
	got := first.mailService().Status(t.Context())
	assert.True(t, got.LastSuccess.After(handedOver), "the last mail was sent at %v, want it after the handover at %v", got.LastSuccess, handedOver)
	assert.Empty(t, got.Problem, "problem of the mail service")

	require.NoError(t, first.mailService().Test(t.Context(), mail, "tester@example.org"))
	awaitText(t, "tester@example.org", mails.String)

	monitor.Close()
	if err := first.heartbeatService().Test(t.Context(), safeguard.Heartbeat{URL: monitor.URL}, ""); !strings.HasPrefix(fmt.Sprint(err), "cannot reach") {
		t.Errorf("got %v, want the leader's error", err)
	}
}
