package importexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
)

// Exports runs exports, here or on another node.
type Exports interface {
	Write(ctx context.Context, w io.Writer, q exports.Query) (exports.Result, error)
}

// maxDays is the maximum period of an export of events. Longer periods can be exported in parts.
const maxDays = 10 * 366

// formatsOf lists the formats of each kind of export.
var formatsOf = map[exports.Kind][]exports.Format{
	exports.Events:     {exports.CSV, exports.NDJSON, exports.Parquet},
	exports.Companies:  {exports.CSV, exports.NDJSON},
	exports.Aggregates: {exports.NDJSON},
}

func (h *Handler) exportRoutes() {
	h.handle("GET /v2/packages/{owner}/events", h.export("events", func(view *catalog.View, r *http.Request, q *exports.Query) error {
		q.Kind, q.Scope = exports.Events, exports.Packages
		return onlyPackages(view, r, q)
	}))
	h.handle("GET /v2/packages/{owner}/{id}/events", h.export("events", func(view *catalog.View, r *http.Request, q *exports.Query) error {
		q.Kind = exports.Events
		if p := packageOf(view, q.Owner, r.PathValue("id")); p != nil {
			q.PackageIDs = []string{p.ID}
			return nil
		}
		if p := pixelOf(view, q.Owner, r.PathValue("id")); p != nil { // as documented: "package or tracking pixel id"
			q.PixelID = p.ID
			return nil
		}
		return notFound("the owner has no package or tracking pixel with this ID")
	}))
	h.handle("GET /v2/tracking-pixels/{owner}/events", h.export("pixel-events", func(_ *catalog.View, _ *http.Request, q *exports.Query) error {
		q.Kind, q.Scope = exports.Events, exports.Pixels
		return nil
	}))
	h.handle("GET /v2/companies/{owner}/{domain}/events", h.export("company-events", func(_ *catalog.View, r *http.Request, q *exports.Query) error {
		q.Kind, q.Company = exports.Events, r.PathValue("domain")
		return nil
	}))
	h.handle("GET /v2/packages/{owner}/aggregates", h.export("aggregates", func(view *catalog.View, r *http.Request, q *exports.Query) error {
		q.Kind, q.Scope, q.Format = exports.Aggregates, exports.Packages, exports.NDJSON
		if err := divisions(r, q); err != nil {
			return err
		}
		return onlyPackages(view, r, q)
	}))
	h.handle("GET /v2/packages/{owner}/company-rollup", h.export("company-rollup", func(view *catalog.View, r *http.Request, q *exports.Query) error {
		q.Kind = exports.Companies
		return onlyPackages(view, r, q)
	}))
}

// export returns the handler for one kind of export. The function selection fills in the parts of the query that depend on the kind.
func (h *Handler) export(name string, selection func(view *catalog.View, r *http.Request, q *exports.Query) error) operation {
	return func(w http.ResponseWriter, r *http.Request) error {
		view, owner := h.opts.View(), r.PathValue("owner")
		id, p := identityOf(r.Context()), packageOf(view, owner, r.PathValue("id"))
		if strings.HasPrefix(r.Pattern, "GET /v2/packages/{owner}/") && r.PathValue("id") == "" {
			if shared := id.SharedPackages(view, owner); len(shared) > 0 {
				p = view.Package(shared[0]) // any shared package passes the permission check; onlyPackages then omits unshared packages
			}
		}
		if err := permit(view, id, owner, p, catalog.ScopeExport, catalog.RoleMember); err != nil {
			if e, ok := errors.AsType[*api.Error](err); ok && e.Status == http.StatusForbidden {
				e.Code = "not-a-pro-member" // the only error code that exports use for status 403
			}
			return err
		}
		query := r.URL.Query()
		q := exports.Query{Owner: owner, CountedOnly: query.Get("counted") == "true", NoBots: query.Get("bots") == "false"}
		q.SeesOwner = id.Role(view, owner) != ""
		if err := cmp.Or(format(r, &q), selection(view, r, &q), period(r, &q), onlyReleases(r, &q)); err != nil {
			return err
		}

		if asked := query.Get("format"); asked != "" && asked != string(q.Format) {
			api.AddWarning(w.Header(), "ignored format, because this export is always "+string(q.Format))
		}
		h.warnOfExpiredDays(r.Context(), w.Header(), q)
		err := exports.Respond(w, r, h.opts.Logger, func() {
			w.Header().Set("Content-Type", q.Format.ContentType())
			w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s-%s%s.%s"`, q.Owner, name, suffix(&q), q.Format))
		}, func(out io.Writer) error {
			_, err := h.opts.Exports.Write(r.Context(), out, q)
			return err
		})
		switch {
		case errors.Is(err, exports.ErrBusy):
			return tryLater(30, "busy", exports.ErrBusy.Error())
		case errors.Is(err, exports.ErrDisabled), errors.Is(err, store.ErrUnavailable):
			return tryLater(30, "unavailable", "events are unavailable; try again later")
		case errors.Is(err, report.ErrMemory):
			return refuse(http.StatusServiceUnavailable, "unavailable", report.ErrMemory.Error())
		case errors.Is(err, exports.ErrQuery):
			return invalidQuery(err.Error())
		}
		return err
	}
}

