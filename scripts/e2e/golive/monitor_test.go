package golive

import (
	"net"
	"net/http"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const monitorURL = "https://" + monitor + "/ping/7c1e0b52"

// startMonitor starts a server that counts heartbeats.
func startMonitor(t *testing.T, network *harness.Network, authority *harness.Authority) *clients {
	beats := &clients{}
	network.Serve(authority, monitor, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, monitorURL, "https://"+r.Host+r.RequestURI, "URL of the heartbeat")
		assert.Zero(t, r.ContentLength, "bytes in the heartbeat's body")

		beats.add(r.RemoteAddr)
		_, _ = w.Write([]byte("OK"))
	}))
	return beats
}

// clients counts what a server has got from each host. It is safe for concurrent use.
type clients struct {
	mu     sync.Mutex
	counts map[string]int // by IP address
}

func (c *clients) add(hostPort string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.counts == nil {
		c.counts = map[string]int{}
	}
	address, _, _ := net.SplitHostPort(hostPort)
	c.counts[address]++
}

func (c *clients) from(host *harness.Host) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts[host.Address]
}
