package importexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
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
	exports.Insights:   {exports.NDJSON, exports.JSON},
}

func (h *Handler) exportRoutes() {
	h.handle("GET /v2/packages/{owner}/events", h.export("events", func(view *catalog.View, r *http.Request, q *exports.Query) error {
		q.Kind, q.Scope = exports.Events, exports.Packages
		return onlyPackages(view, r, q)
	}))
	h.handle("GET /v2/packages/{owner}/{id}/events", h.export("events", func(view *catalog.View, r *http.Request, q *exports.Query) error {
		q.Kind = exports.Events
		p, ambiguity := callersPackage(view, r, q.Owner, r.PathValue("id"))
		if p != nil {
			q.PackageIDs = []string{p.ID}
			return nil
		}
		if p := pixelOf(view, q.Owner, r.PathValue("id")); p != nil && ambiguity == nil { // as documented: "package or tracking pixel id"
			q.PixelID = p.ID
			return nil
		}
		return unknownInPath(ambiguity)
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
		if err := divisions(r, q, exports.Rollups(), exports.Breakdowns()); err != nil {
			return err
		}
		return onlyPackages(view, r, q)
	}))
	h.handle("GET /v2/packages/{owner}/company-rollup", h.export("company-rollup", func(view *catalog.View, r *http.Request, q *exports.Query) error {
		q.Kind = exports.Companies
		return onlyPackages(view, r, q)
	}))
	h.handle("GET "+insightsPath, h.insights)
}

// export returns the handler for one kind of export. The function selection fills in the parts of the query that depend on the kind.
func (h *Handler) export(name string, selection func(view *catalog.View, r *http.Request, q *exports.Query) error) operation {
	return func(w http.ResponseWriter, r *http.Request) error {
		view, owner, id := h.opts.View(), r.PathValue("owner"), identityOf(r.Context())
		p, _ := callersPackage(view, r, owner, r.PathValue("id"))
		if strings.HasPrefix(r.Pattern, "GET /v2/packages/{owner}/") && r.PathValue("id") == "" {
			p = anySharedPackage(view, id, owner)
		}
		if err := permitExport(view, id, owner, p); err != nil {
			return err
		}

		query := r.URL.Query()
		q := exports.Query{Owner: owner, SeesOwner: id.Role(view, owner) != ""}
		if err := cmp.Or(format(r, &q), selection(view, r, &q), period(r, &q), onlyReleases(r, &q)); err != nil {
			return err
		}
		selectCounted(query, &q)

		if asked := query.Get("format"); asked != "" && asked != string(q.Format) {
			api.AddWarning(w.Header(), "ignored format, because this export is always "+string(q.Format))
		}
		h.warnOfExpiredDays(r.Context(), w.Header(), q)
		return h.sendExport(w, r, name, q)
	}
}

// selectCounted reads the parameters counted and bots. A CSV file of events has no column that marks what counts, so by default it
// has only the rows that reports count. With counted=false, it has all rows.
func selectCounted(query url.Values, q *exports.Query) {
	q.CountedOnly, q.NoBots = query.Get("counted") == "true", query.Get("bots") == "false"
	if q.Kind == exports.Events && q.Format == exports.CSV && query.Get("counted") != "false" {
		q.CountedOnly, q.NoBots = true, query.Get("bots") != "true"
	}
}

// anySharedPackage returns one of the owner's packages that are shared with the caller, or nil. Any of them passes the permission
// check for an export of several packages, which must then omit those that aren't shared.
func anySharedPackage(view *catalog.View, id access.Identity, owner string) *catalog.Package {
	if shared := id.SharedPackages(view, owner); len(shared) > 0 {
		return view.Package(shared[0])
	}
	return nil
}

// permitExport returns an error unless the caller may export package p or, if p is nil, everything of the owner.
func permitExport(view *catalog.View, id access.Identity, owner string, p *catalog.Package) error {
	err := permit(view, id, owner, p, catalog.ScopeExport, catalog.RoleMember)
	if e, ok := errors.AsType[*api.Error](err); ok && e.Status == http.StatusForbidden {
		e.Code = "not-a-pro-member" // the only error code that exports use for status 403
	}
	return err
}

// sendExport responds with an export. The parameter "name" becomes part of the file's name.
func (h *Handler) sendExport(w http.ResponseWriter, r *http.Request, name string, q exports.Query) error {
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
	isOptional := q.Kind == exports.Companies
	if err := cmp.Or(readDay(r, "start_date", &q.From, isOptional), readDay(r, "end_date", &q.To, isOptional)); err != nil {
		return err
	}
	if !q.To.IsZero() {
		q.To = q.To.AddDate(0, 0, 1)
	}

	switch {
	case q.From.IsZero() || q.To.IsZero():
		return nil
	case !q.From.Before(q.To):
		return invalidQuery("start_date must not be after end_date")
	}
	return checkLength(q)
}

