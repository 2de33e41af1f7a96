package destination

import (
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/lru"
)

// Client is the pseudonym of a client's address. It is zero if that is unknown.
type Client = [16]byte

// A client is a scanner for scanTime after it has asked for scanFiles different missing files within that time, unless it has also got
// something that exists.
const (
	scanFiles = 20
	scanTime  = time.Minute
)

const (
	maxSuspects = 1024
	maxFinders  = 1 << 15
)

// scanners finds the clients that ask for more made-up files than their host can be asked about. It is safe for concurrent use.
type scanners struct {
	seed maphash.Seed

	mu       sync.Mutex                     // guards the fields below
	suspects lru.Unlocked[Client, *suspect] // the clients that have asked for a missing file
	found    [maxFinders]sighting           // by client; a collision overwrites the slot, to avoid allocations
}

// sighting is when the client or the URL with a hash was last seen, in Unix nanoseconds.
type sighting struct {
	hash uint64
	at   int64
}

func sightingNow(hash uint64) sighting { return sighting{hash, time.Now().UnixNano()} }

func (s sighting) isRecent() bool { return time.Since(time.Unix(0, s.at)) < scanTime }

type suspect struct {
	missing []sighting // of the latest URLs, oldest first
	scanned time.Time  // when there last were enough of them
}

func newScanners() *scanners {
	return &scanners{seed: maphash.MakeSeed(), suspects: lru.NewUnlocked[Client, *suspect](maxSuspects, nil)}
}

func (s *scanners) addFound(client Client) {
	seen := sightingNow(maphash.Comparable(s.seed, client))

	s.mu.Lock()
	defer s.mu.Unlock()
	s.found[seen.hash%maxFinders] = seen
}

func (s *scanners) addMissing(client Client, url string) {
	seen := sightingNow(maphash.String(s.seed, url))

	s.mu.Lock()
	defer s.mu.Unlock()

	c, ok := s.suspects.Get(client)
	if !ok {
		c = new(suspect)
		s.suspects.Add(client, c)
	}

	c.missing = slices.DeleteFunc(c.missing, func(old sighting) bool { return old.hash == seen.hash || !old.isRecent() })
	if c.missing = append(c.missing, seen); len(c.missing) >= scanFiles {
		c.missing, c.scanned = slices.Delete(c.missing, 0, 1), time.Now()
	}
}

// has reports whether a client is a scanner.
func (s *scanners) has(client Client) bool {
	hash := maphash.Comparable(s.seed, client)

	s.mu.Lock()
	defer s.mu.Unlock()

	found := s.found[hash%maxFinders]
	hasFound := found.hash == hash && found.isRecent()
	c, isSuspect := s.suspects.Peek(client)
	return isSuspect && time.Since(c.scanned) < scanTime && !hasFound && client != Client{}
}
