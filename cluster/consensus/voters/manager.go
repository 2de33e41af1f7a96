package voters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/metric"
)

// Cluster is what a Manager needs from the cluster around the group.
type Cluster interface {
	// Candidates returns the members in the catalog, with their state according to gossip. A member that gossip hasn't reported
	// yet counts as dead since the start of this node.
	Candidates() []Candidate

	// AwaitOthers returns when there is more than one candidate, or when ctx ends. It may return earlier.
	AwaitOthers(ctx context.Context)

	// Promote makes a member run raft: it sends what voters need (certificate, the authority's
	// key), and the member waits to be added. It is idempotent.
	Promote(ctx context.Context, id string) error

	// Demote makes a member stop raft and delete its voter's keys. It is idempotent.
	Demote(ctx context.Context, id string) error

	// SetVoter changes in the catalog whether a node may be a voter, if this node is the leader in
	// term. It returns when the change is committed. It ignores unknown nodes.
	SetVoter(ctx context.Context, term uint64, id string, voter bool) error

	// Progress returns a member's [consensus.Consensus.Progress].
	Progress(ctx context.Context, id string) (index, bytes uint64, err error)
}

// Group is implemented by [consensus.Consensus].
type Group interface {
	Servers() []consensus.Server
	Status() consensus.Status
	AddNonvoter(ctx context.Context, id, address string) error
	AddVoter(ctx context.Context, id, address string) error
	RemoveServer(ctx context.Context, id string) error
	TransferLeadership(ctx context.Context, to ...string) error
}

// Options configure a Manager.
type Options struct {
	Planner    Planner
	Cluster    Cluster
	Group      func() Group          // the group that this node leads
	Logger     *slog.Logger          // nil: discarded
	Registerer prometheus.Registerer // nil: no metrics are registered
}

const (
	planEvery    = 250 * time.Millisecond // pause if there is nothing to do
	afterStep    = 10 * time.Millisecond  // pause after a step, until its effect is visible
	stepTimeout  = 10 * time.Second       // for a step, without waiting for a node to catch up
	pollEvery    = 50 * time.Millisecond  // for the progress of a node that catches up
	stallTimeout = 30 * time.Second       // without progress, after which a node is given up
	minRetry     = 5 * time.Second        // pause before a failed candidate is tried again
	maxRetry     = 5 * time.Minute

	// keepsUp is how quickly a node must apply the entries committed so far in order to get a vote. An entry may contain
	// megabytes, so a slower voter could cost the leader its majority.
	keepsUp = 2 * time.Second

	// catchUpTimeout limits the total time in which a node must catch up. Meanwhile, no other voter is replaced.
	catchUpTimeout = 10 * time.Minute
)

// Manager changes the group step by step. Its Run is a duty of the leader.
type Manager struct {
	opts    Options
	log     *slog.Logger
	metrics *metrics

	// Used only by Run:
	group    Group
	began    time.Time           // when this node became the leader
	changed  time.Time           // when the last step was taken; initially, when this node became the leader
	failures map[string]*failure // of candidates, by ID
	reason   string              // why there was nothing to do, as logged last
}

type failure struct {
	pause time.Duration
	until time.Time
}

// NewManager returns an error if the metrics can't be registered.
func NewManager(opts Options) (*Manager, error) {
	logger := cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	opts.Planner.Grace = cmp.Or(opts.Planner.Grace, DefaultGrace)
	m := &Manager{opts: opts, log: logger.With("component", "voters")}
	var err error
	if m.metrics, err = newMetrics(opts.Registerer); err != nil {
		return nil, fmt.Errorf("register metrics of voters: %w", err)
	}
	return m, nil
}

// Duty is the manager's work, for [consensus.Consensus.RunDuties].
func (m *Manager) Duty() consensus.Duty { return consensus.Duty{Name: "voters", Run: m.Run} }

// Run plans and takes steps until ctx ends, whose error it returns.
func (m *Manager) Run(ctx context.Context, term uint64) error {
	now := time.Now()
	m.group = m.opts.Group()
	m.began = now
	m.changed = now
	m.failures = make(map[string]*failure)
	m.reason = ""

	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-ctx.Done():
			return ctx.Err()
		}

		if m.plan(ctx, term) {
			timer.Reset(afterStep)
			continue
		}

		timer.Reset(planEvery)
		if m.reason != "" && len(m.group.Servers()) == 1 {
			m.opts.Cluster.AwaitOthers(ctx) // the plan for a single node can't change until another node joins
		}
	}
}

// plan plans and takes one step, and reports whether a step was taken.
func (m *Manager) plan(ctx context.Context, term uint64) bool {
	members := m.candidates()
	if len(members) == 0 {
		return false // at the first start, the leader is not in the catalog yet
	}

	step := m.opts.Planner.Plan(members, m.group.Servers(), m.changed, time.Now())
	if step.Action == Nothing {
		if step.Reason != m.reason && len(members) > 1 { // a single node has no choice to explain
			m.reason = step.Reason
			m.log.Info("no change of voters", "reason", step.Reason, "term", term)
		}
		return false
	}

	m.reason = ""
	m.log.Info("changing voters", "action", string(step.Action), "peer", step.NodeID, "reason", step.Reason, "term", term)
	err := m.execute(ctx, term, step, members)
	if ctx.Err() != nil {
		return false
	}

	m.metrics.countStep(step.Action, err)
	if err != nil {
		m.log.Warn("cannot change voters", "action", string(step.Action), "peer", step.NodeID, "term", term, "err", err)
		m.failed(step)
		return false
	}

	m.changed = time.Now()
	if step.Action == Promote {
		delete(m.failures, step.NodeID)
	}
	return true
}

