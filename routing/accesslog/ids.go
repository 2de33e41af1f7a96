package accesslog

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"net/netip"
	"strconv"
	"time"
)

// IDs gives each request an ID that is the same whenever its line is imported. The ID is a hash of what the line says, and of its
// rank: its position among the equal lines read so far. It doesn't depend on the address or the query, which could be recovered
// from the hash by brute force.
//
// A rank is never higher than the number of equal requests, so a line that is imported again counts once. It can be too
// low: ranks begin again where a log seems to repeat lines. Equal lines before and after that place then count once.
//
// It is not safe for concurrent use.
type IDs struct {
	server string
	data   []byte

	// The ranks of the last lines are in two generations, so that old ones can be dropped all at once.
	ranks, older map[[hashSize]byte]uint32
	rotated      time.Time // when the current generation began

	fileStart time.Time // of the current file's first request
	latest    time.Time // of all requests since the ranks began
	newFile   bool
}

const (
	// RankWindow is how much older than the latest request a line may be without restarting the ranks. Lines can be out of order,
	// because Apache writes a line when a download ends, but logs the time at which the download began.
	RankWindow = time.Hour
	// maxRanks is the number of distinct lines in a generation, of about 30 bytes each.
	maxRanks = 200_000

	hashSize = 12
)

// identity holds the values from which a line's ID is computed. For a line that any release could read, these values must stay the
// same, or stored lines would count twice. So they are taken as they were split, before the client behind a CDN is found or a
// header is decoded.
type identity struct {
	numbers                       [3]int64 // the time, the status and the size
	host, method, path, agent, id string
	addr                          netip.Addr // is removed from agent
}

func identityOf(r *Request, agent string, logged netip.Addr) identity {
	return identity{
		numbers: [...]int64{r.Time.UnixNano(), int64(r.Status), r.Size},
		host:    r.Host,
		method:  r.Method,
		path:    r.Path(),
		agent:   agent,
		id:      r.ID,
		addr:    logged,
	}
}

// NewIDs returns IDs for the logs of a server. Its name may be empty.
func NewIDs(server string) *IDs {
	return &IDs{server: server, ranks: map[[hashSize]byte]uint32{}, older: map[[hashSize]byte]uint32{}}
}

// BeginFile notes that the next request is from another file.
func (s *IDs) BeginFile() { s.newFile = true }

// Next returns the ID of the next request, which must be from a [Parser].
func (s *IDs) Next(r *Request) string {
	s.advance(r.Time)

	hash := s.hash(&r.identity)
	rank, ok := s.ranks[hash]
	if !ok {
		rank = s.older[hash]
	}
	s.ranks[hash] = rank + 1

	id := base64.RawURLEncoding.AppendEncode(append(s.data[:0], "log:"...), hash[:])
	if rank > 0 {
		id = strconv.AppendUint(append(id, ':'), uint64(rank), 10)
	}
	return string(id)
}

// advance moves the window to the time of the next request.
func (s *IDs) advance(t time.Time) {
	// After a rotation, the next file begins where the last one ended. A copy or an overlapping part begins earlier.
	overlaps := s.newFile && (t.Before(s.latest) || t.Equal(s.fileStart))
	jumpsBack := s.latest.Sub(t) > RankWindow
	if s.newFile {
		s.newFile, s.fileStart = false, t
	}

	switch {
	case overlaps, jumpsBack:
		s.ranks, s.older = map[[hashSize]byte]uint32{}, map[[hashSize]byte]uint32{}
		s.rotated, s.latest = t, t
	case t.Sub(s.rotated) > RankWindow, len(s.ranks) >= maxRanks:
		s.ranks, s.older = map[[hashSize]byte]uint32{}, s.ranks
		s.rotated = t
	}

	if t.After(s.latest) {
		s.latest = t
	}
}

// hash returns the hash of a request. Changing it would make stored lines count twice.
func (s *IDs) hash(line *identity) [hashSize]byte {
	agent := line.agent
	if line.addr.IsValid() {
		s.data = line.addr.AppendTo(s.data[:0])
		agent = withoutAddress(agent, string(s.data))
	}

	b := s.data[:0]
	for _, n := range line.numbers {
		b = binary.AppendVarint(b, n)
	}
	for _, text := range []string{s.server, line.host, line.method, line.path, agent, line.id} {
		b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
	}
	s.data = b

	sum := sha256.Sum256(b)
	return [hashSize]byte(sum[:])
}
