package node

import (
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/config"
)

func TestEachChatGetsAMessageInItsFormat(t *testing.T) {
	t.Parallel()
	n := startTestNode(t, func(c *config.Config) { c.AllowPrivate = true })
	n.apply("organizations: [{name: acme}]")

	const subscriptions = "/v1/organizations/acme/notifications"
	for channel, field := range map[string]string{"slack": "blocks", "discord": "content", "teams": "attachments"} {
		var received safeBuffer
		webhook := startServer(t, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(&received, r.Body) })
		made := n.post(subscriptions, `{"owner": "acme", "channel": "`+channel+`", "address": "`+webhook+`"}`)
		n.must(http.MethodPost, subscriptions+"/"+made.ID+"/test", "")

		var message map[string]any
		require.NoError(t, json.Unmarshal([]byte(received.String()), &message), "message for %s", channel)
		assert.NotEmpty(t, message[field], "%s of the message for %s", field, channel)
		assert.Contains(t, received.String(), "acme", "message for %s", channel)
		assert.Contains(t, received.String(), "Unsubscribe", "message for %s", channel)
	}
}