// candidates returns the members, and marks those that failed recently. A new leader may not have heard from all members yet, so
// no member counts as dead for longer than this node has led.
func (m *Manager) candidates() []Candidate {
	members := m.opts.Cluster.Candidates()
	for i := range members {
		c := &members[i]
		if !c.Alive && c.Since.Before(m.began) {
			c.Since = m.began
		}
		if f := m.failures[c.ID]; f != nil && time.Now().Before(f.until) {
			c.Resting = true
		}
	}
	return members
}

// failed makes the planner skip a candidate for a while. For a future voter, the pause doubles with each failure.
func (m *Manager) failed(step Step) {
	if step.Action == Transfer { // each attempt blocks catalog changes, so try another voter next
		m.failures[step.NodeID] = &failure{pause: minRetry, until: time.Now().Add(minRetry)}
		return
	}
	if step.Action != AddNonvoter && step.Action != Promote {
		return
	}

	f := m.failures[step.NodeID]
	if f == nil {
		f = &failure{pause: minRetry / 2}
		m.failures[step.NodeID] = f
	}
	f.pause = min(2*f.pause, maxRetry)
	f.until = time.Now().Add(f.pause)
}

// execute carries out a step.
func (m *Manager) execute(ctx context.Context, term uint64, step Step, members []Candidate) error {
	var address string
	for _, c := range members {
		if c.ID == step.NodeID {
			address = c.Address
		}
	}

	id := step.NodeID
	if step.Action == Promote {
		if err := m.awaitCaughtUp(ctx, id); err != nil {
			return err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	switch step.Action {
	case AddNonvoter:
		if err := m.opts.Cluster.Promote(ctx, id); err != nil {
			return fmt.Errorf("start raft on the node: %w", err)
		}
		return m.group.AddNonvoter(ctx, id, address)
	case Promote:
		// Update the catalog first: as soon as the node can become the leader, the other nodes must accept its signatures.
		if err := m.opts.Cluster.SetVoter(ctx, term, id, true); err != nil {
			return fmt.Errorf("update the catalog: %w", err)
		}
		return m.group.AddVoter(ctx, id, address)
	case Mark:
		return m.opts.Cluster.SetVoter(ctx, term, id, true)
	case Remove:
		if err := m.group.RemoveServer(ctx, id); err != nil {
			return err
		}
		return m.opts.Cluster.SetVoter(ctx, term, id, false)
	case Demote:
		if err := m.group.RemoveServer(ctx, id); err != nil {
			return err
		}
		return m.stopRaft(ctx, term, id)
	case Unmark:
		return m.stopRaft(ctx, term, id)
	case Transfer:
		return m.group.TransferLeadership(ctx, id)
	default:
		return fmt.Errorf("unknown step %q", step.Action)
	}
}

// stopRaft makes a former member of the group stop running raft.
func (m *Manager) stopRaft(ctx context.Context, term uint64, id string) error {
	if err := m.opts.Cluster.SetVoter(ctx, term, id, false); err != nil {
		return fmt.Errorf("update the catalog: %w", err)
	}
	if err := m.opts.Cluster.Demote(ctx, id); err != nil {
		return fmt.Errorf("stop raft on the node: %w", err)
	}
	return nil
}

var errStalled = errors.New("the node did not catch up in time")

// awaitCaughtUp waits until a node keeps up with the log.
func (m *Manager) awaitCaughtUp(ctx context.Context, id string) error {
	var last, lastBytes uint64
	started := time.Now()
	progressed := time.Now()
	began := time.Now()
	target := m.group.Status().CommitIndex
	var failed error

	for pause := time.Duration(0); loop.Sleep(ctx, pause) == nil; pause = pollEvery {
		callCtx, cancel := context.WithTimeout(ctx, stepTimeout)
		index, bytes, err := m.opts.Cluster.Progress(callCtx, id)
		cancel()

		switch {
		case err != nil:
			failed = err
		case index >= target && time.Since(began) < keepsUp:
			return nil
		case index >= target:
			began = time.Now()
			progressed = time.Now()
			target = m.group.Status().CommitIndex
		case index > last || bytes > lastBytes:
			last, lastBytes = index, bytes
			progressed = time.Now()
			failed = nil
		}

		stalled := time.Since(progressed) >= stallTimeout
		if stalled || time.Since(started) >= catchUpTimeout {
			return errors.Join(fmt.Errorf("%w: it is at index %d of %d", errStalled, last, target), failed)
		}
	}
	return ctx.Err()
}

type metrics struct{ steps *prometheus.CounterVec }

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	set := metric.NewSet("voters")
	m := &metrics{steps: set.CounterVec("steps_total",
		"Changes of the consensus group by this node as the leader, by action and result (done or failed).", "action", "result")}
	for _, action := range []Action{AddNonvoter, Promote, Demote, Remove, Transfer, Mark, Unmark} {
		for _, result := range []string{"done", "failed"} {
			m.steps.WithLabelValues(string(action), result) // a rate needs a zero to start from
		}
	}
	return m, set.Register(reg)
}

func (m *metrics) countStep(a Action, err error) {
	result := "done"
	if err != nil {
		result = "failed"
	}
	m.steps.WithLabelValues(string(a), result).Inc()
}