// warnOfExpiredDays adds a warning to an export of events if some days of its period have expired. Other exports need no warning,
// because totals outlive the events. If the store doesn't answer, the export continues without the warning.
func (h *Handler) warnOfExpiredDays(ctx context.Context, response http.Header, q exports.Query) {
	if q.Kind != exports.Events || h.opts.Backlog == nil {
		return
	}

	backlog, err := h.opts.Backlog(ctx, report.Query{Owner: q.Owner, From: q.From, To: q.To})
	if err == nil && !backlog.KeptFrom.IsZero() {
		api.AddWarning(response, "events before "+backlog.KeptFrom.Format(time.DateOnly)+" have expired, and are missing from this export; aggregates keep their totals")
	}
}

func invalidQuery(message string) error {
	return refuse(http.StatusBadRequest, "invalid-package-query", message)
}

// format sets the format from the parameter format, or else from the Accept header.
func format(r *http.Request, q *exports.Query) error {
	switch f := exports.Format(r.URL.Query().Get("format")); f {
	case exports.CSV, exports.NDJSON, exports.Parquet:
		q.Format = f
		return nil
	case "":
	default:
		return refuse(http.StatusBadRequest, "invalid-format", "format must be csv, ndjson or parquet")
	}
	q.Format = exports.CSV
	accept := strings.Join(r.Header.Values("Accept"), ",")
	switch {
	case strings.Contains(accept, "text/csv"):
	case strings.Contains(accept, "application/x-ndjson"):
		q.Format = exports.NDJSON
	case strings.Contains(accept, "application/vnd.apache.parquet"):
		q.Format = exports.Parquet
	}
	return nil
}

// period sets the period from start_date and end_date, which are days in UTC and both included. They are
// optional for the roll-up of companies.
func period(r *http.Request, q *exports.Query) error {
	day := func(name string, t *time.Time) (err error) {
		text := r.URL.Query().Get(name)
		if *t, err = time.Parse(time.DateOnly, text); err != nil && (text != "" || q.Kind != exports.Companies) {
			return invalidQuery(name + " is not a date such as 2026-11-24")
		}
		return nil
	}
	if err := cmp.Or(day("start_date", &q.From), day("end_date", &q.To)); err != nil {
		return err
	}
	if !q.To.IsZero() {
		q.To = q.To.AddDate(0, 0, 1)
	}
	switch {
	case q.From.IsZero() || q.To.IsZero():
	case !q.From.Before(q.To):
		return invalidQuery("start_date must not be after end_date")
	case q.To.Sub(q.From) > maxDays*24*time.Hour:
		return refuse(http.StatusBadRequest, "range-too-long", fmt.Sprintf("an export can cover at most %d days", maxDays))
	}
	return nil
}

