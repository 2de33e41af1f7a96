package importexport

import (
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

const (
	importsTag = "Imports"
	exportsTag = "Exports"
	jsonMedia  = "application/json"
)

// Document adds imports and exports to the API's OpenAPI document, with the schemas of their responses.
func Document(doc *huma.OpenAPI) {
	d := document{api: doc}
	for _, into := range []struct{ path, id, of string }{
		{"/v2/packages/{owner}/{id}/import", "importPackageEvents", "of one package"},
		{"/v2/tracking-pixels/{owner}/{id}/import", "importTrackingPixelEvents", "of one tracking pixel"},
		{"/v2/{owner}/import", "importEvents", "of several packages and tracking pixels, which each line specifies"},
	} {
		op := d.add(http.MethodPost, into.path, into.id, importsTag, "Import events "+into.of, http.StatusOK, reflect.TypeFor[wire.Import](),
			headerParam(wire.KeyHeader, "Idempotency key. Sending the body again with the same key resumes an interrupted import and never counts events twice"),
			headerParam(wire.ContinuesHeader, "Keys of earlier bodies that this one begins with, separated by commas: their lines are passed over. A key of a body that ended within a line is followed by "+imports.CutLine),
			queryParam(progressParam, "true: respond when reports include the events. Until then, responses with status 102 show the progress", []string{"true", "false"}),
			queryParam(wire.DryRunParam, "true: store nothing, and only return the summary", []string{"true", "false"}),
			queryParam(wire.LogFormatParam, "nginx's log_format of an access log that isn't recognized", nil),
			queryParam(wire.FieldsParam, "Fields of an access log in JSON that aren't recognized, such as time=started,path=request.url", nil),
			queryParam(wire.DomainParam, "Domain whose routes apply to all lines of an access log", nil),
			queryParam(wire.ServerParam, "Name of the server that wrote an access log, so that equal lines of several servers all count", nil),
			queryParam(wire.RedirectsParam, "Which redirects in an access log are downloads. Default: temporary ones that don't lead to the same host", []string{"all", "none"}),
			queryParam(wire.AppendParam, "ID of the import of an access log that the lines are added to. If that was undone, a new one begins", nil),
			queryParam(wire.ContextParam, "Number of lines at the beginning of an access log that were imported before, and only show what the next ones belong to", nil))
		op.RequestBody = &huma.RequestBody{
			Required: true,
			Description: "One JSON event per line, a CSV export of events, or an access log. Can be compressed with gzip or zstd. " +
				"Several access logs are the parts of a form, oldest first",
			Content: map[string]*huma.MediaType{"application/x-ndjson": textBody(), "text/csv": textBody(), "text/plain": textBody(), "multipart/form-data": textBody()},
		}

		refusalOrState := &huma.Schema{AnyOf: []*huma.Schema{op.Responses["default"].Content[jsonMedia].Schema, op.Responses["200"].Content[jsonMedia].Schema}}
		interrupted := &huma.Response{Description: "An error, or the state of an import that had begun", Content: map[string]*huma.MediaType{jsonMedia: {Schema: refusalOrState}}}
		op.Responses["400"], op.Responses["503"] = interrupted, interrupted
	}
	d.add(http.MethodGet, "/v2/imports/{owner}", "getImports", importsTag, "List imports, newest first", http.StatusOK, reflect.TypeFor[importPage](),
		queryParam("status", "Return only imports in this state. Can be repeated", nil), queryParam("after", "Return only imports after this one, to get the next page", nil), queryParam("per_page", "Imports per page", nil),
		queryParam(wire.AllParam, "true: return all imports as one page", []string{"true", "false"}))
	d.add(http.MethodGet, "/v2/imports/{owner}/{id}", "getImport", importsTag, "Get an import", http.StatusOK, reflect.TypeFor[wire.Import]())
	log := d.add(http.MethodGet, "/v2/imports/{owner}/{id}/log", "getImportLog", importsTag, "Get all errors and warnings of an import", http.StatusOK, nil)
	log.Responses["200"].Content = api.DescribeFiles(exports.NDJSON.ContentType())
	d.add(http.MethodPost, "/v2/imports/{owner}/{id}/abort", "abortImport", importsTag, "Stop an import. Events already imported are kept", http.StatusNoContent, nil)

	period := []*huma.Param{
		queryParam("start_date", "First day, such as 2026-11-24 (UTC)", nil), queryParam("end_date", "Last day (inclusive)", nil),
	}
	counting := []*huma.Param{
		queryParam("counted", "true: only events that reports count; false: all requests. Default: true for CSV, otherwise false", nil),
		queryParam("bots", "Whether to include bots. Default: false for CSV without counted=false, otherwise true", nil),
	}
	packages := queryParam("query", "Return only packages that match one of these: an ID, a name with * as a wildcard, or type:TYPE", nil)
	releases := queryParam("resolved_version", "Return only events of one or more versions. For images, that includes the pulls by a moving tag or a digest that delivered them", nil)
	for _, e := range []struct {
		path, id, summary string
		kind              exports.Kind
		more              []*huma.Param
	}{
		{"/v2/packages/{owner}/events", "exportPackagesEvents", "Export the events of an owner's packages", exports.Events, []*huma.Param{packages, releases}},
		{"/v2/packages/{owner}/{id}/events", "exportEvents", "Export the events of one package or tracking pixel", exports.Events, []*huma.Param{releases}},
		{"/v2/tracking-pixels/{owner}/events", "exportTrackingPixelsEvents", "Export the events of an owner's tracking pixels", exports.Events, []*huma.Param{releases}},
		{"/v2/companies/{owner}/{domain}/events", "exportCompanyEvents", "Export the events of one company", exports.Events, []*huma.Param{releases}},
		{"/v2/packages/{owner}/company-rollup", "exportCompanyRollup", "Export companies with their counts", exports.Companies, []*huma.Param{packages}},
		{"/v2/packages/{owner}/aggregates", "exportAggregates", "Export counts by period and breakdown", exports.Aggregates, []*huma.Param{
			packages, queryParam("rollup", "One or more periods", slicesx.Strings(exports.Rollups())), queryParam("breakdown", "One or more breakdowns. Default: all", slicesx.Strings(exports.Breakdowns())),
		}},
	} {
		formats := formatsOf[e.kind]
		format := queryParam("format", "Format of the export, instead of the Accept header", slicesx.Strings(formats))

		op := d.add(http.MethodGet, e.path, e.id, exportsTag, e.summary, http.StatusOK, nil, slices.Concat(e.more, period, []*huma.Param{format}, counting)...)
		op.Responses["200"].Content = api.DescribeFiles(slicesx.Map(formats, exports.Format.ContentType)...)
	}
	d.addInsights()
}

func (d document) addInsights() {
	const selector = ", all or none. Can be repeated. Default: all, or none if only %s are named"

	op := d.add(http.MethodGet, insightsPath, "exportInsights", exportsTag, "Export counts of packages and tracking pixels", http.StatusOK, reflect.TypeFor[insightList](),
		queryParam("start_date", "First day, such as 2026-11-24 (UTC). Default: 30 days before end_date", nil),
		queryParam("end_date", "Day after the last one. Default: tomorrow", nil),
		queryParam("rollup", "One or more periods. Default: daily", slicesx.Strings(exports.InsightRollups())),
		queryParam("breakdown", "One or more breakdowns. Default without breakdown_set: all but by-origin and by-total-do-not-track", slicesx.Strings(exports.InsightBreakdowns())),
		queryParam(setParam, "One breakdown, or two that are crossed, such as by-referer,by-company. Can be repeated", nil),
		queryParam(packageParam, "ID of a package"+fmt.Sprintf(selector, "tracking pixels"), nil),
		queryParam(pixelParam, "ID of a tracking pixel"+fmt.Sprintf(selector, "packages"), nil),
		queryParam(attachedParam, "Return only the tracking pixels of this package", nil),
		queryParam("query", "Instead of IDs: return the packages and tracking pixels that match one of these: an ID, a name with * as a wildcard, or type:TYPE", nil),
		queryParam(companyParam, "Count only the events of the company with this domain or name", nil),
		queryParam(groupParam, "false: merge all packages, and separately all tracking pixels", nil),
		queryParam("format", "Format of the export. Default: ndjson", slicesx.Strings(formatsOf[exports.Insights])),
		queryParam(lowConfidenceParam, "Only true is supported", nil),
		queryParam(filterParam, "Not supported. A request with a filter is refused", nil))
	maps.Copy(op.Responses["200"].Content, api.DescribeFiles(exports.NDJSON.ContentType()))
}

// insightList is the response with format=json.
type insightList struct {
	Data []exports.Insight `json:"data"`
}

// refusal has the fields of an [api.Error] that these operations set.
type refusal struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

type document struct{ api *huma.OpenAPI }

func (d document) add(method, path, id, tag, summary string, status int, answer reflect.Type, params ...*huma.Param) *huma.Operation {
	op := &huma.Operation{Method: method, Path: path, OperationID: id, Tags: []string{tag}, Summary: summary, Responses: map[string]*huma.Response{}}
	for scheme := range d.api.Components.SecuritySchemes {
		op.Security = append(op.Security, map[string][]string{scheme: {}})
	}
	for segment := range strings.SplitSeq(path, "/") {
		if name := strings.Trim(segment, "{}"); name != segment {
			op.Parameters = append(op.Parameters, &huma.Param{Name: name, In: "path", Required: true, Schema: &huma.Schema{Type: huma.TypeString}})
		}
	}
	op.Parameters = append(op.Parameters, params...)
	done := &huma.Response{Description: http.StatusText(status)}
	if answer != nil {
		done.Content = map[string]*huma.MediaType{jsonMedia: {Schema: d.api.Components.Schemas.Schema(answer, true, id)}}
	}
	op.Responses[strconv.Itoa(status)] = done
	op.Responses["default"] = &huma.Response{Description: "Error", Content: map[string]*huma.MediaType{
		jsonMedia: {Schema: d.api.Components.Schemas.Schema(reflect.TypeFor[refusal](), true, "Refusal")},
	}}
	d.api.AddOperation(op)
	return op
}

func textBody() *huma.MediaType { return &huma.MediaType{Schema: &huma.Schema{Type: huma.TypeString}} }

func headerParam(name, doc string) *huma.Param {
	return &huma.Param{Name: name, In: "header", Description: doc, Schema: &huma.Schema{Type: huma.TypeString}}
}

func queryParam(name, doc string, values []string) *huma.Param {
	s := &huma.Schema{Type: huma.TypeString}
	for _, v := range values {
		s.Enum = append(s.Enum, v)
	}
	return &huma.Param{Name: name, In: "query", Description: doc, Schema: s}
}
