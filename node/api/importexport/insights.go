package importexport

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// insightsPath is the path of Scarf's newer export of aggregates.
const insightsPath = "/v3/insights/{owner}/aggregations/export"

// Parameters that only the export of insights has.
const (
	setParam           = "breakdown_set"
	packageParam       = "package_id"
	pixelParam         = "tracking_pixel_id"
	attachedParam      = "tracking_pixels_for_package_id"
	companyParam       = "company_reference"
	groupParam         = "group_by_artifact"
	filterParam        = "filter"
	lowConfidenceParam = "include_low_confidence"
)

// defaultDays is the length of the period of insights without start_date.
const defaultDays = 30

// insights exports the counts of an owner's packages and pixels.
func (h *Handler) insights(w http.ResponseWriter, r *http.Request) error {
	// Scarf's names of owners can have capital letters, and scripts must spell them so. Ours have none.
	view, id, owner := h.opts.View(), identityOf(r.Context()), strings.ToLower(r.PathValue("owner"))
	if err := permitExport(view, id, owner, anySharedPackage(view, id, owner)); err != nil {
		return err
	}

	query := r.URL.Query()
	q := exports.Query{
		Kind:      exports.Insights,
		Format:    cmp.Or(exports.Format(query.Get("format")), exports.NDJSON),
		Owner:     owner,
		Company:   query.Get(companyParam),
		Merged:    query.Get(groupParam) == "false",
		SeesOwner: id.Role(view, owner) != "",
	}
	if !slices.Contains(formatsOf[q.Kind], q.Format) {
		return refuse(http.StatusBadRequest, "invalid-format", "format must be ndjson or json")
	}

	err := cmp.Or(
		refuseFilters(r),
		insightsPeriod(r, &q, h.opts.Now()),
		crossedBreakdowns(r, &q),
		divisions(r, &q, exports.InsightRollups(), exports.InsightBreakdowns()),
		selectArtifacts(view, r, &q),
	)
	if err != nil {
		return err
	}

	w.Header().Set("X-Scarf-Effective-Start-Date", q.From.Format(time.DateOnly))
	w.Header().Set("X-Scarf-Effective-End-Date", q.To.Format(time.DateOnly))
	return h.sendExport(w, r, "aggregations", q)
}

// refuseFilters returns an error for filters that only Scarf has. If they were ignored, scripts would get wrong counts.
func refuseFilters(r *http.Request) error {
	switch query := r.URL.Query(); {
	case len(words(r, filterParam)) > 0:
		return invalidQuery("filter is not supported; select with package_id, tracking_pixel_id or query, or use /v1/sql")
	case query.Get(lowConfidenceParam) == "false":
		return invalidQuery("include_low_confidence=false is not supported; leave it out to count all matches of companies")
	}
	return nil
}

// insightsPeriod sets the period from start_date and end_date, which is excluded. By default, today is the last day.
func insightsPeriod(r *http.Request, q *exports.Query, now time.Time) error {
	q.To = now.UTC().Truncate(24*time.Hour).AddDate(0, 0, 1)
	if err := readDay(r, "end_date", &q.To, true); err != nil {
		return err
	}

	q.From = q.To.AddDate(0, 0, -defaultDays)
	if err := readDay(r, "start_date", &q.From, true); err != nil {
		return err
	}

	if !q.From.Before(q.To) {
		return invalidQuery("start_date must be before end_date, which is excluded")
	}
	return checkLength(q)
}

// crossedBreakdowns sets the sets of breakdowns from the parameter breakdown_set, which may be repeated.
func crossedBreakdowns(r *http.Request, q *exports.Query) error {
	for _, text := range r.URL.Query()[setParam] {
		set, err := oneOf("breakdown", splitList(text), exports.InsightBreakdowns())
		if err != nil {
			return err
		}
		if len(set) == 0 || len(set) > 2 {
			return invalidQuery("breakdown_set must have one or two breakdowns, such as by-referer,by-company")
		}
		q.Crossed = append(q.Crossed, slices.Compact(set))
	}
	return nil
}

