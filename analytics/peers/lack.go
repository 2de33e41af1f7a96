package peers

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// Lack describes the events that a store lacks. The zero value means that nothing is missing. The texts are only for people; code
// checks which fields are set.
type Lack struct {
	// Unread is the number of batches that each stream has yet to deliver, by node name.
	Unread map[string]uint64 `json:"unread,omitempty"`
	// Gaps describes events that only another store has, or may have.
	Gaps string `json:"gaps,omitempty"`
	// Months lists the months, such as 2026-03, with a missing or damaged month file.
	Months []string `json:"months,omitempty"`
	// Unknown is set if the store can't be read or reached, or if its node has announced an incomplete store without details.
	Unknown string `json:"unknown,omitempty"`
}

// Any reports whether anything is lacking.
func (l Lack) Any() bool {
	return len(l.Unread) > 0 || l.Gaps != "" || len(l.Months) > 0 || l.Unknown != ""
}

// WithoutFiles returns what is lacking besides month files.
func (l Lack) WithoutFiles() Lack {
	l.Months = nil
	return l
}

// lacksFiles is the text that [Lack.String] uses if [Lack.Months] isn't empty.
const lacksFiles = "files of old events"

// String returns the object of a sentence such as "The node lacks …", or "" for nothing.
func (l Lack) String() string {
	parts := []string{l.Unknown, l.Gaps}
	for _, node := range slices.Sorted(maps.Keys(l.Unread)) {
		parts = append(parts, fmt.Sprintf("%s of events of node %s, not stored yet", text.Count(l.Unread[node], "batch", "batches"), node))
	}
	if len(l.Months) > 0 {
		parts = append(parts, lacksFiles)
	}

	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}

func (l *Lack) addUnread(node string, batches uint64) {
	if batches == 0 {
		return
	}
	if l.Unread == nil {
		l.Unread = map[string]uint64{}
	}
	l.Unread[node] += batches
}

func (l Lack) unreadBatches() (sum uint64) {
	for _, n := range l.Unread {
		sum += n
	}
	return sum
}

// Announced returns what the node's store lacks according to gossip. Gossip carries no details; they are in the store's [Coverage].
func (p Peer) Announced() Lack {
	if !p.Incomplete {
		return Lack{}
	}
	return Lack{Unknown: "events that node " + p.label() + " lacks"}
}

const (
	// StallTime is how long [Await] waits for a store that has unread batches, and reads none.
	StallTime = 30 * time.Second
	// SettleTime is how long a store that has read all streams may take to find that it is complete.
	SettleTime = 2*pollInterval + time.Second
)

// Await calls the look function repeatedly until a store lacks nothing or stops making progress, and returns the last result.
// That function should leave out whatever the caller doesn't need. While batches are unread, Await gives up after [StallTime]
// without progress. Once all batches are read, the parameter "settle" is the timeout for anything else that is missing.
func Await(ctx context.Context, settle time.Duration, look func() (Lack, error)) (Lack, error) {
	var fewest uint64 = math.MaxUint64
	var progressed time.Time
	for {
		lack, err := look()
		if err != nil || !lack.Any() {
			return lack, err
		}

		unread := lack.unreadBatches()
		if unread < fewest {
			fewest, progressed = unread, time.Now()
		}
		timeout := StallTime
		if unread == 0 {
			timeout = settle
		}
		if time.Since(progressed) > timeout {
			return lack, nil
		}

		if err := loop.Sleep(ctx, waitInterval); err != nil {
			return lack, err
		}
	}
}
