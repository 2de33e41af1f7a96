package peers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/imports"
)

// Imports returns the imports of all reachable nodes. An import runs on the node that received
// its body, and only that node knows its progress.
type Imports struct {
	Own    *imports.Manager
	Self   string
	Peers  Peers
	Caller Caller
	Logger *slog.Logger
}

// importRequest is a call of a method of another node's [imports.Manager].
type importRequest struct {
	Method string           `json:"method"`
	Owner  string           `json:"owner"`
	ID     string           `json:"id"`
	States []imports.Status `json:"states"`
	Limit  int              `json:"limit"`

	Before  time.Time       `json:"before"`
	Request imports.Request `json:"request"`
	First   []byte          `json:"first"` // the first record of the request's body
}

// importsTimeout bounds how long to wait for other nodes.
const importsTimeout = 3 * time.Second

// liveNodes returns the IDs of the other live nodes.
func (m *Imports) liveNodes() (ids []string) {
	for _, p := range m.Peers.Nodes() {
		if p.ID != m.Self && p.Alive && !p.gone() {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

func askImports[Out any](ctx context.Context, m *Imports, q importRequest) (results []Out, errs []error) {
	return askAll[Out](ctx, importsTimeout, m.Caller, m.liveNodes(), PathImports, q)
}

// notFoundError returns the error for an import that no node has returned. It is [imports.ErrNotFound] only if all nodes said so,
// because a node that didn't respond may have the import.
func notFoundError(errs []error) error {
	for _, err := range errs {
		if !errors.Is(err, imports.ErrNotFound) {
			return fmt.Errorf("find an import: %w", err)
		}
	}
	return imports.ErrNotFound
}

// Get returns one import of any node.
func (m *Imports) Get(ctx context.Context, owner, id string) (imports.Import, error) {
	if i, err := m.Own.Get(owner, id); err == nil {
		return i, nil
	}

	found, errs := askImports[imports.Import](ctx, m, importRequest{Method: "get", Owner: owner, ID: id})
	if len(found) == 0 {
		return imports.Import{}, notFoundError(errs)
	}

	// If an import was resumed on another node, both nodes know it. Return the newer state.
	return slices.MaxFunc(found, func(a, b imports.Import) int { return a.UpdatedAt.Compare(b.UpdatedAt) }), nil
}

// List returns an owner's imports as each node knows them, so an import may appear more than once; see [imports.Latest]. The
// parameter "names" holds the owner's current and former names. If a node doesn't respond, List returns the other nodes' states
// together with [imports.ErrAway].
func (m *Imports) List(ctx context.Context, names []string) (list []imports.Import, away error) {
	const all = 1 << 20

	for _, owner := range names {
		found, errs := askImports[[]imports.Import](ctx, m, importRequest{Method: "list", Owner: owner, Limit: all})
		for _, err := range errs {
			m.Logger.Warn("cannot get the imports of another node; the list is incomplete", "err", err)
		}

		away = cmp.Or(away, m.awayError(errs))
		list = append(list, slices.Concat(found...)...)
		list = append(list, m.Own.List(owner, nil, all)...)
	}
	return list, away
}

// Abort ends an import on the node where it runs.
func (m *Imports) Abort(ctx context.Context, owner, id string) error {
	err := m.Own.Abort(owner, id)
	found, errs := askImports[struct{}](ctx, m, importRequest{Method: "abort", Owner: owner, ID: id})
	if err == nil || len(found) > 0 {
		return nil
	}
	return notFoundError(errs)
}

// Running implements [imports.Others]. It doesn't count the imports of nodes that don't respond.
func (m *Imports) Running(ctx context.Context, before time.Time) (n int) {
	found, _ := askImports[int](ctx, m, importRequest{Method: "running", Before: before})
	for _, more := range found {
		n += more
	}
	return n
}

// restartWait is how long imports wait for a stopped node, which may already have imported part of the same file. It is long
// enough for a restart. After that, counting a few events twice does less harm than blocking all imports.
const restartWait = 10 * time.Minute

// Matching implements [imports.Others].
func (m *Imports) Matching(ctx context.Context, q imports.Request, first []byte) ([]imports.Match, error) {
	found, errs := askImports[[]imports.Match](ctx, m, importRequest{Method: "matching", Request: q, First: first})
	return slices.Concat(found...), m.awayError(errs)
}

// awayError returns [imports.ErrAway] if errs, the errors from asking the live nodes, isn't empty, or if a node has just stopped.
//
// For example, node B imports half of a file and stops. The client sends the file again, to A. Only B knows which lines are
// stored, so A would count them twice.
func (m *Imports) awayError(errs []error) error {
	for _, p := range m.Peers.Nodes() {
		isMember := p.ID != m.Self && !p.gone()
		justStopped := !p.Alive && time.Since(p.Since) < restartWait
		if isMember && justStopped {
			errs = append(errs, fmt.Errorf("node %s is not responding", p.ID))
		}
	}

	if len(errs) > 0 {
		return fmt.Errorf("%w: %w", imports.ErrAway, errors.Join(errs...))
	}
	return nil
}

// Log writes the log of an import.
func (m *Imports) Log(ctx context.Context, owner, id string, w io.Writer) error {
	if _, err := m.Own.Get(owner, id); err == nil {
		return m.Own.Log(owner, id, w)
	}

	var errs []error
	out := &countingWriter{w: w}
	for _, node := range m.liveNodes() {
		_, err := ask[struct{}](ctx, m.Caller, node, PathImports, importRequest{Method: "log", Owner: owner, ID: id}, out)
		if err == nil || out.n > 0 {
			return err
		}
		errs = append(errs, err)
	}
	return notFoundError(errs)
}

// ImportHandlers returns the handlers with which other nodes request this node's imports.
func ImportHandlers(own *imports.Manager) map[string]http.Handler {
	return map[string]http.Handler{
		PathImports: handle(func(_ context.Context, in importRequest, w io.Writer) (any, error) {
			switch in.Method {
			case "get":
				return own.Get(in.Owner, in.ID)
			case "list":
				return own.List(in.Owner, in.States, in.Limit), nil
			case "running":
				return own.Running(in.Before), nil
			case "matching":
				return own.Matching(in.Request, in.First), nil
			case "abort":
				return nil, own.Abort(in.Owner, in.ID)
			case "log":
				return nil, own.Log(in.Owner, in.ID, w)
			}
			return nil, unknownMethod(in.Method)
		}),
	}
}
