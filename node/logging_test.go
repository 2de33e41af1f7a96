package node

import (
	"bytes"
	"crypto/x509"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/node/config"
)

// Operators know nodes by their names, not by their IDs.
func TestLogContainsNodeNames(t *testing.T) {
	t.Parallel()
	r := startTestNode(t, noStore)
	var out bytes.Buffer
	log := slog.New(peerNames{Handler: slog.NewTextHandler(&out, nil), joined: r.joined})
	name := "peer_name=" + r.settings.Name
	log.Info("a member is dead", "since", 1, "peer", r.id)
	log.With("peer", r.id).With("stream", "events").Info("not readable")
	log.Info("unknown node", "peer", "n9")
	log.Info("no node")
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	for i, named := range []bool{true, true, false, false} {
		if strings.Contains(lines[i], name) != named {
			t.Errorf("line contains the node's name: %v, want %v: %s", !named, named, lines[i])
		}
	}
}

func TestLogNamesTheRemedyForUnknownAuthorities(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		var out bytes.Buffer
		log := NewLogger(&config.Settings{LogFormat: format}, &out)
		log.Warn("cannot export", "err", x509.UnknownAuthorityError{})
		log.Warn("cannot sign in", "err", x509.UnknownAuthorityError{}.Error())
		assert.Equal(t, 2, strings.Count(out.String(), "SSL_CERT_FILE"), "mentions of SSL_CERT_FILE in the %s log:\n%s", format, &out)
	}
}