// readDay sets t to the day in a parameter. If an optional parameter is missing, t is unchanged.
func readDay(r *http.Request, name string, t *time.Time, isOptional bool) (err error) {
	text := r.URL.Query().Get(name)
	if text == "" && isOptional {
		return nil
	}

	if *t, err = time.Parse(time.DateOnly, text); err != nil {
		return invalidQuery(name + " is not a date such as 2026-11-24")
	}
	return nil
}

// checkLength returns an error if the period of a query is too long.
func checkLength(q *exports.Query) error {
	if q.To.Sub(q.From) > maxDays*24*time.Hour {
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

// divisions sets the roll-ups and breakdowns from the parameters rollup and breakdown, which may be repeated or be lists. It accepts
// only the given values. The default is all breakdowns of aggregates by day.
func divisions(r *http.Request, q *exports.Query, rollups []exports.Rollup, breakdowns []exports.Breakdown) (err error) {
	if q.Rollups, err = oneOf("rollup", words(r, "rollup"), rollups); err != nil {
		return err
	}
	if q.Breakdowns, err = oneOf("breakdown", words(r, "breakdown"), breakdowns); err != nil {
		return err
	}

	if q.Rollups == nil {
		q.Rollups = []exports.Rollup{exports.Daily}
	}
	if q.Breakdowns == nil && q.Crossed == nil {
		q.Kept = true
		// ByDoNotTrack is always zero, so it is only exported on request.
		q.Breakdowns = slices.DeleteFunc(slices.Clone(exports.Breakdowns()), func(b exports.Breakdown) bool { return b == exports.ByDoNotTrack })
	}
	return nil
}

// oneOf converts the values of a parameter. Its error names the first value that isn't supported.
func oneOf[T ~string](parameter string, values []string, supported []T) (list []T, err error) {
	for _, v := range values {
		if !slices.Contains(supported, T(v)) {
			return nil, invalidQuery(fmt.Sprintf("%s %q is not supported; use one of %s", parameter, v, strings.Join(slicesx.Strings(supported), ", ")))
		}
		list = append(list, T(v))
	}
	return list, nil
}

// words returns the values of a parameter that may be repeated or be a list.
func words(r *http.Request, name string) []string {
	return splitList(strings.Join(r.URL.Query()[name], ","))
}

func splitList(text string) (list []string) {
	for word := range strings.SplitSeq(text, ",") {
		if word = strings.TrimSpace(word); word != "" {
			list = append(list, word)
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

// onlyPackages filters an owner's packages by the parameter query. Callers who don't belong to the owner get the packages that are
// shared with them.
func onlyPackages(view *catalog.View, r *http.Request, q *exports.Query) error {
	id, text := identityOf(r.Context()), strings.TrimSpace(r.URL.Query().Get("query"))
	if text == "" && id.Role(view, q.Owner) != "" {
		return nil
	}

	search, err := parseNameQuery(text)
	if err != nil {
		return err
	}

	q.Packages, q.PackageIDs = true, []string{}
	for p := range view.PackagesOf(q.Owner) {
		if id.PackageRole(view, p) != "" && (text == "" || search.matches(p.ID, p.Name, p.Type)) {
			q.PackageIDs = append(q.PackageIDs, p.ID)
		}
	}
	return nil
}

// nameQuery has the words of the parameter query. A word is an ID, a name with * as a wildcard, or type:TYPE.
type nameQuery []string

func parseNameQuery(text string) (nameQuery, error) {
	list := strings.FieldsFunc(text, func(c rune) bool { return c == ' ' || c == ',' })
	for _, word := range list {
		kind, isType := strings.CutPrefix(word, "type:")
		if isType && !slices.Contains(catalog.PackageTypes(), catalog.PackageType(kind)) {
			return nil, invalidQuery("query: type: must be followed by docker, file, python, npm, hackage or event")
		}
		if _, err := path.Match(foldName(word), ""); err != nil {
			return nil, invalidQuery("query: each word must be an ID, a name with * as a wildcard, or type:TYPE")
		}
	}
	return list, nil
}

// matches reports whether at least one word matches a package, or a pixel, whose type is empty.
func (list nameQuery) matches(id, name string, t catalog.PackageType) bool {
	return slices.ContainsFunc(list, func(word string) bool {
		if kind, ok := strings.CutPrefix(word, "type:"); ok {
			return kind == string(t)
		}
		hasName, _ := path.Match(foldName(word), foldName(name)) // parseNameQuery has validated the pattern
		return hasName || id == word
	})
}

// foldName prepares a name or a pattern for [path.Match]. Image names contain slashes, so a * must match slashes too.
func foldName(name string) string { return strings.ReplaceAll(strings.ToLower(name), "/", "\x00") }
