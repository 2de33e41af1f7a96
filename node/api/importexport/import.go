package importexport

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/event"
)

const maxKey = 255 // maximum length of the value of wire.KeyHeader, in bytes

func (h *Handler) importRoutes() {
	h.handle("POST /v2/packages/{owner}/{id}/import", func(w http.ResponseWriter, r *http.Request) error {
		return h.importInto(w, r, h.callersTargets(r).findPackage(r.PathValue("id")))
	})
	h.handle("POST /v2/tracking-pixels/{owner}/{id}/import", func(w http.ResponseWriter, r *http.Request) error {
		return h.importInto(w, r, h.callersTargets(r).findPixel(r.PathValue("id")))
	})
	h.handle("POST /v2/{owner}/import", func(w http.ResponseWriter, r *http.Request) error { return h.importInto(w, r, artifact{}) })
	h.handle("GET /v2/imports/{owner}", h.listImports)
	h.handle("GET /v2/imports/{owner}/{id}", h.getImport)
	h.handle("GET /v2/imports/{owner}/{id}/log", h.importLog)
	h.handle("POST /v2/imports/{owner}/{id}/abort", h.abortImport)
}

// callersTargets returns the targets that the caller may name for the owner in the request's path.
func (h *Handler) callersTargets(r *http.Request) *targets {
	view := h.opts.View()
	return newTargets(view, r.PathValue("owner"), visibleTo(view, r))
}

type importPage struct {
	Imports []wire.Import `json:"event_imports"`
}

func importOf(i imports.Import) wire.Import {
	return wire.Import{
		ID: i.ID, RecordedAs: i.RecordedAs, Owner: i.Owner, Target: i.Target, Status: i.Status, Total: i.Total, Imported: i.Imported, Failed: i.Failed, Size: i.Size,
		Errors: append([]imports.Log{}, i.Errors...), Warnings: append([]imports.Log{}, i.Warnings...), Created: i.CreatedAt, Updated: i.UpdatedAt,
		AccessLog: i.AccessLog, Summary: i.Summary,
	}
}

// importInto imports a body for one artifact, or for several of an owner.
func (h *Handler) importInto(w http.ResponseWriter, r *http.Request, to artifact) error {
	if err := h.admit(r, to.pkg, catalog.ScopeWrite, catalog.RoleAdmin); err != nil {
		return err
	}
	if r.PathValue("id") != "" && !to.known() {
		return unknownInPath(to.ambiguity)
	}

	h.catchUp(r.Context())
	view, query := h.opts.View(), r.URL.Query()
	q, err := h.requestOf(r, view, to)
	if err != nil {
		return err
	}

	body := &deadlineReader{r: r.Body, control: http.NewResponseController(w), timeout: h.opts.IdleTimeout}
	in, err := h.newUpload(r.Context(), r.Header, body, q.Owner, to)
	if err != nil {
		return err
	}
	if in.logOptions, err = parseLogOptions(query); err != nil {
		return err
	}

	q.IsPipe = q.Key == "" && r.Header.Get("Content-Type") == wire.ImportMedia
	q.Interrupt, q.Size = body.interrupt, func() int64 { return in.size }
	showsProgress := query.Get(progressParam) == "true"
	if showsProgress && !q.DryRun {
		q.Warn = func(message string) { sendWarning(w, message) }
	}

	state, err := h.run(r.Context(), q, in, view, to)
	if need, needsKey := errors.AsType[*imports.NeedsKeyError](err); needsKey && !in.keyless.tooLong {
		state, err = h.runAsFile(r.Context(), q, in, need, view, to)
	}
	answer := importOf(state)
	answer.Missing = in.lines.missing
	answer.Reported = err == nil && showsProgress && !q.DryRun && h.awaitReports(w, r)
	return respondToImport(w, answer, err)
}

