package collect

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/lru"
)

// Relay is a sender without a token that passes on the events of many clients, which therefore count as one source.
type Relay struct {
	PackageID string    `json:"package_id"`
	Field     string    `json:"field"` // the header or the property in which it names its clients
	Last      time.Time `json:"last"`
}

const (
	// minRelayed is the number of clients that make a sender a relay. A program that names its own address has few.
	minRelayed = 5

	// relayShown is how long a relay is reported after its last event.
	relayShown = 24 * time.Hour

	maxPossibleRelays = 4096
)

// Relays finds relays. Addresses are only kept in memory, and never reported. It is safe for concurrent use.
type Relays struct {
	mu      sync.Mutex // guards the rest
	clients lru.Unlocked[senderTo, []netip.Addr]
	found   map[string]foundRelay // by package ID
}

// senderTo is a sender of a package's events.
type senderTo struct {
	packageID string
	addr      netip.Addr
}

type foundRelay struct {
	Relay
	addr netip.Addr
}

// NewRelays returns a Relays that has seen nothing.
func NewRelays() *Relays {
	return &Relays{clients: lru.NewUnlocked[senderTo, []netip.Addr](maxPossibleRelays, nil), found: map[string]foundRelay{}}
}

// Ignored notes that an untrusted sender has named a client.
func (r *Relays) Ignored(event Relay, sender, client netip.Addr) {
	// Programs in one office share a public address, and each may send its own private one.
	mayBeOwn := client == sender || client.IsPrivate() && !sender.IsPrivate() && !sender.IsLoopback()
	if mayBeOwn {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	key := senderTo{event.PackageID, sender}
	named, _ := r.clients.Get(key)
	if len(named) < minRelayed && !slices.Contains(named, client) {
		named = append(named, client)
		r.clients.Add(key, named)
	}
	if len(named) == minRelayed {
		r.found[event.PackageID] = foundRelay{event, sender}
	}
}

// Accepted notes that a trusted sender has named a client, which ends its report.
func (r *Relays) Accepted(packageID string, sender netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.found[packageID].addr == sender {
		delete(r.found, packageID)
	}
}

// List returns the relay of each package that has one, ordered by the package's ID.
func (r *Relays) List(now time.Time) (list []Relay) {
	r.mu.Lock()
	defer r.mu.Unlock()

	maps.DeleteFunc(r.found, func(_ string, found foundRelay) bool { return now.Sub(found.Last) > relayShown })
	for _, id := range slices.Sorted(maps.Keys(r.found)) {
		list = append(list, r.found[id].Relay)
	}
	return list
}
