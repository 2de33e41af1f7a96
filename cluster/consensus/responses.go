package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// response records the latest requests that a member accepted from this node as its leader. The times are when the requests were
// sent, because a response may already be old when it is read.
type response struct {
	accepted   time.Time // any request
	replicated time.Time // a request that isn't a heartbeat
	index      uint64    // of the last entry that the member had then
}

// responses holds the latest response of each member. The zero value is ready for use.
type responses struct {
	mu      sync.Mutex // guards the fields below
	members map[string]response
	changed chan struct{} // closed by the next response; nil while no goroutine waits
}

// record notes that a member has accepted a request.
func (r *responses) record(id string, req *raft.AppendEntriesRequest, sent time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()

	latest := r.members[id]
	if sent.After(latest.accepted) {
		latest.accepted = sent
	}
	index := lastEntryOf(req)
	if index > 0 {
		latest.replicated = sent
		latest.index = index
	}
	if r.members == nil {
		r.members = make(map[string]response)
	}
	r.members[id] = latest

	if r.changed != nil {
		close(r.changed)
		r.changed = nil
	}
}

// of returns a member's latest response, or the zero value.
func (r *responses) of(id string) response {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.members[id]
}

// next returns a channel that the next response closes.
func (r *responses) next() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.changed == nil {
		r.changed = make(chan struct{})
	}
	return r.changed
}

// lastEntryOf returns the last log index that a request covers, or zero for a heartbeat. If a member accepts the request, its log
// matches the leader's up to that index.
func lastEntryOf(req *raft.AppendEntriesRequest) uint64 {
	return req.PrevLogEntry + uint64(len(req.Entries))
}
