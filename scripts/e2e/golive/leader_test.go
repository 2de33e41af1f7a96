package golive

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestMailAndHeartbeatFollowTheLeaderButTheArchiveStays(t *testing.T) {
	harness.Long(t, "waits until a lost node is reported")
	harness.Needs(t, "versitygw")
	network, authority := harness.NewNetwork(t, internet), harness.NewAuthority(t)
	o := startOutside(t, network, authority)
	nodes := startVoters(t, network, authority)

	writer := awaitLeader(t, nodes)
	writerHost := writer.Options().Host
	o.setUpWithCommands(writer)
	harness.WaitFor(t, "a round of the archive", func() error {
		return checkSafeguard(writer, "archive", func(s safeguard) bool { return !s.LastSuccess.IsZero() })
	})

	writer.Kill()
	leader := awaitLeader(t, nodes)
	o.awaitMore("a heartbeat", o.beats, leader.Options().Host, 0)
	o.receive(writerHost.Name + " isn’t responding")

	// The writer comes back as a follower, and copies what has changed.
	leader.Run("user", "create", "sam")
	writes := o.bucket.writes.from(writerHost)
	writer.Start()
	o.awaitMore("a write to the bucket", &o.bucket.writes, writerHost, writes)
	harness.WaitFor(t, "the leader to report the archive", func() error {
		return checkSafeguard(leader, "archive", func(s safeguard) bool { return s.Node == writerHost.Name && s.Problem == "" && !s.LastSuccess.IsZero() })
	})

	for _, n := range nodes {
		host := n.Options().Host
		if n != writer && o.bucket.requests.from(host) > 0 {
			t.Errorf("%s has used the archive of %s", host.Name, writerHost.Name)
		}
	}
}

// startMembers starts a cluster. Its nodes aren't on the timeline, because each step would cause an election.
func startMembers(t *testing.T, network *harness.Network, authority *harness.Authority, count int) (nodes []*harness.Node) {
	for i := 1; i <= count; i++ {
		host := network.Host(fmt.Sprint("eu", i), fmt.Sprint("203.0.113.", 30+i))
		args := []string{
			"--name", host.Name, "--admin-insecure", "--admin-listen", host.Address + ":8090", "--gateway-listen", host.Address + ":8080",
			"--gossip-listen", host.Address + ":7946", "--cluster-listen", host.Address + ":7947", "--nats-listen", host.Address + ":7948",
		}
		if i > 1 {
			args = append(args, "--join", nodes[0].Options().Host.Address, "--cluster-key-file", filepath.Join(nodes[0].Dir, "cluster.key"))
		}
		nodes = append(nodes, harness.StartNodeWith(t, harness.NodeOptions{Host: host, Args: args, Env: authority.Env()}))
	}
	return nodes
}

// startVoters starts a cluster of three, and waits until all of them vote.
func startVoters(t *testing.T, network *harness.Network, authority *harness.Authority) []*harness.Node {
	nodes := startMembers(t, network, authority, 3)
	for _, n := range nodes {
		harness.WaitFor(t, "three voters", func() error {
			out, err := n.Try("members", "--output", "json")
			if strings.Count(out, `: "voter"`) != len(nodes)-1 { // and the leader
				return fmt.Errorf("got %s, %w", out, err)
			}
			return nil
		})
	}
	return nodes
}

func awaitLeader(t *testing.T, nodes []*harness.Node) (leader *harness.Node) {
	harness.WaitFor(t, "a leader", func() error {
		for _, leader = range nodes {
			var status struct{ Raft struct{ State string } }
			if err := leader.Call(http.MethodGet, "/v1/status", nil, &status); err == nil && status.Raft.State == "leader" {
				return nil
			}
		}
		return errors.New("there is none")
	})
	return leader
}

// setUpWithCommands sets the three safeguards, and subscribes an operator to the default messages.
func (o *outside) setUpWithCommands(n *harness.Node) {
	file := func(secret string) string {
		name := filepath.Join(o.t.TempDir(), "secret")
		require.NoError(o.t, os.WriteFile(name, []byte(secret+"\n"), 0o600))
		return name
	}
	n.Run("safeguards", "archive", bucketURL, "--access-key-file", file(accessKey), "--secret-key-file", file(secretKey), "--passphrase-file", file(passphrase))
	n.Run("safeguards", "mail", mailURL, "--user", mailUser, "--password-file", file(mailPassword))
	n.Run("safeguards", "heartbeat", "--url-file", file(monitorURL))

	n.Run("user", "create", "kim", "--operator")
	n.Run("notifications", "create", "--user", "kim", "--owner", "kim", "--email", ownerAddress)
	link, err := url.Parse(o.confirmationLink())
	require.NoError(o.t, err)

	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: harness.Patience}
	resp, err := client.PostForm("http://"+n.Admin+link.Path, link.Query())
	require.NoError(o.t, err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		o.t.Fatalf("confirm the address: %s", resp.Status)
	}
}
