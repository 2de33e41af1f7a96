package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/catalog/manifest"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/table/publish"
	"github.com/tallygate/tallygate/routing/tools/serverconfig"
)

const (
	// maxMistakes is the number of errors of a file that are listed.
	maxMistakes = 20

	// maxEnded is how many addresses are listed that a change stops serving. The same limit applies to collisions.
	maxEnded = 100

	// uploadTime is the maximum duration of an upload.
	uploadTime = 10 * time.Minute

	// maxApplyOps is the maximum number of operations in one command, so that a large file doesn't become one
	// raft entry that blocks all others.
	maxApplyOps = 2000
)

// ApplyOptions describe the file to apply and who applies it.
type ApplyOptions struct {
	Catalog    access.Catalog
	BaseDomain string                                                 // names below it can't be claimed
	Check      func(*catalog.View, *catalog.Command) []*catalog.Error // as in [api.Options]. By default, a [publish.Checker] is used

	// Table returns the routing table, for [effects.Change]. It may be nil.
	Table func() *table.Table

	// Lookups are used to find out how the changes affect stored events. It may be nil.
	Lookups report.Lookups

	// Notifications are named if their user leaves. It may be nil.
	Notifications *notify.Service

	// Destinations tries new destinations. It may be nil.
	Destinations *effects.DestinationCheck

	Name     string // of the file, for messages
	Data     []byte
	Files    []document.File // of a catalog in several files, in place of Name and Data
	Manifest bool            // the file is a gateway manifest instead of a catalog file
	Owner    string          // default for entries
	Prune    bool
	DryRun   bool
	Consent  effects.Consent
	Actor    catalog.Actor
	Caller   access.Identity // warnings name only the packages and exclusions that this caller may see
	Now      time.Time       // zero: now

	// Progress, if not nil, is called after each change with the number done and the total.
	Progress func(done, total int)

	// Users allows the file to create and change users.
	Users bool

	// Owns and Administers are as in [document.PlanOptions].
	Owns        func(owner string) bool
	Administers func(*catalog.Package) bool
}

// Applied lists the changes that were applied or, in a dry run, would be.
type Applied struct {
	Plan    *document.Plan
	Version uint64 // of the catalog that contains the changes

	Effects    effects.List
	NeedsForce bool // only in a dry run: the file would be refused, because it breaks downloads
}

// warnings returns what the author of the file may not expect.
func (a *Applied) warnings() []string {
	warnings := slices.Concat(a.Plan.Warnings, a.Effects.Texts())
	if a.NeedsForce {
		warnings = append(warnings, "this change would break downloads, so it is refused without --force (in the API: force=true)")
	}
	return warnings
}

// Apply makes the catalog match a file. If the file has errors, nothing is applied, and the *api.Error lists the first ones. A
// large file is applied in several commands, each of them atomic. If a command is rejected because the catalog has changed, the
// error reports whether a part was applied, and applying the file again makes the remaining changes.
//
// It plans on this node's catalog, so the caller must have caught up with the leader.
func Apply(ctx context.Context, o ApplyOptions) (*Applied, error) {
	if o.Now.IsZero() {
		o.Now = time.Now()
	}

	// Parse errors are ignored here. The plan reports them together with the catalog's validation errors, in the
	// order of the file.
	var doc *document.Document
	switch {
	case o.Manifest:
		doc, _ = manifest.Parse(o.Name, o.Data, manifest.Options{Owner: o.Owner})
	case len(o.Files) > 0:
		doc = document.ParseFiles(o.Files...)
	default:
		doc, _ = document.Parse(o.Name, o.Data)
	}

	orphans := effects.NewOrphanSearch(ctx, o.Lookups, o.Actor)
	options := api.Planning{
		Owner: o.Owner, Prune: o.Prune, Actor: o.Actor, Now: o.Now, Owns: o.Owns, Administers: o.Administers, Orphans: orphans,
		BaseDomain: o.BaseDomain,
	}.Prepare(doc)

	for attempt := 0; ; attempt++ {
		applied, behind, err := o.apply(ctx, doc, options, orphans)
		if behind == 0 || attempt == maxReplans {
			return applied, err
		}
		// This node's catalog was behind, so plan again.
		if !o.awaitVersion(ctx, behind) {
			return nil, err
		}
	}
}