// selectArtifacts sets the packages and pixels of a query. As in other exports, callers who don't belong to the owner get the
// packages that are shared with them, and no pixels.
func selectArtifacts(view *catalog.View, r *http.Request, q *exports.Query) error {
	packages, pixels := words(r, packageParam), words(r, pixelParam)
	search, attachedTo := strings.TrimSpace(r.URL.Query().Get("query")), r.URL.Query().Get(attachedParam)

	hasIDs := packages != nil || pixels != nil || attachedTo != ""
	isEmpty := func(parameter string) bool { return r.URL.Query().Has(parameter) && words(r, parameter) == nil }
	switch {
	case !hasIDs && search == "" && (isEmpty(packageParam) || isEmpty(pixelParam)): // a script's variable may be unset
		return invalidQuery("package_id or tracking_pixel_id is empty; give an ID, all or none, or leave it out")
	case hasIDs && search != "":
		return invalidQuery("query can't be combined with package_id, tracking_pixel_id or tracking_pixels_for_package_id")
	case attachedTo != "" && packages != nil:
		return invalidQuery("tracking_pixels_for_package_id can't be combined with package_id")
	}

	// This applies the caller's rights and the parameter query. IDs can only narrow the result.
	if err := cmp.Or(onlyPackages(view, r, q), onlyPixels(view, search, q)); err != nil || !hasIDs {
		return err
	}

	visiblePackage := func(parameter, text string) (string, error) {
		p, err := callersPackage(view, r, q.Owner, text)
		switch {
		case err != nil:
			return "", ambiguous(parameter + "=" + text + ": " + err.Error())
		case p == nil:
			return "", unknownArtifact(parameter, text)
		}
		return p.ID, nil
	}
	visiblePixel := func(parameter, text string) (string, error) {
		if p := pixelOf(view, q.Owner, text); p != nil && q.SeesOwner {
			return p.ID, nil
		}
		return "", unknownArtifact(parameter, text)
	}

	if attachedTo != "" && pixels == nil {
		pixels = []string{"all"}
	}
	err := cmp.Or(
		narrow(&q.Packages, &q.PackageIDs, packageParam, packages, visiblePackage),
		narrow(&q.Pixels, &q.PixelIDs, pixelParam, pixels, visiblePixel),
	)
	if err != nil || attachedTo == "" {
		return err
	}

	packageID, err := visiblePackage(attachedParam, attachedTo)
	if err != nil {
		return err
	}
	onlyPixelsOf(view, packageID, q)
	return nil
}

// onlyPixels filters an owner's pixels by the parameter query. Callers who don't belong to the owner get none.
func onlyPixels(view *catalog.View, text string, q *exports.Query) error {
	q.Pixels = text != "" || !q.SeesOwner
	if text == "" || !q.SeesOwner {
		return nil
	}

	search, err := parseNameQuery(text)
	if err != nil {
		return err
	}
	for p := range view.PixelsOf(q.Owner) {
		if search.matches(p.ID, p.Name, "") {
			q.PixelIDs = append(q.PixelIDs, p.ID)
		}
	}
	return nil
}

// onlyPixelsOf keeps those of a query's pixels that belong to a package.
func onlyPixelsOf(view *catalog.View, packageID string, q *exports.Query) {
	var ids []string
	for p := range view.PixelsOfPackage(packageID) {
		if !q.Pixels || slices.Contains(q.PixelIDs, p.ID) {
			ids = append(ids, p.ID)
		}
	}
	q.Pixels, q.PixelIDs = true, ids
}

// narrow applies the values of a parameter to a query's filter of packages or pixels. They are IDs, or all or none, and no value
// means none. The function find returns the ID for a value, or an error if the caller may see no such artifact.
func narrow(isFiltered *bool, ids *[]string, parameter string, values []string, find func(parameter, value string) (string, error)) error {
	switch strings.Join(values, ",") {
	case "all":
		return nil
	case "none":
		values = nil
	}

	*isFiltered, *ids = true, nil
	for _, v := range values {
		if v == "all" || v == "none" {
			return invalidQuery(parameter + "=" + v + " can't be combined with other values")
		}

		id, err := find(parameter, v)
		if err != nil {
			return err
		}
		*ids = append(*ids, id)
	}
	return nil
}

func unknownArtifact(parameter, value string) error {
	return notFound(fmt.Sprintf("%s: the owner has nothing with the ID %q, or you don't have access to it", parameter, value))
}
