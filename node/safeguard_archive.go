package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/trust"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

const (
	pathArchiveState = "/v1/archive/state" // asks a node for its archiveState
	pathArchiveTest  = "/v1/archive/test"  // asks a node for its probeResult about a bucket

	archiveProbeTimeout = 20 * time.Second
)

// archiveService returns the service that validates and tests the catalog's archive setting, and gets the archive's status from
// the node that writes it.
func (n *adminLayer) archiveService() safeguard.Service[safeguard.Archive] {
	return archiveSafeguard{n.clusterLayer}
}

type archiveSafeguard struct{ n *clusterLayer }

// Check implements [safeguard.Service]. value.Node may be a node's name or ID, and defaults to this node.
func (s archiveSafeguard) Check(value safeguard.Archive) (safeguard.Archive, error) {
	wrong := func(field, message string) (safeguard.Archive, error) {
		return safeguard.Archive{}, &safeguard.FieldError{Field: field, Message: message}
	}
	for _, pasted := range []*string{&value.URL, &value.Node, &value.AccessKey, &value.SecretKey} {
		*pasted = strings.TrimSpace(*pasted)
	}

	value.URL = archive.PathStyle(value.URL)
	if err := bucketOf(value).CheckURL(); err != nil {
		return wrong("url", err.Error())
	}
	switch {
	case !isOneLine(value.AccessKey):
		return wrong("access_key", "is required, as one line")
	case !isOneLine(value.SecretKey):
		return wrong("secret_key", "is required, as one line")
	case keys.CheckPassphrase(value.Passphrase) != nil:
		return wrong("passphrase", fmt.Sprintf("must have at least %d characters, such as a sentence", keys.MinPassphrase))
	case !isOneLine(value.Passphrase):
		return wrong("passphrase", "must be one line, because a restore reads only the first")
	}

	view, node := s.n.cluster.View(), cmp.Or(value.Node, s.n.id)
	writer := cmp.Or(view.NodeByID(node), view.NodeByName(node))
	switch {
	case writer == nil:
		return wrong("node", "must be the name of an analytics node of this cluster")
	case writer.State != catalog.NodeMember:
		return wrong("node", writer.Name+" is no longer a member; "+safeguard.ChooseAnotherWriter)
	}
	value.Node = writer.ID
	return value, nil
}

func isOneLine(s string) bool { return s != "" && !strings.ContainsAny(s, "\r\n\x00") }

// Test implements [safeguard.Service]. The test runs on the node that will write the archive, because the result depends on that
// node's network and data directory.
func (s archiveSafeguard) Test(ctx context.Context, value safeguard.Archive, _ string) error {
	for _, state := range s.states(ctx) { // any node may become the leader, and export
		if state.Export != "" && state.Export == bucketOf(value).Place() {
			return archive.ErrExportPlace
		}
	}
	if value.Node == s.n.id {
		return s.n.probeArchive(ctx, value)
	}

	var result probeResult
	err := s.n.call(ctx, 2*archiveProbeTimeout, value.Node, pathArchiveTest, value, &result)
	switch {
	case err != nil:
		return fmt.Errorf("node %s didn't respond: %w; start it, or choose another node", s.nameOf(value.Node), err)
	case result.Failure != "":
		return fmt.Errorf("on node %s: %s", s.nameOf(value.Node), result.Failure)
	}
	return nil
}

// probeResult is the error of [clusterLayer.probeArchive] as it travels between nodes.
type probeResult struct {
	Failure string `json:"failure,omitempty"` // why the node can't write to the bucket
}

func probeResultOf(err error) probeResult {
	if err != nil {
		return probeResult{Failure: err.Error()}
	}
	return probeResult{}
}

// Status implements [safeguard.Service].
func (s archiveSafeguard) Status(ctx context.Context) (result safeguard.Status) {
	states := s.states(ctx)
	for id, state := range states {
		if state.HasFlag {
			result.ReplacedOn = append(result.ReplacedOn, s.nameOf(id))
		}
	}
	slices.Sort(result.ReplacedOn)

	stored, err := s.n.storedArchive()
	if err != nil {
		result.Problem = err.Error()
	}
	if !stored.InUse() {
		return result
	}

	writer := stored.Value.Node
	state, answered := states[writer]
	switch {
	case !answered:
		result.Problem = cmp.Or(archiveProblem(s.n.writerFaults(writer, time.Now())), "its node, "+s.nameOf(writer)+", didn't respond")
	case state.HasFlag:
		result.Problem = "nothing is written here, because --archive-url replaces this setting on " + s.nameOf(writer)
	default:
		result.LastSuccess, result.Updating, result.Problem = state.Updated, state.Updating, state.Problem
	}
	return result
}