// requestOf returns the import that a request asks for, without the fields that depend on the request's body.
func (h *Handler) requestOf(r *http.Request, view *catalog.View, to artifact) (imports.Request, error) {
	owner, query := r.PathValue("owner"), r.URL.Query()
	q := imports.Request{
		Owner:   owner,
		Former:  view.NamesOf(owner)[1:],
		Target:  to.name(),
		Key:     strings.TrimSpace(r.Header.Get(wire.KeyHeader)),
		Since:   map[string]time.Time{},
		Appends: query.Get(wire.AppendParam),
	}
	if len(q.Key) > maxKey {
		return q, refuse(http.StatusUnprocessableEntity, "invalid-key", wire.KeyHeader+" is longer than 255 bytes")
	}

	if id, err := uuid.Parse(q.Appends); q.Appends != "" && (err != nil || id.Version() != 7 || id.String() != q.Appends) {
		return q, invalidParameter(wire.AppendParam + " must be the ID of the import of an access log")
	}

	var err error
	if q.DryRun, err = api.IsDryRun(r.URL.RawQuery); err != nil {
		return q, invalidParameter(err.Error())
	}

	for _, name := range view.NamesOf(owner) {
		if since := view.IDs().Since(name); !since.IsZero() {
			q.Since[name] = since
		}
	}
	if !to.known() {
		q.Artifacts = artifactsOf(view, owner)
	}
	if text := r.Header.Get(wire.ContinuesHeader); text != "" {
		q.Continues = strings.Split(text, ",")
	}
	if h.opts.Retention != nil && h.opts.Retention() > 0 {
		q.RetainsFrom = h.opts.Now().Add(-h.opts.Retention()).UTC().Truncate(24 * time.Hour)
	}
	return q, nil
}

// run imports an upload in the way that fits its format.
func (h *Handler) run(ctx context.Context, q imports.Request, in *upload, view *catalog.View, to artifact) (imports.Import, error) {
	if q.Key == "" {
		in.keyless = &keyless{hash: imports.NewContentHash()}
		q.ContentKey = in.keyless.hash.Key
	}
	if err := in.open(); err != nil {
		return imports.Import{}, err
	}

	q.AccessLog = in.hasLogs()
	if err := h.addHistory(ctx, &q, view); err != nil {
		return imports.Import{}, err
	}

	switch {
	case q.AccessLog:
		logs, err := h.openLogs(in, view, &q, to)
		if err != nil {
			return imports.Import{}, err
		}
		return h.opts.Imports.RunStream(ctx, q, logs)
	case q.DryRun:
		return h.opts.Imports.RunStream(ctx, q, imports.Decoded(in, in))
	}
	return h.opts.Imports.Run(ctx, q, in, in)
}

// sendWarning sends a warning while the body is still being read.
func sendWarning(w http.ResponseWriter, message string) {
	w.Header().Set(wire.WarningHeader, message)
	w.WriteHeader(http.StatusProcessing)
	w.Header().Del(wire.WarningHeader)
}

// respondToImport sends the state of an import that has ended, or returns the error to send.
func respondToImport(w http.ResponseWriter, state wire.Import, err error) error {
	missing, isMissing := errors.AsType[*imports.MissingMonthError](err)
	repeats, isRepeating := errors.AsType[*imports.RepeatsError](err)
	quote, hasBrokenQuote := errors.AsType[*imports.QuoteError](err)

	switch {
	case hasBrokenQuote && state.ID == "": // it had not started
		return refuse(http.StatusBadRequest, "broken-quote", quote.Error())
	case isMissing && state.ID == "": // it had not started
		return tryLater(60, "unavailable", missing.Error())
	case errors.Is(err, imports.ErrNoStore) && state.ID == "":
		return noStore()
	case err == nil, errors.Is(err, imports.ErrAborted):
		writeJSON(w, http.StatusOK, state)
	case errors.Is(err, imports.ErrTooMany):
		return refuse(http.StatusUnprocessableEntity, "too-many-active-imports", imports.ErrTooMany.Error())
	case errors.Is(err, imports.ErrRunning):
		return refuse(http.StatusConflict, "already-running", imports.ErrRunning.Error()+", or one of the same log: "+state.ID+"; try again when it has finished")
	case errors.Is(err, imports.ErrOtherBody):
		return refuse(http.StatusUnprocessableEntity, "invalid-key", imports.ErrOtherBody.Error()+"; use a new key for each file, or tallygate import without --key")
	case errors.Is(err, imports.ErrDiverged):
		return refuse(http.StatusUnprocessableEntity, "different-file", imports.ErrDiverged.Error()+": "+state.ID+"; if that import was interrupted, "+
			"finish it first; to import all lines of this file, including those in common, send it with a new "+wire.KeyHeader+" or --key")
	case isRepeating:
		return refuse(http.StatusUnprocessableEntity, "repeated-lines", repeats.Error()+", so nothing was stored; import only the later lines, "+
			"and name new files instead of joining them; if the lines are new and only look the same, use a new --key")
	case errors.Is(err, imports.ErrAway):
		return nodeAway()
	case errors.Is(err, event.ErrUnavailable):
		w.Header().Set("Retry-After", "10")
		if state.ID == "" { // it had not started
			return refuse(http.StatusServiceUnavailable, "unavailable", "the node is stopping or can't store events; send the same request again, to any node")
		}
		writeJSON(w, http.StatusServiceUnavailable, state)
	case errors.Is(err, imports.ErrBody), errors.Is(err, context.Canceled): // the idle timeout cancels the request
		if state.ID == "" { // it had not started
			return refuse(http.StatusBadRequest, "incomplete-body", imports.ErrBody.Error()+", or shorter than what was already imported with its key; send all of it again")
		}
		writeJSON(w, http.StatusBadRequest, state)
	default:
		return err
	}
	return nil
}

