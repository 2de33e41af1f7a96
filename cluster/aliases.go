package cluster

import "github.com/tallygate/tallygate/cluster/member"

// Member and these other types are in package [member], so that the command line can use them without raft.
//
//nolint:revive // documented there
type (
	Member      = member.Member
	Role        = member.Role
	State       = member.State
	Events      = member.Events
	Report      = member.Report
	Vitals      = member.Vitals
	Refusal     = member.Refusal
	LosesEvents = member.LosesEvents

	peer = member.Peer
)

// The constants of these types. See package [member].
const (
	RoleLeader  = member.RoleLeader
	RoleVoter   = member.RoleVoter
	RoleReplica = member.RoleReplica

	StateAlive    = member.StateAlive
	StateSuspect  = member.StateSuspect
	StateDraining = member.StateDraining
	StateStopped  = member.StateStopped
	StateLeft     = member.StateLeft
	StateDead     = member.StateDead

	EventsComplete   = member.EventsComplete
	EventsIncomplete = member.EventsIncomplete

	MaxPublic = member.MaxPublic
)

// Errors that callers can act on. See package [member].
var (
	ErrNoLeader      = member.ErrNoLeader
	ErrLate          = member.ErrLate
	ErrNotServed     = member.ErrNotServed
	ErrOutdated      = member.ErrOutdated
	ErrClosed        = member.ErrClosed
	ErrNotJoined     = member.ErrNotJoined
	ErrUnknownMember = member.ErrUnknownMember
)