func (s archiveSafeguard) nameOf(id string) string {
	if node := s.n.cluster.View().NodeByID(id); node != nil {
		return node.Name
	}
	return id
}

// states returns the states of the members that respond, by their IDs.
func (s archiveSafeguard) states(ctx context.Context) map[string]archiveState {
	states := map[string]archiveState{s.n.id: s.n.archiveState()}
	var mu sync.Mutex // guards states

	var calls sync.WaitGroup
	for _, m := range s.n.cluster.Roster() {
		if m.Self {
			continue
		}
		calls.Go(func() {
			var state archiveState
			if err := s.n.call(ctx, askTimeout, m.ID, pathArchiveState, struct{}{}, &state); err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			states[m.ID] = state
		})
	}
	calls.Wait()
	return states
}

// archiveState is what a node tells the others about its archive.
type archiveState struct {
	HasFlag  bool      `json:"has_flag,omitempty"` // it has --archive-url
	Export   string    `json:"export,omitempty"`   // the [archive.Place] of its --export-to
	Updated  time.Time `json:"updated,omitzero"`
	Updating bool      `json:"updating,omitempty"`
	Problem  string    `json:"problem,omitempty"`
}

func (n *clusterLayer) archiveState() archiveState {
	state := archiveState{
		HasFlag:  n.settings.ArchiveURL != "",
		Export:   archive.Place(n.settings.Export.To),
		Updating: n.analytics.ArchiveIsUpdating(),
		Problem:  archiveProblem(n.archiveSettingFaults()),
	}
	if own := n.analytics.ArchiveStatus(); own != nil {
		state.Updated, state.Problem = own.Updated, cmp.Or(state.Problem, own.Error)
	}
	return state
}

// archiveProblem returns the first fault with its remedy, or "".
func archiveProblem(faults faultList) string {
	if len(faults) == 0 {
		return ""
	}
	return faults[0].Detail + ". " + faults[0].Remedy
}

// handleArchiveCalls lets other nodes ask about this one's archive.
func (n *clusterLayer) handleArchiveCalls() {
	mux, _ := n.cluster.RPC()

	mux.Handle(pathArchiveState, rpc.Func(0, func(context.Context, struct{}) (archiveState, error) { return n.archiveState(), nil }))
	mux.Handle(pathArchiveTest, rpc.Func(0, func(ctx context.Context, value safeguard.Archive) (probeResult, error) {
		return probeResultOf(n.probeArchive(ctx, value)), nil
	}))
}

// probeArchive returns why this node can't write its archive to a bucket, or nil.
func (n *clusterLayer) probeArchive(ctx context.Context, value safeguard.Archive) error {
	if n.settings.ArchiveURL != "" {
		return errors.New("the node has --archive-url, which replaces this setting; start it without the flag, or choose another node")
	}

	ctx, cancel := context.WithTimeout(ctx, archiveProbeTimeout)
	defer cancel()
	err := n.analytics.ProbeArchive(ctx, archiveSettingOf(value))

	var claimed *archive.ClaimError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &claimed):
		return n.explainClaim(claimed, value.URL)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the bucket didn't respond within %s; check its URL and the node's firewall", archiveProbeTimeout)
	}
	return errors.New(trust.Explain(err.Error()))
}

// explainClaim returns the error for another node's archive. It offers a restore only if that node may be a lost server.
func (n *clusterLayer) explainClaim(claimed *archive.ClaimError, url string) error {
	holder := n.cluster.View().NodeByID(claimed.Node)
	switch {
	case holder != nil && holder.State == catalog.NodeMember:
		return fmt.Errorf("this archive belongs to node %s of this cluster; choose that node, or an empty prefix", holder.Name)
	case holder != nil:
		return fmt.Errorf("this archive belongs to node %s, which is no longer a member; %s", holder.Name, safeguard.ChooseAnotherWriter)
	case claimed.TookOver:
		return claimed
	}

	return fmt.Errorf("%w; choose an empty prefix. If that node is lost, stop this one and restore the archive instead. "+
		"`%s` adds its events, and lets this node take it over with the archive's passphrase. "+
		"`%s --replace` also brings its catalog back, but discards this node's catalog",
		archive.ErrOther, n.mergeCommand(url), safeguard.RestoreCommand(url, absolute(n.settings.DataDir)))
}