// nodeAway returns the response for [imports.ErrAway].
func nodeAway() error {
	return tryLater(10, "unavailable", "a node that may know an earlier import is not responding, so events might count twice; "+
		"try again when it runs, or ten minutes after it stopped")
}

// progressParam is a query parameter of imports. If it is true, the final response is delayed until reports include
// the imported events, and interim responses with status 102 show the progress. Clients must opt in, because some
// mistake a 102 for the final response.
const progressParam = "progress"

// awaitReports waits until reports include what was imported, and returns whether they do.
func (h *Handler) awaitReports(w http.ResponseWriter, r *http.Request) bool {
	if h.opts.Reported == nil {
		return false
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{}) // the body's deadline would end the request
	defer w.Header().Del(wire.ProgressHeader)
	return h.opts.Reported(r.Context(), func(done, total uint64) {
		w.Header().Set(wire.ProgressHeader, fmt.Sprintf("%d/%d", done, total))
		w.WriteHeader(http.StatusProcessing)
	})
}

// artifactsOf returns [imports.Request.Artifacts]: a hash of all artifacts that lines can refer to.
func artifactsOf(view *catalog.View, owner string) string {
	h := sha256.New()
	for p := range view.PackagesOf(owner) {
		fmt.Fprintf(h, "package %q %q\n", p.ID, p.Name)
	}
	for p := range view.PixelsOf(owner) {
		fmt.Fprintf(h, "pixel %q %q\n", p.ID, p.Name)
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// deadlineReader sets a new deadline for each read of a body, because the whole body may take hours.
type deadlineReader struct {
	r       io.Reader
	control *http.ResponseController
	timeout time.Duration
	stopped atomic.Bool
	err     error // returned by all later reads, because a request's body returns io.EOF after it has broken off
}

func (p *deadlineReader) Read(b []byte) (n int, err error) {
	if p.err != nil {
		return 0, p.err
	}
	if p.stopped.Load() {
		return 0, context.Canceled
	}
	// Without support for deadlines, reads still end when the client disconnects.
	_ = p.control.SetReadDeadline(time.Now().Add(p.timeout))
	if p.stopped.Load() {
		return 0, context.Canceled // the deadline that was just set would undo the interruption
	}
	n, p.err = p.r.Read(b)
	return n, p.err
}

// interrupt ends the current read and all later ones.
func (p *deadlineReader) interrupt() {
	p.stopped.Store(true)
	_ = p.control.SetReadDeadline(time.Unix(1, 0)) // otherwise, the read ends by its own deadline
}

// admit returns an error unless the caller has the scope and the role for the owner in the request's path or, if p isn't nil, for
// that package. It also fails if this node can't record events.
func (h *Handler) admit(r *http.Request, p *catalog.Package, scope catalog.Scope, role catalog.Role) error {
	err := permit(h.opts.View(), identityOf(r.Context()), r.PathValue("owner"), p, scope, role)
	if err == nil && h.opts.Imports == nil {
		return refuse(http.StatusServiceUnavailable, "unavailable", "this node can't record events right now")
	}
	return err
}
