package member

import "errors"

// Errors of a cluster that callers can act on.
var (
	// ErrNoLeader is returned by Propose if there was no leader until the context ended. The
	// command may still take effect: propose it again under the same ID.
	ErrNoLeader = errors.New("the cluster has no leader; downloads continue")
	// ErrLate is returned by Propose if the leader didn't respond before the context ended. The command may still take effect.
	ErrLate = errors.New("the leader did not confirm the change in time. It may still be applied, so check before you repeat it")
	// ErrDiskFails is returned by Propose if there can be no leader because this node can't write. The command wasn't proposed.
	ErrDiskFails = errors.New("this node can't write to its disk; free some space, or repair it (downloads continue)")
	// ErrNotServed is returned by Propose if the leader has applied the command, and the context ended
	// before this node served the change.
	ErrNotServed = errors.New("the change was applied, but this node does not serve it yet")
	// ErrOutdated is returned by CatchUp.
	ErrOutdated = errors.New("this node can't confirm that its catalog is up to date")
	// ErrClosed is returned after Close was called.
	ErrClosed = errors.New("the cluster is closed")
	// ErrNotJoined is returned by a node that has never joined a cluster.
	ErrNotJoined = errors.New("this node has not joined its cluster yet")
	// ErrUnknownMember is returned for a name or ID that no node has.
	ErrUnknownMember = errors.New("node not found")
)

// Refusal is the reason why a request was rejected, with the remedy.
type Refusal struct{ Reason string }

func (r *Refusal) Error() string { return r.Reason }

// LosesEvents is the [Refusal] to remove a node that has events which no other node has. The same
// request with force succeeds.
type LosesEvents struct{ *Refusal }

func (l LosesEvents) Unwrap() error { return l.Refusal }