// onlyReleases filters an export of events by the parameter resolved_version, which may be repeated or be a list.
func onlyReleases(r *http.Request, q *exports.Query) error {
	versions := words(r, string(report.ByResolvedVersion))
	if len(versions) == 0 {
		return nil
	}

	q.Filters = []report.Filter{{Dimension: report.ByResolvedVersion, Values: versions}}
	if filter.RefuseRanges(q.Filters) != nil {
		return invalidQuery("resolved_version can't be a range here; list the versions, such as 1.4.1,1.4.2")
	}
	return nil
}

// divisions sets the roll-ups and breakdowns from the parameters rollup and breakdown, which may be repeated or
// be lists. The default is all breakdowns by day.
func divisions(r *http.Request, q *exports.Query) error {
	for _, text := range words(r, "rollup") {
		rollup := exports.Rollup(text)
		if !slices.Contains(exports.Rollups(), rollup) {
			return invalidQuery("rollup must be daily, weekly, monthly or yearly")
		}
		q.Rollups = append(q.Rollups, rollup)
	}
	for _, text := range words(r, "breakdown") {
		b := exports.Breakdown(text)
		if !slices.Contains(exports.Breakdowns(), b) {
			return invalidQuery("unknown breakdown; use one such as by-total")
		}
		q.Breakdowns = append(q.Breakdowns, b)
	}
	if q.Rollups == nil {
		q.Rollups = []exports.Rollup{exports.Daily}
	}
	if q.Breakdowns == nil {
		q.Kept = true
		// ByDoNotTrack is always zero, so it is only exported on request.
		q.Breakdowns = slices.DeleteFunc(slices.Clone(exports.Breakdowns()), func(b exports.Breakdown) bool { return b == exports.ByDoNotTrack })
	}
	return nil
}

func words(r *http.Request, name string) (list []string) {
	for _, v := range r.URL.Query()[name] {
		for _, word := range strings.Split(v, ",") {
			if word = strings.TrimSpace(word); word != "" {
				list = append(list, word)
			}
		}
	}
	return list
}

// suffix returns the period for a file's name.
func suffix(q *exports.Query) string {
	if q.From.IsZero() || q.To.IsZero() {
		return ""
	}
	return "-" + q.From.Format(time.DateOnly) + "-" + q.To.AddDate(0, 0, -1).Format(time.DateOnly)
}

// onlyPackages filters an owner's packages by the parameter query: a list of words, of which a
// package must match at least one. A word is an ID, a name with * as a wildcard, or type:TYPE.
// Callers who don't belong to the owner get the packages that are shared with them.
func onlyPackages(view *catalog.View, r *http.Request, q *exports.Query) error {
	id, text := identityOf(r.Context()), strings.TrimSpace(r.URL.Query().Get("query"))
	if text == "" && id.Role(view, q.Owner) != "" {
		return nil
	}
	var tests []func(*catalog.Package) bool
	for _, word := range strings.FieldsFunc(text, func(c rune) bool { return c == ' ' || c == ',' }) {
		if kind, ok := strings.CutPrefix(word, "type:"); ok {
			if !slices.Contains(catalog.PackageTypes(), catalog.PackageType(kind)) {
				return invalidQuery("query: type: must be followed by docker, file, python, npm, hackage or event")
			}
			tests = append(tests, func(p *catalog.Package) bool { return string(p.Type) == kind })
			continue
		}
		// Image names contain slashes, so a * must match slashes too.
		pattern := strings.ReplaceAll(strings.ToLower(word), "/", "\x00")
		if _, err := path.Match(pattern, ""); err != nil {
			return invalidQuery("query: each word must be an ID, a name with * as a wildcard, or type:TYPE")
		}
		tests = append(tests, func(p *catalog.Package) bool {
			if p.ID == word {
				return true
			}
			ok, _ := path.Match(pattern, strings.ReplaceAll(strings.ToLower(p.Name), "/", "\x00")) // the pattern was validated above
			return ok
		})
	}
	q.Packages, q.PackageIDs = true, []string{}
	for p := range view.PackagesOf(q.Owner) {
		if id.PackageRole(view, p) != "" && (text == "" || slices.ContainsFunc(tests, func(test func(*catalog.Package) bool) bool { return test(p) })) {
			q.PackageIDs = append(q.PackageIDs, p.ID)
		}
	}
	return nil
}