// replanWait is how long Apply waits for this node to receive the newer catalog that made the leader reject a file.
const replanWait = 2 * time.Second

// awaitVersion reports whether this node gets a version of the catalog in time.
func (o *ApplyOptions) awaitVersion(ctx context.Context, version uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, replanWait)
	defer cancel()
	return loop.Until(ctx, 5*time.Millisecond, func() bool { return o.Catalog.View().Version() >= version }) == nil
}

// refuse returns errors for changes that the catalog accepts, but that this operation doesn't allow.
func (o *ApplyOptions) refuse(view *catalog.View, cmd *catalog.Command) []*catalog.Error {
	errs := catalog.CheckReserved(view, cmd, o.BaseDomain)
	for i := range cmd.Ops {
		if u := cmd.Ops[i].User; u != nil && !o.Users {
			errs = append(errs, &catalog.Error{
				Code: catalog.CodeForbidden, Op: i, Kind: catalog.KindUser, Object: u.Name,
				Message: "differs from the file, but your session or token can't change users; remove users from the file, or use a token with the scope cluster",
			})
		}
	}
	if access.LocksOut(view, cmd.Actor, cmd.Ops...) {
		errs = append(errs, &catalog.Error{Code: catalog.CodeForbidden, Message: "no operator would be left who can sign in; first make a user with a password an operator"})
	}
	return errs
}

// maxReplans is how often a file is planned again because of concurrent changes.
const maxReplans = 5

// apply plans the document against the current catalog and applies it. If the result "behind" isn't zero, nothing was applied
// because this node's catalog was outdated, and "behind" is the version that the caller has to wait for.
func (o *ApplyOptions) apply(ctx context.Context, doc *document.Document, options document.PlanOptions, orphans *effects.OrphanSearch) (_ *Applied, behind uint64, _ error) {
	view, check := o.Catalog.View(), o.Check
	switch {
	case o.Manifest:
		check = publish.Unroutable // a manifest that another gateway serves is accepted as it is
	case check == nil:
		check = publish.Checker{}.Check
	}
	options.Check = func(cmd *catalog.Command) []*catalog.Error {
		unserved := check(view, cmd)
		if len(unserved) > 0 {
			unserved = api.WithoutRepeats(unserved, catalog.ValidateOps(view, cmd.Actor, cmd.Time, cmd.Ops))
		}
		return append(o.refuse(view, cmd), unserved...)
	}
	plan, problems := doc.Plan(view, options)
	if len(problems) > 0 {
		return nil, 0, mistakes(problems)
	}

	change := effects.Change{
		Command: &catalog.Command{Time: options.Now, Actor: o.Actor, Ops: plan.Completed()},
		Caller:  o.Caller, Before: view, Lookups: o.Lookups, Orphans: orphans, Destinations: o.Destinations, Notifications: o.Notifications, Consent: o.Consent,
	}
	if o.Table != nil {
		change.Table = o.Table()
	}
	found := effects.Of(ctx, change)
	breaking, needsForce := errors.AsType[*effects.BreakingChange](o.Consent.Check(found))
	applied := &Applied{Plan: plan, Version: view.Version(), Effects: shortened(found), NeedsForce: needsForce}
	switch {
	case o.DryRun:
		return applied, 0, nil
	case applied.NeedsForce:
		return nil, 0, withDeletions(api.BreakingChange(breaking), plan)
	}

	done := 0
	for i, cmd := range plan.Commands(maxApplyOps, catalog.NewID) {
		if o.Progress != nil {
			o.Progress(min(done, len(plan.Ops)), len(plan.Ops))
		}
		done += len(cmd.Ops)
		result, err := o.Catalog.Propose(ctx, cmd)
		if err != nil {
			return nil, 0, err
		}
		if len(result.Errors) > 0 {
			rejected := api.Rejected(result.Errors)
			if i > 0 {
				rejected.Title = wire.PartlyApplied
			} else if result.Version > view.Version() && onlyMismatches(result.Errors) {
				behind = result.Version
			}
			return nil, behind, rejected
		}
		applied.Version = result.Version
	}
	return applied, 0, nil
}

