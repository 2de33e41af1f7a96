package api

import (
	"context"
	"iter"
	"net/http"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Exclusion takes events out of all statistics of an owner.
type Exclusion struct {
	ID        string `json:"id"`
	Query     string `json:"query,omitempty" doc:"Filters as in the URL of the overview page, with the IDs of packages"`
	Import    string `json:"import,omitempty" doc:"The recorded_as of the import that is undone"`
	CIDR      string `json:"cidr,omitempty"`
	PackageID string `json:"package_id,omitempty"`
	Package   string `json:"package,omitempty" doc:"Name of the package, or its ID if the owner no longer has it"`
	From      string `json:"from,omitempty"`
	To        string `json:"to,omitempty"`
	Reason    string `json:"reason,omitempty"`
	CreatedAt Time   `json:"created_at"`
	UpdatedAt Time   `json:"updated_at"`
}

// ExclusionBody is the request body to create or preview an exclusion. An event must match all fields that are set.
type ExclusionBody struct {
	Query   string `json:"query,omitempty" doc:"Filters as in the URL of the overview page, such as version=0.0.1&client!=pip. Set at most one of query, import and cidr"`
	Import  string `json:"import,omitempty" doc:"ID of an import to undo"`
	CIDR    string `json:"cidr,omitempty" doc:"IP address range, such as 192.0.2.0/24. It applies only to new events, which stay excluded permanently"`
	Package string `json:"package,omitempty" doc:"Exclude only events of this package: its ID, or its name if it is unique"`
	From    string `json:"from,omitempty" doc:"First day in UTC (2026-11-01) or start time (RFC 3339)"`
	To      string `json:"to,omitempty" doc:"Last day in UTC (inclusive) or end time (exclusive)"`
	Reason  string `json:"reason,omitempty" doc:"Why the events are excluded. Members see it"`
}

// ExclusionPreview is what an exclusion would take out of the statistics.
type ExclusionPreview struct {
	Days     []ExcludedDay  `json:"days" nullable:"false" doc:"Days (UTC) with matching requests that no exclusion covers yet, the oldest first"`
	Total    ExcludedCounts `json:"total"`
	KeptFrom string         `json:"kept_from,omitempty" format:"date" doc:"First day that can be corrected, if earlier days of the period have only totals"`
	Notes    []string       `json:"notes" nullable:"false" doc:"Sentences about what the exclusion can't do"`
}

// ExcludedDay is what an exclusion would take away on one day.
type ExcludedDay struct {
	Day string `json:"day" format:"date"`
	ExcludedCounts
}

// ExcludedCounts are figures as in reports, without bots, and the number of requests behind them.
type ExcludedCounts struct {
	Downloads    int64 `json:"downloads"`
	Views        int64 `json:"views"`
	Events       int64 `json:"events"`
	UpdateChecks int64 `json:"update_checks"`
	Requests     int64 `json:"requests" doc:"All matching requests, also those of bots and others that don't count"`
}

var exclusions = resource[catalog.Exclusion, Exclusion]{
	find: findExclusion,
	show: showExclusion,
	put:  func(x *catalog.Exclusion) catalog.Op { return catalog.Op{Exclusion: x} },
}

func (a *API) exclusions() {
	op := func(id, path, summary string) operation {
		return operation{subject: ofOwner, path: "/v1/owners/{owner}/exclusions" + path, id: id, summary: summary, tag: "Corrections", ours: true, packageAdmins: true}
	}
	const one = "/{exclusion_id}"

	list(a, exclusions, op("getExclusions", "", "List the exclusions of an owner"),
		func(c *Call) iter.Seq[*catalog.Exclusion] { return slices.Values(visibleExclusions(c)) })
	get(a, exclusions, op("getExclusion", one, "Get an exclusion"))

	deleted := op("deleteExclusion", one, "Delete an exclusion. Its events count again, unless it excluded a cidr")
	deleted.method = http.MethodDelete
	register(a, deleted, deleteExclusion)

	added := op("createExclusion", "", "Take stored and new events out of all statistics. Admins of a package can undo imports into it")
	added.method, added.status = http.MethodPost, http.StatusCreated
	register(a, added, createExclusion)

	preview := op("previewExclusion", "/preview", "Count what an exclusion would take away, without creating it")
	preview.method, preview.scope, preview.statuses = http.MethodPost, catalog.ScopeRead, []int{http.StatusServiceUnavailable}
	register(a, preview, previewExclusion)
}

// visibleExclusions returns the exclusions that the caller may see. The owner's members see all exclusions. Admins of single
// packages see only the exclusions that they may delete.
func visibleExclusions(c *Call) []*catalog.Exclusion {
	return slices.DeleteFunc(c.view.ExclusionsInForce(c.owner), func(x *catalog.Exclusion) bool { return c.role == "" && !c.mayChangeExclusion(x) })
}

func findExclusion(c *Call) *catalog.Exclusion {
	for _, x := range visibleExclusions(c) {
		if x.ID == c.PathValue("exclusion_id") {
			return x
		}
	}
	return nil
}

func showExclusion(c *Call, x *catalog.Exclusion) Exclusion {
	shown := Exclusion{
		ID: x.ID, Query: x.CurrentQuery(), Import: x.Import, CIDR: x.CIDR, PackageID: x.PackageID, Package: x.PackageID,
		From: x.From, To: x.To, Reason: x.Reason, CreatedAt: Time(x.CreatedAt), UpdatedAt: Time(x.UpdatedAt),
	}
	if p := c.view.Package(x.PackageID); p != nil && p.Owner == x.Owner {
		shown.Package = p.Name
	}
	if c.role == "" {
		shown.Reason = "" // only the owner's members may see the reason
	}
	return shown
}

func createExclusion(c *Call, in *struct{ Body ExclusionBody }) (*output[Exclusion], error) {
	x, err := exclusions.create(c, func(id string) (*catalog.Exclusion, []catalog.Op, error) {
		x, err := in.Body.exclusion(c, id)
		if err != nil {
			return nil, nil, err
		}
		parts, err := c.permittedExclusions(x)
		if err != nil {
			return nil, nil, err
		}
		return parts[0], slicesx.Map(parts[1:], exclusions.put), nil
	})
	if err != nil {
		return nil, err
	}
	return exclusions.respond(c, x)
}

func deleteExclusion(c *Call, _ *none) (*none, error) {
	x := findExclusion(c)
	if x == nil {
		return nil, notFound()
	}
	if !c.mayChangeExclusion(x) {
		return nil, c.onlyUndoing()
	}

	// An exclusion inherited from a deleted owner is stored first and then deleted. Storing it removes it from the
	// deleted owner's record.
	steps := []catalog.Op{{Delete: &catalog.Ref{Kind: catalog.KindExclusion, ID: x.ID}}}
	if c.view.Exclusion(x.ID) == nil {
		steps = slices.Insert(steps, 0, exclusions.put(x))
	}

	for _, op := range steps {
		err := c.change(exclusions.current(c), func() ([]catalog.Op, error) {
			if findExclusion(c) == nil {
				return nil, notFound()
			}
			return []catalog.Op{op}, nil
		})
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func previewExclusion(c *Call, in *struct{ Body ExclusionBody }) (*output[ExclusionPreview], error) {
	x, err := in.Body.exclusion(c, catalog.NewID())
	if err != nil {
		return nil, err
	}
	parts, err := c.permittedExclusions(x)
	if err != nil {
		return nil, err
	}
	if errs := catalog.ValidateOps(c.view, c.Actor(), c.api.opts.Now(), slicesx.Map(parts, exclusions.put)); len(errs) > 0 {
		return nil, refused(c.op, errs)
	}

	found, err := storedEvents(c, x)
	if err != nil {
		return nil, err
	}

	out := ExclusionPreview{Days: []ExcludedDay{}, Total: excludedCounts(found.Total()), Notes: display.ExclusionNotes(x, found)}
	if x.CIDR == "" {
		selected := corrections.Selection(x)
		out.Notes = append(out.Notes, display.SealedNotes(c.sealedMonths(), selected.From, selected.To)...)
	}
	for _, d := range found.Days {
		out.Days = append(out.Days, ExcludedDay{d.Day.Format(time.DateOnly), excludedCounts(d)})
	}
	if !found.KeptFrom.IsZero() {
		out.KeptFrom = found.KeptFrom.Format(time.DateOnly)
	}
	return &output[ExclusionPreview]{Body: out}, nil
}

// storedEvents counts the stored events that a valid exclusion would cover.
func storedEvents(c *Call, x *catalog.Exclusion) (report.Preview, error) {
	if x.CIDR != "" { // stored events contain no IP addresses
		return report.Preview{}, nil
	}
	if c.api.opts.Reports == nil {
		return report.Preview{}, noFigures()
	}

	ctx, cancel := context.WithTimeout(c.Context(), reportTimeout)
	defer cancel()
	found, err := c.api.opts.Reports.Preview(ctx, corrections.Selection(x))
	return found, c.reportError(err)
}

func excludedCounts(d report.PreviewDay) ExcludedCounts {
	return ExcludedCounts{Downloads: d.Downloads, Views: d.Views, Events: d.Events, UpdateChecks: d.UpdateChecks, Requests: d.Requests}
}

// exclusion returns the body as the catalog stores it. The catalog checks the rest.
func (b *ExclusionBody) exclusion(c *Call, id string) (_ *catalog.Exclusion, err error) {
	x := &catalog.Exclusion{ID: id, Owner: c.owner, Import: b.Import, CIDR: b.CIDR, From: b.From, To: b.To, Reason: b.Reason}
	x.Query, err = c.filterReader().Exclusion(b.Query)
	if err != nil {
		return nil, invalidParameter("query", err.Error())
	}
	x.QueryFormat = catalog.QueryFormat(x.Query)

	if b.Package != "" {
		if x.PackageID, err = packageID(c, "package", b.Package); err != nil {
			return nil, err
		}
	}

	if b.Import != "" && c.api.opts.RecordedAs != nil {
		if x.Import, err = c.api.opts.RecordedAs(c.Context(), c.owner, b.Import); err != nil {
			return nil, err
		}
	}
	return x, nil
}

// sealedMonths returns the months that the cluster's archives have sealed.
func (c *Call) sealedMonths() []string {
	if c.api.opts.SealedMonths == nil {
		return nil
	}
	return c.api.opts.SealedMonths(c.Context())
}
