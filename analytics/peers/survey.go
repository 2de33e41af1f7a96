package peers

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync"
	"time"
)

// Other is the store of another node.
type Other struct {
	Peer
	Coverage
}

// surveyTimeout is the timeout of requests for the coverage or totals of other stores.
const surveyTimeout = 10 * time.Second

// Survey asks the live analytics nodes other than self for their coverage. It returns the answers in the order of [Nearest].
func Survey(ctx context.Context, caller Caller, nodes []Peer, self string) []Other {
	return survey(ctx, caller, nodes, self, positionsRequest{})
}

// SurveyVerified is like [Survey], but the other nodes verify their month files before they answer. It is used before a node's
// store is given up.
func SurveyVerified(ctx context.Context, caller Caller, nodes []Peer, self string) []Other {
	return survey(ctx, caller, nodes, self, positionsRequest{Verifies: true})
}

// verifiedFor is how long [CatchUp.VerifyFiles] relies on its last result.
const verifiedFor = 10 * time.Minute

// VerifyFiles verifies all month files, before this store is accepted as a copy of another store. The check may take longer than
// the caller waits. So it continues after ctx ends, and the caller's next attempt uses the result.
func (c *CatchUp) VerifyFiles(ctx context.Context) error {
	select {
	case c.verifying <- struct{}{}:
		defer func() { <-c.verifying }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if time.Since(c.verified) < verifiedFor {
		return nil
	}

	err := c.opts.Store.VerifyFiles(context.WithoutCancel(ctx))
	if err == nil {
		c.verified = time.Now()
	}
	return err
}

func survey(ctx context.Context, caller Caller, nodes []Peer, self string, q positionsRequest) (list []Other) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()

	nearest := Nearest(nodes, self)
	answers := make([]Coverage, len(nearest))
	errs := make([]error, len(nearest))
	var calls sync.WaitGroup
	for i, p := range nearest {
		calls.Go(func() {
			answers[i], errs[i] = ask[Coverage](ctx, caller, p.ID, PathPositions, q, io.Discard)
		})
	}
	calls.Wait()

	for i, p := range nearest {
		if errs[i] == nil {
			list = append(list, Other{Peer: p, Coverage: answers[i]})
		}
	}
	return list
}

// silentMember returns the name of a member that may have a store and isn't among those that answered, or "".
func (c *CatchUp) silentMember(nodes []Peer, answered []Other) string {
	for _, p := range nodes {
		if p.ID == c.opts.Self || p.gone() {
			continue
		}

		neverAnnounced := !p.Alive && p.NATSAddress == ""
		mayHaveStore := p.Analytics || neverAnnounced
		hasAnswered := slices.ContainsFunc(answered, func(o Other) bool { return o.ID == p.ID })
		if mayHaveStore && !hasAnswered {
			return p.label()
		}
	}
	return ""
}

// awaitedCoverage is [CatchUp.Coverage] for a caller that polls until certain events are stored. It makes the writer commit
// without its usual pause.
func (c *CatchUp) awaitedCoverage(ctx context.Context) (Coverage, error) {
	c.opts.Manager.Hurry()
	return c.Coverage(ctx)
}

// Coverage returns which events this node's store has.
func (c *CatchUp) Coverage(ctx context.Context) (ours Coverage, err error) {
	s, now := c.opts.Store, time.Now()

	// Read the positions before the gaps. A gap is saved before a position moves past it, so no gap can be missed.
	ours.Positions, err = s.Positions(ctx)
	if err != nil {
		return ours, err
	}
	ours.Gaps = c.opts.Gaps.List()
	ours.Partial = s.Partial()
	ours.Lack = c.Incomplete()
	ours.filesLost = s.FilesLost()
	ours.holdsRows = s.HoldsRows()
	ours.missingHeldRow = s.OldestMissingHeldRow()

	ours.DeletesUntil = s.DeletesUntil(now)
	ours.RetainsFrom = s.RetainsFrom(now)
	ours.Longer = c.opts.Manager.Longer(c.opts.Self)
	ours.Expired, _ = s.ExpiredPeriods() // the database was open just now

	keeper := c.opts.Manager.opts.Retention
	ours.Retention = keeper.InForce()
	shorter, _ := keeper.Pending()
	if shorter != nil {
		ours.WillRetainFrom = now.Add(-shorter.To).UTC().Truncate(24 * time.Hour)
	}

	since, err := s.KeptSince(ctx, now)
	ours.KeptSince = cmp.Or(since, now)
	return ours, err
}
