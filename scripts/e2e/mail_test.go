package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestMailServers sends notifications through real mail servers: Mailpit, which requires STARTTLS and a
// password, and Postfix, which requires a full host name and passes messages on to another Mailpit.
func TestMailServers(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "mailpit")
	dir := t.TempDir()
	users, password := filepath.Join(dir, "users"), filepath.Join(dir, "password")
	writeFiles(t, map[string]string{users: "kim:s3cret\n", password: "s3cret\n"})
	cert, key := harness.NewAuthority(t).Issue("mail.example.test")

	t.Run("Mailpit", func(t *testing.T) {
		server := startMailpit(t, "--smtp-auth-file", users, "--smtp-tls-cert", cert, "--smtp-tls-key", key, "--smtp-require-starttls")
		n := startMailingNode(t, "--smtp-url", "smtp://kim@"+server.smtp, "--smtp-password-file", password)
		server.checkDelivery(t, n)
	})
	t.Run("Postfix", func(t *testing.T) {
		harness.Needs(t, "postfix")
		if os.Geteuid() != 0 {
			t.Skip("needs root to start Postfix")
		}
		server := startMailpit(t)
		n := startMailingNode(t, "--smtp-url", "smtp://"+startPostfix(t, cert, key, server.smtp))
		server.checkDelivery(t, n)
		for recipient, want := range map[string]string{"nobody@example.org": "550 5.1.1", "later@example.org": "it may accept the message in a few minutes"} {
			_, err := n.Try("notifications", "create", "--user", "kim", "--owner", "acme", "--email", recipient)
			assert.ErrorContains(t, err, want, recipient)
		}
	})
}

func startMailingNode(t *testing.T, args ...string) *harness.Node {
	t.Helper()
	n := harness.StartNode(t, append(args, "--smtp-from", "Käthe’s downloads <downloads@example.org>", "--admin-url", "https://gate.example.test")...)
	n.Apply("organizations: [{name: acme}]")
	n.Run("user", "create", "kim", "--operator")
	return n
}

// mailpit is a mail server that keeps all messages.
type mailpit struct{ smtp, api string }

func startMailpit(t *testing.T, args ...string) *mailpit {
	t.Helper()
	m := &mailpit{harness.FreeAddress(t), harness.FreeAddress(t)}
	path, err := harness.LookPath("mailpit")
	require.NoError(t, err)
	args = append(args, "--smtp", m.smtp, "--listen", m.api, "--database", filepath.Join(t.TempDir(), "mail.db"), "--disable-version-check", "--smtp-disable-rdns")
	awaitServer(t, harness.StartProcess(t, "Mailpit", exec.Command(path, args...)), m.smtp)
	awaitServer(t, nil, m.api)
	return m
}

// checkDelivery subscribes an address and checks the message that asks to confirm it.
func (m *mailpit) checkDelivery(t *testing.T, n *harness.Node) {
	t.Helper()
	n.Run("notifications", "create", "--user", "kim", "--owner", "acme", "--email", "kim@müller.example")
	var message struct {
		MessageID, Subject, Text string
		From                     struct{ Name, Address string }
	}
	harness.WaitFor(t, "the message", func() error {
		resp, err := http.Get("http://" + m.api + "/api/v1/message/latest")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("status %s", resp.Status)
		}
		return json.NewDecoder(resp.Body).Decode(&message)
	})
	assert.Equal(t, "Confirm notifications about acme", message.Subject, "Subject")
	assert.Equal(t, "Käthe’s downloads", message.From.Name, "From.Name")
	assert.Regexp(t, `@example\.org$`, message.MessageID, "MessageID")
	assert.Contains(t, message.Text, "\nhttps://gate.example.test/notifications/confirm?secret=", "Text")
}

// startPostfix starts Postfix, which passes messages on to next, and returns its address.
func startPostfix(t *testing.T, cert, key, next string) string {
	t.Helper()
	address := harness.FreeAddress(t)
	dir := t.TempDir()
	queue, data := filepath.Join(dir, "queue"), filepath.Join(dir, "data")
	host, port, err := net.SplitHostPort(next)
	require.NoError(t, err)
	writeFiles(t, map[string]string{
		filepath.Join(dir, "main.cf"): fmt.Sprintf(`compatibility_level = 3.6
queue_directory = %s
data_directory = %s
maillog_file = /dev/stdout
myhostname = mail.example.test
mydestination =
alias_maps =
inet_protocols = ipv4
mynetworks = 127.0.0.0/8
relayhost = [%s]:%s
smtp_host_lookup = native
smtpd_tls_security_level = may
smtpd_tls_cert_file = %s
smtpd_tls_key_file = %s
smtpd_helo_required = yes
smtpd_helo_restrictions = reject_invalid_helo_hostname, reject_non_fqdn_helo_hostname
smtpd_recipient_restrictions = check_recipient_access inline:{{nobody@example.org=550 5.1.1 User unknown},{later@example.org=450 4.2.0 Greylisted}}
`, queue, data, host, port, cert, key),
		filepath.Join(dir, "master.cf"): address + ` inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
proxymap unix - - n - - proxymap
tlsmgr unix - - n 1000? 1 tlsmgr
anvil unix - - n - 1 anvil
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
smtp unix - - n - - smtp
error unix - - n - - error
retry unix - - n - - error
postlog unix-dgram n - n - 1 postlogd
`,
	})
	// Its services have a user of their own.
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
	harness.Command(t, "install", "-d", queue)
	harness.Command(t, "install", "-d", "-o", "postfix", data)
	harness.Command(t, "postfix", "-c", dir, "check") // creates the queue
	master := filepath.Join(strings.TrimSpace(harness.Command(t, "postconf", "-c", dir, "-h", "daemon_directory")), "master")
	awaitServer(t, harness.StartProcess(t, "Postfix", exec.Command(master, "-c", dir, "-d")), address)
	return address
}

func awaitServer(t *testing.T, p *harness.Process, address string) {
	t.Helper()
	harness.WaitFor(t, "a server at "+address, func() error {
		if p != nil {
			p.Alive()
		}
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
		}
		return err
	})
}

func writeFiles(t *testing.T, files map[string]string) {
	t.Helper()
	for path, text := range files {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	}
}
