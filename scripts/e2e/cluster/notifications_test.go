package cluster

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// webhook receives notifications. It never responds to the first request of each message, so that
// the leader is still waiting when the test kills it.
type webhook struct {
	mu  sync.Mutex
	ids map[string][]string // by domain, in order of arrival
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m struct{ ID, Domain string }
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil || m.ID == "" || r.Header.Get("Webhook-Id") != m.ID {
		http.Error(w, "not a valid message", http.StatusBadRequest)
		return
	}
	h.mu.Lock()
	h.ids[m.Domain] = append(h.ids[m.Domain], m.ID)
	first := len(h.ids[m.Domain]) == 1
	h.mu.Unlock()
	if first {
		<-r.Context().Done()
	}
}

// await waits until a message about a domain has arrived n times, and returns the IDs.
func (h *webhook) await(t *testing.T, domain string, n int) (ids []string) {
	t.Helper()
	harness.WaitFor(t, fmt.Sprintf("request %d with the message about %s", n, domain), func() error {
		h.mu.Lock()
		defer h.mu.Unlock()
		if ids = slices.Clone(h.ids[domain]); len(ids) < n {
			return errors.New("not yet")
		}
		return nil
	})
	return ids
}

func TestNoNotificationIsLostWhenLeadersAreKilled(t *testing.T) {
	harness.Long(t, "waits for several elections")
	c := startCluster(t, []nodeSpec{{"eu1", "eu"}, {"eu2", "eu"}, {"eu3", "eu"}}, "--allow-private-origins")
	c.awaitMembers(3, 3)
	c.nodes[0].createOrganization(t)
	listener, err := net.Listen("tcp", "10.1.0.1:0") // the region's bridge
	require.NoError(t, err)
	messages := &webhook{ids: make(map[string][]string)}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: messages}}
	server.Start()
	t.Cleanup(server.Close)
	c.nodes[0].Run("user", "create", "kim", "--operator")
	_, err = c.nodes[0].TryWithInput(server.URL, "notifications", "create", "--user", "kim", "--owner", "acme", "--kinds", "domain-failure", "--channel", "webhook", "--webhook-stdin")
	require.NoError(t, err)
	kills := shortOrLong(2, 20)
	for i := range kills {
		domain := fmt.Sprintf("get%d.acme.test", i)
		c.addExpiringDomain(domain)
		messages.await(t, domain, 1)
		leader := c.leader()
		leader.Kill()
		messages.await(t, domain, 2)
		leader.Start()
		c.awaitMembers(3, 3)
	}
	for i := range kills {
		domain := fmt.Sprintf("get%d.acme.test", i)
		if ids := slices.Compact(messages.await(t, domain, 2)); len(ids) != 1 {
			t.Errorf("messages about %s have the IDs %v, want one", domain, ids)
		}
	}
}

// addExpiringDomain adds a domain whose certificate expires tomorrow, which causes a notification.
func (c *testCluster) addExpiringDomain(domain string) {
	c.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(c.t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{domain}, NotBefore: time.Now().AddDate(0, 0, -89), NotAfter: time.Now().AddDate(0, 0, 1)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(c.t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(c.t, err)
	text := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	body, err := json.Marshal(map[string]string{"domain": domain, "certificate": text("CERTIFICATE", cert), "key": text("PRIVATE KEY", private)})
	require.NoError(c.t, err)
	c.nodes[0].Run("domain", "add", domain, "--owner", "acme")
	_, err = c.nodes[0].api(context.Background(), http.MethodPost, "/v1/certificates", string(body))
	require.NoError(c.t, err)
}
