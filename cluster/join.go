package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// Pauses after all seeds have failed.
const (
	joinFirst = 250 * time.Millisecond
	joinMax   = 5 * time.Second
)

// joinedState is what the leader sent when it admitted this node.
type joinedState struct {
	mu     sync.Mutex // guards the fields below
	votes  []string   // IDs of the voters
	needed uint64     // version of the catalog that contains this node
	failed error      // errors of the last attempt with all seeds
}

// latest returns the voters and the catalog's version at the last admission. The version is zero if this
// node wasn't admitted since its start.
func (j *joinedState) latest() (voters []string, version uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.votes, j.needed
}

// setAdmitted records the voters and the catalog's version of an admission.
func (j *joinedState) setAdmitted(answer rpc.JoinAnswer) {
	j.mu.Lock()
	defer j.mu.Unlock()

	j.votes = nil
	for _, m := range answer.Members {
		if m.Voter {
			j.votes = append(j.votes, m.ID)
		}
	}
	j.needed = answer.CatalogVersion
}

// setFailed records why this node isn't admitted, and reports whether the reason has changed.
func (j *joinedState) setFailed(err error) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	changed := j.failed == nil || j.failed.Error() != err.Error()
	j.failed = err
	return changed
}

// keepJoined requests this node's admission at its start, and again whenever a member has rejected
// it.
func (c *Cluster) keepJoined(ctx context.Context) error {
	for {
		if err := c.requestAdmission(ctx); err != nil {
			return err
		}

		select {
		case <-c.joinAgain:
		case <-ctx.Done():
			return ctx.Err()
		}

		// The node that rejected the request may have an outdated catalog, so retry after a
		// second.
		if loop.Sleep(ctx, time.Second) != nil {
			return ctx.Err()
		}
	}
}

