package collect

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

var (
	relayed     = Relay{PackageID: "p", Field: "X-Scarf-IP", Last: time.Unix(1e9, 0)}
	relaySender = netip.MustParseAddr("203.0.113.9")
)

// relaysOf returns the state after one sender has named n clients. Their addresses follow a format.
func relaysOf(n int, format string) *Relays {
	r := NewRelays()
	for i := range n {
		r.Ignored(relayed, relaySender, netip.MustParseAddr(fmt.Sprintf(format, i)))
	}
	return r
}

func TestASenderThatNamesSeveralClientsIsARelay(t *testing.T) {
	assert.Equal(t, []Relay{relayed}, relaysOf(minRelayed, "198.51.100.%d").List(relayed.Last))
}

func TestASenderThatNamesFewClientsIsNoRelay(t *testing.T) {
	assert.Empty(t, relaysOf(minRelayed-1, "198.51.100.%d").List(relayed.Last))
}

func TestAnOfficeWhoseProgramsNameThemselvesIsNoRelay(t *testing.T) {
	assert.Empty(t, relaysOf(50, "192.168.1.%d").List(relayed.Last))
}

func TestARelayIsForgottenOnceItIsTrusted(t *testing.T) {
	r := relaysOf(minRelayed, "198.51.100.%d")
	r.Accepted(relayed.PackageID, relaySender)
	assert.Empty(t, r.List(relayed.Last))
}

func TestASilentRelayIsForgotten(t *testing.T) {
	assert.Empty(t, relaysOf(minRelayed, "198.51.100.%d").List(relayed.Last.Add(relayShown+time.Second)))
}