// withDeletions adds what a plan deletes to its refusal, because whoever insists agrees to that too.
func withDeletions(refusal *api.Error, plan *document.Plan) *api.Error {
	var names []string
	for _, c := range plan.Changes {
		if c.Action == document.Delete {
			names = append(names, string(c.Kind)+" "+c.Name)
		}
	}

	if len(names) > maxEnded {
		names = append(names[:maxEnded], fmt.Sprintf("and %d more", len(names)-maxEnded))
	}
	if len(names) > 0 {
		refusal.Errors = append(refusal.Errors, api.FieldError{Code: api.CodeBreakingChange, Message: "it deletes: " + strings.Join(names, ", ")})
	}
	return refusal
}

func onlyMismatches(errs []*catalog.Error) bool {
	return !slices.ContainsFunc(errs, func(e *catalog.Error) bool { return e.Code != catalog.CodeVersionMismatch })
}

func (a *API) apply(w http.ResponseWriter, c *api.Call) error {
	q := c.URL.Query()
	flags := map[string]bool{}
	for _, name := range []string{"prune", api.ForceParam, "progress"} {
		if value := q.Get(name); value != "" {
			on, err := strconv.ParseBool(value)
			if err != nil {
				return &api.Error{Status: http.StatusBadRequest, Title: "wrong " + name, Message: "use true or false"}
			}
			flags[name] = on
		}
	}
	format := q.Get("format")
	if !slices.Contains([]string{"", "catalog", wire.FilesFormat, "manifest"}, format) {
		return &api.Error{Status: http.StatusBadRequest, Title: "unknown format " + strconv.Quote(format), Message: "use catalog or manifest, or " + wire.FilesFormat + " for several files"}
	}
	output := cmp.Or(q.Get("output"), "text")
	if output != "text" && output != "json" {
		return &api.Error{Status: http.StatusBadRequest, Title: "unknown output " + strconv.Quote(output), Message: "use text or json"}
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(uploadTime)) // if it isn't supported, no deadline is needed
	limit := int64(wire.MaxApplyBytes)
	var owns func(owner string) bool // nil if the caller may change the whole catalog
	if !c.Caller.Operator() {
		limit = wire.MaxOwnersBytes
		owns = func(owner string) bool {
			return c.Caller.ManagesPackages(a.opts.Catalog.View(), owner)
		}
	}
	data, err := wire.ReadFile(c.Body, c.ContentLength, limit)
	if err != nil {
		return err
	}
	var files []document.File
	if format == wire.FilesFormat {
		if files, err = wire.DecodeFiles(data, c.Header.Get("Content-Type")); err != nil {
			return err
		}
		data = nil // the files are copies
	}
	select {
	case a.applying <- struct{}{}:
		defer func() { <-a.applying }()
	case <-c.Context().Done():
		return c.Context().Err()
	}

	var consent effects.Consent
	if flags[api.ForceParam] {
		consent = effects.ConsentToAll()
	}

	destinations := effects.NewDestinationCheck(a.opts.Tester)
	destinations.Unlock = func() func() {
		<-a.applying
		return func() { a.applying <- struct{}{} }
	}

	applied, err := Apply(c.Context(), ApplyOptions{
		Catalog: a.opts.Catalog, BaseDomain: a.opts.BaseDomain, Check: a.opts.Check, Lookups: a.opts.Lookups, Notifications: a.opts.Notifications,
		Table: a.opts.Routes.Table, Caller: c.Caller, Name: q.Get("name"), Data: data, Files: files, Manifest: format == "manifest", Owner: q.Get("owner"),
		Prune: flags["prune"], DryRun: c.DryRun, Users: c.DryRun || mayApplyUsers(c.Caller), Actor: c.Actor(), Now: a.opts.Now(), Owns: owns,
		Destinations: destinations, Consent: consent,
		Administers: func(p *catalog.Package) bool {
			return c.Caller.PackageRole(a.opts.Catalog.View(), p).Includes(catalog.RoleAdmin)
		},
		Progress: func(done, total int) {
			if flags["progress"] { // only on request, because some clients mistake a 102 for the final response
				w.Header().Set(wire.ProgressHeader, strconv.Itoa(done)+"/"+strconv.Itoa(total))
				w.WriteHeader(http.StatusProcessing)
			}
		},
	})
	w.Header().Del(wire.ProgressHeader)
	if err != nil {
		return err
	}

	warnings := applied.warnings()
	if !c.DryRun && a.opts.Routes.Table() != nil {
		warnings = append(warnings, a.opts.Routes.LoopWarnings(a.opts.Catalog.View(), owns, time.Now().Add(maxWarnTime))...)
	}
	plan := wire.NewPlan(applied.Plan, warnings)
	plan.DryRun, plan.Refused = c.DryRun, applied.NeedsForce

	// Clients can use this to check whether another node already has the change.
	w.Header().Set("X-Catalog-Version", strconv.FormatUint(applied.Version, 10))
	if output == "json" {
		return writeJSON(w, plan)
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, err = io.WriteString(w, plan.Text())
	return err
}

// maxWarnTime limits the search for redirect loops.
const maxWarnTime = time.Second

// shortened limits the ended addresses and the collisions in a list of effects, for the body of a response.
func shortened(list effects.List) effects.List {
	return list.Limit(maxEnded, effects.EndedAddress, effects.DeletedInUse, effects.Collision, effects.BrokenDownloads, effects.UntriedDestination)
}

// mistakes returns an error with the first errors of a file, and the number of the others.
func mistakes(problems []*document.Problem) error {
	total := len(problems) + problems[len(problems)-1].More
	p := &api.Error{Status: http.StatusUnprocessableEntity, Title: strconv.Itoa(total) + " errors in the file"}
	if total == 1 {
		p.Title = "an error in the file"
	}
	for _, m := range problems[:min(len(problems), maxMistakes)] {
		p.Errors = append(p.Errors, api.FieldError{
			File: m.File, Line: m.Line, Column: m.Column, Field: m.Path, Message: m.Message, Fix: m.Fix,
		})
	}
	if more := total - len(p.Errors); more > 0 {
		p.Errors = append(p.Errors, api.FieldError{
			Message: fmt.Sprintf("and %d more", more), Fix: fmt.Sprintf("fix these %d, then apply the file again to see the next", len(p.Errors)),
		})
	}
	return p
}

// export writes the catalog as a file for apply, or as the configuration of another web server. For
// users who aren't operators, it contains the owners that they administer.
func (a *API) export(w http.ResponseWriter, c *api.Call) error {
	view, format := a.opts.Catalog.View(), cmp.Or(c.URL.Query().Get("format"), "catalog")
	if c.Caller.Limited() {
		return exportOwnPackage(w, c, view, format)
	}

	var owners []string
	if !c.Caller.Operator() {
		owners = slices.DeleteFunc(c.Caller.OwnOwners(view), func(owner string) bool { return !c.Caller.ManagesPackages(view, owner) })
	}
	if format == "catalog" || format == wire.MembersFormat {
		w.Header().Set("Content-Type", "application/yaml")
		if t := a.opts.Routes.Table(); t != nil {
			c.Warn(t.ExportWarnings(owners)...)
		}
		c.Warn(document.ErasureWarnings(view, owners...)...)
		c.Warn(filter.ExportWarnings(view, owners...)...)
		return document.ExportWith(view, w, document.ExportOptions{Owners: owners, Members: format == wire.MembersFormat, RoutesOf: table.RoutesByPrecedence})
	}
	if !slices.Contains(serverconfig.Formats, format) {
		return &api.Error{Status: http.StatusBadRequest, Message: fmt.Sprintf("format: %q is not a format; use catalog, %s, %s", format, wire.MembersFormat, strings.Join(serverconfig.Formats, " or "))}
	}
	t := a.opts.Routes.Table()
	if t == nil {
		return &api.Error{Status: http.StatusServiceUnavailable, Message: "the node is still starting; try again in a moment"}
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	return serverconfig.Write(c.Context(), w, t, serverconfig.Options{Format: format, Owners: owners, TokenServer: container.TokenServers(a.opts.OriginTransport)})
}

// exportOwnPackage writes the package of a limited token, as a file that the token can apply.
func exportOwnPackage(w http.ResponseWriter, c *api.Call, view *catalog.View, format string) error {
	p := view.Package(c.Caller.Token.PackageID)
	if format != "catalog" || p == nil || !c.Caller.PackageRole(view, p).Includes(catalog.RoleAdmin) {
		return api.LimitedToken("can only export that package's catalog file, if its user is an admin")
	}

	w.Header().Set("Content-Type", "application/yaml")
	return document.ExportPackage(w, p, table.RoutesByPrecedence)
}

// commandResult is the response to a command.
type commandResult struct {
	ID      string `json:"id"`
	Version uint64 `json:"version"` // of the catalog that contains the changes

	Warnings   []string `json:"warnings,omitempty"`
	Exclusions []string `json:"exclusions,omitempty"` // IDs of the exclusions that the warnings name
}

// command applies operations on catalog objects, either all or none. It is for programs that
// manage many objects and must be able to retry. A caller that sends an ID may repeat the
// request until it gets a response; the command takes effect once (among the latest
// [catalog.RememberedCommands]).
func (a *API) command(c *api.Call, cmd *catalog.Command) (out commandResult, err error) {
	if cmd.ID == "" {
		cmd.ID = catalog.NewID()
	}
	cmd.Time, cmd.Actor = time.Now().UTC(), c.Actor()
	var refused []*catalog.Error
	for i := range cmd.Ops {
		if cmd.Ops[i].Approve != nil && cmd.Actor.Kind != access.Local.Actor("").Kind {
			return out, &api.Error{
				Status: http.StatusForbidden, Title: "a person must do this",
				Message: "use the package's page, which asks for your password, or the command line on a node",
			}
		}
		if ref, _ := cmd.Ops[i].Target(); !slices.Contains(configurable, ref.Kind) {
			refused = append(refused, &catalog.Error{
				Code: catalog.CodeOperationInvalid, Op: i, Field: fmt.Sprintf("ops[%d]", i),
				Message: fmt.Sprintf("must create, update or delete one of %v; other kinds have their own API operations", configurable),
			})
		}
	}
	view := a.opts.Catalog.View()
	ops, _, errs := catalog.Transfers(view, cmd.Ops)
	cmd.Ops, cmd.Format = ops, catalog.FormatOf(ops)
	refused = append(refused, errs...)
	refused = append(refused, a.public.CheckServable(view, cmd)...)
	if len(refused) > 0 {
		return out, api.Rejected(refused)
	}

	found, err := c.Effects(view, cmd)
	if err != nil {
		return out, err
	}

	result, err := a.opts.Catalog.Propose(c.Context(), cmd)
	if err != nil {
		return out, err
	}
	if len(result.Errors) > 0 {
		e := api.Rejected(result.Errors)
		if slices.ContainsFunc(result.Errors, func(e *catalog.Error) bool { return e.Code == catalog.CodeVersionMismatch }) {
			e.Status = http.StatusConflict // a concurrent change was applied first
		}
		return out, e
	}

	return commandResult{cmd.ID, result.Version, shortened(found).Texts(), found.Exclusions()}, nil
}

// configurable lists the kinds of objects that commands may create, update and delete.
var configurable = []catalog.Kind{
	catalog.KindOrganization, catalog.KindPackage, catalog.KindDomain, catalog.KindPixel, catalog.KindCollection,
	catalog.KindNetwork,
}