// requestAdmission requests this node's admission from one seed after the other until one responds.
func (c *Cluster) requestAdmission(ctx context.Context) error {
	logged := map[bool]bool{} // failures are logged once for errMembersUnreachable (true), and once for other causes (false)
	for pause := joinFirst; ; pause = min(2*pause, joinMax) {
		seeds := c.seeds(ctx)
		switch {
		case len(seeds) > 0: // ask them, below
		case c.Known():
			return nil // this node is the only member
		case len(c.opts.Join) > 0:
			c.fail(&member.Refusal{Reason: fmt.Sprintf("--join %s is the address of this node itself, which has not joined a cluster yet. "+
				"To join a cluster, use the address of a member, and check that --advertise is this node's own. "+
				"To create a new one, start this node once without --join and without the key file %s",
				strings.Join(c.opts.Join, ","), c.keyPath())})
			return suture.ErrDoNotRestart
		default:
			c.awaitContact()
			if loop.Sleep(ctx, joinFirst) != nil {
				return ctx.Err()
			}
			continue
		}

		var failed []error
		for _, seed := range seeds {
			err := c.join(ctx, seed)
			if err == nil {
				return nil
			}

			refused := refusalOf(err)
			if refused != nil && !fromStranger(err) {
				return c.stopRefused(refused)
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			failed = append(failed, err)
		}

		alone, refused := c.decideStrangers(failed)
		if refused != nil {
			return c.stopRefused(refused)
		}
		if alone {
			// After a restore, nodes of the old cluster may still run at these addresses.
			c.log.Error("another cluster runs at an address in --join, so this node continues alone; stop the node there, or change --join", "err", errors.Join(failed...))
			return c.watchOtherCluster(ctx)
		}

		err := errors.Join(failed...)
		c.joined.setFailed(err)
		if unreachable := errors.Is(err, errMembersUnreachable); !logged[unreachable] {
			logged[unreachable] = true
			c.logNotJoined(err)
		}
		if loop.Sleep(ctx, pause) != nil {
			return ctx.Err()
		}
	}
}

// logNotJoined logs that all seeds have failed. That is expected if this node was recovered as the survivor of a two-node
// cluster, because its --join still names the lost node.
func (c *Cluster) logNotJoined(err error) {
	if c.Alone() && c.lostVoter() != "" {
		c.log.Info("no node responds at the addresses in --join; this node runs alone since its recovery", "err", err)
		return
	}
	c.log.Warn("this node has not joined the cluster yet; retrying", "known", c.Known(), "err", err)
}

// stopRefused ends the requests for admission with the reason why this node can't continue.
func (c *Cluster) stopRefused(reason *member.Refusal) error {
	c.log.Error("the cluster rejected this node", "reason", reason.Reason)
	c.fail(reason)
	return suture.ErrDoNotRestart
}

// fromStranger reports whether err suggests that a seed has another cluster's key, or a different generation of this cluster's
// key. The fault may lie with the seed: it may have lost its disk and created a new cluster, or missed a key rotation.
func fromStranger(err error) bool {
	switch rpc.CodeOf(err) {
	case rpc.CodeOtherCluster, rpc.CodeWrongKey:
		return true
	case "":
		return refusalOf(err) != nil
	}
	return false
}

// decideStrangers decides what to do after all seeds have failed, some of them with a different key (see fromStranger). The node
// continues on its own if alone is true, stops if refused isn't nil, and otherwise tries again. A node whose catalog lists other
// members stops only if every seed has a different generation of the key, which shows that this node missed a rotation.
func (c *Cluster) decideStrangers(failed []error) (alone bool, refused *member.Refusal) {
	first := slices.IndexFunc(failed, fromStranger)
	if first < 0 {
		return false, nil
	}

	// A cluster of one that has packages, or was restored, wasn't created by accident. It continues alone.
	inUse := c.Alone() && (c.View().Count(catalog.KindPackage) > 0 || len(restoredFrom(c.opts.Dir)) > 0)
	if inUse {
		return true, nil
	}

	otherVoters := !slices.Equal(c.Voters(), []string{c.opts.NodeID}) // a sole voter can't have missed a rotation
	for _, err := range failed {
		var ownFault bool
		if !c.Known() || c.Alone() {
			// --join or the key file is probably wrong. An unreachable seed is no evidence against that.
			ownFault = fromStranger(err) || errors.Is(err, rpc.ErrUnreachable)
		} else {
			// This node may have missed a rotation.
			ownFault = fromStranger(err) && otherVoters && rpc.CodeOf(err) != rpc.CodeOtherCluster
		}
		if !ownFault {
			return false, nil
		}
	}
	return false, refusalOf(failed[first])
}

// recheckIfRefused requests this node's admission again if a member has rejected its certificate.
// The node may have been removed, and would not learn about it otherwise.
func (c *Cluster) recheckIfRefused(err error) error {
	if errors.Is(err, rpc.ErrRefused) {
		c.recheckAdmission()
	}
	return err
}

// caughtUp reports whether a view is known to contain the changes that this node missed while it was away.
func (c *Cluster) caughtUp(view *catalog.View) bool {
	_, needed := c.joined.latest()
	needed = max(needed, c.ledAt.Load())
	return needed > 0 && view.Version() >= needed
}

// recheckAdmission makes this node request its admission again.
func (c *Cluster) recheckAdmission() {
	if c.leaving.Load() {
		return // a request for admission would undo the departure
	}
	loop.Wake(c.joinAgain)
}

// join requests this node's admission from the member at an address, and joins the gossip.
func (c *Cluster) join(ctx context.Context, seed string) error {
	csr, err := c.ring.CSR()
	if err != nil {
		return err
	}
	answer, err := c.client.Join(ctx, seed, c.joinRequest(csr))
	if err != nil {
		return err
	}

	if answer.OnlyCertificate {
		if err := c.ring.SetAuthorities(answer.Authorities); err != nil {
			return err
		}
		return cmp.Or(c.ring.SetCertificate(answer.Certificate), member.ErrNoLeader)
	}

	if err := c.applyJoinAnswer(answer); err != nil {
		return fmt.Errorf("process the response of %s: %w", seed, err)
	}
	if answer.Replaced != "" {
		c.setReplaced(answer)
	}

	addresses := make([]string, 0, len(answer.Members))
	for _, m := range answer.Members {
		addresses = append(addresses, m.GossipAddress)
	}
	if len(addresses) > 0 {
		if _, err := c.gossip.Join(ctx, addresses); err != nil {
			return explainGossipFailure(err)
		}
	}

	c.log.Info("joined", "seed", seed, "members", len(answer.Members)+1, "catalog_version", answer.CatalogVersion)
	return nil
}

var errMembersUnreachable = errors.New("the cluster admits this node, but no member can be reached at the address that it advertises")

// explainGossipFailure explains why a node that has just been admitted can't join the gossip.
func explainGossipFailure(err error) error {
	if errors.Is(err, membership.ErrKey) {
		return fmt.Errorf("join the gossip: %w", err)
	}
	return remedy.Add(fmt.Errorf("%w (%w)", errMembersUnreachable, err), advertiseRemedy)
}

// joinRequest describes this node to the leader.
func (c *Cluster) joinRequest(csr []byte) rpc.JoinRequest {
	voter := "auto"
	if c.opts.NeverVote {
		voter = "never"
	}

	key := c.ring.Key()
	return rpc.JoinRequest{
		ClusterID:      key.ClusterID,
		KeyGeneration:  key.Newest(),
		NodeID:         c.opts.NodeID,
		Name:           c.opts.Name,
		Region:         c.opts.Region,
		CSR:            csr,
		Version:        c.opts.Version,
		Formats:        rpc.Formats{Min: 1, Max: catalog.Format},
		Clock:          time.Now(),
		Voter:          voter,
		Started:        c.started,
		GossipAddress:  c.gossip.Address().String(),
		ClusterAddress: c.address,
		CatalogVersion: c.View().Version(),
		Unshared:       c.opts.Unshared != nil && c.opts.Unshared(),
		Stranded:       c.stranded(),
	}
}

// stranded reports whether this node is a voter that needs a new certificate before it can take part in an election.
func (c *Cluster) stranded() bool {
	return c.ring.Identity().Voter && c.ring.RenewAt().IsZero()
}

// applyJoinAnswer stores what the leader sent to this node.
func (c *Cluster) applyJoinAnswer(answer rpc.JoinAnswer) error {
	// Record the admission before storing the key. followRotation would delete the new key unless it knows that
	// the catalog is outdated.
	c.joined.setAdmitted(answer)

	if len(answer.SealedKey) > 0 {
		next, err := c.ring.Key().OpenNext(answer.SealedKey)
		if err != nil {
			return err
		}
		if err := c.setKey(next); err != nil {
			return err
		}
	}
	if err := c.ring.SetAuthorities(answer.Authorities); err != nil {
		return err
	}

	// With the current key in the data directory, later starts don't need the operator's file, and new
	// nodes can get a copy from here.
	key := c.ring.Key()
	own, err := keys.ReadKey(c.ownKeyPath())
	if err != nil || !slices.Equal(own.Generations, key.Generations) {
		if err := c.ring.SetKey(key); err != nil {
			return err
		}
	}

	if err := c.storeJoinCertificate(answer.Certificate); err != nil {
		return err
	}

	if answer.CatalogVersion > c.View().Version() {
		c.replica.Announce(answer.CatalogVersion, nil, "")
	}
	c.admittedOnce.Do(func() { close(c.admitted) })
	return nil
}

// storeJoinCertificate uses the certificate of an admission, unless the present one is better.
func (c *Cluster) storeJoinCertificate(cert []byte) error {
	// The leader may have made this node a voter before the node processed the answer. The certificate in the answer then
	// predates the promotion, and the other voters would reject it.
	votes := c.raft.group() != nil && c.ring.Identity().Voter
	if votes && !c.ring.NeedsRenewal(time.Now()) {
		return nil
	}

	err := c.ring.SetCertificate(cert)
	if errors.Is(err, keys.ErrExpired) && !c.ring.RenewAt().IsZero() {
		// The clocks are too far apart. Continue with the previous certificate.
		c.log.Error("the new certificate is not valid at this node's time; correct the clock of this node or of the leader", "err", err)
		return nil
	}
	return err
}

// Known reports whether the node has a catalog. Only a node that has never joined has none.
func (c *Cluster) Known() bool { return c.replica.View().Version() > 0 }

// Joined returns when the node has a catalog to serve. Only the first start with seeds has to
// wait, until the cluster has admitted the node and sent its catalog. Errors: a *[member.Refusal],
// after which the node can't continue, or ctx's error.
func (c *Cluster) Joined(ctx context.Context) error {
	if c.Known() {
		return nil
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := make(chan struct{})
	defer close(stop)
	go func() {
		select {
		case err := <-c.failed:
			c.failed <- err // for Failed
			cancel(err)
		case <-stop:
		}
	}()
	select {
	case <-c.admitted:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	_, needed := c.joined.latest()
	return c.progress.wait(ctx, max(needed, 1))
}

// Failed returns a channel with the reason why this node can't continue: a *[member.Refusal] of the
// cluster, for example because it was removed.
func (c *Cluster) Failed() <-chan error { return c.failed }

func (c *Cluster) fail(err error) {
	select {
	case c.failed <- err:
	default: // the first reason is enough
	}
}

// refusalOf returns the reason if this node can't continue after the error, or nil if it can retry.
func refusalOf(err error) *member.Refusal {
	var e *rpc.Error
	switch {
	case errors.As(err, &e):
		switch e.Code {
		case rpc.CodeWrongKey, rpc.CodeOtherCluster, rpc.CodeNameTaken, rpc.CodeRemoved,
			rpc.CodeOtherKey, rpc.CodeCopy, rpc.CodeClockOff, rpc.CodeVersion:
			return &member.Refusal{Reason: e.Message}
		}
	case errors.Is(err, keys.ErrPin), errors.Is(err, keys.ErrUntrusted), errors.Is(err, keys.ErrOtherCluster):
		return &member.Refusal{Reason: fmt.Sprintf("the cluster of the --join address uses a different key (%v); copy cluster.key from the data directory of one of its members, and set --cluster-key-file to the copy", err)}
	}
	return nil
}
