package exports

import (
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// eventColumns are the columns of the hosted service's export, by [event.Column.ExportName]. The list never changes,
// because consumers load them by position.
var eventColumns = slicesx.Map([]string{
	"id", "type", "package", "pixel", "version", "time", "referer", "user_agent", "platform", "variables",
	"origin_id", "origin_latitude", "origin_longitude", "origin_country", "origin_city", "origin_postal", "origin_connection_type",
	"origin_company", "origin_domain", "dnt", "confidence", "endpoint_id", "origin_state", "mtc_quota_exceeded",
}, exportColumn)

// ownColumns follow eventColumns in Parquet and NDJSON. They let an import restore the rows unchanged, even in another cluster,
// where packages and pixels have different IDs. Add new columns only at the end.
var ownColumns = slicesx.Map([]string{
	"package_name", "pixel_name", "counted", "uncounted", "bot", "sender", "arch", "domain", "path", "reference", "digest",
	"client", "client_version", "client_class", "page", "asn", "network_owner", "status", "origin_host", "node", "region",
	"unique_id", "import_id", "exclusion", "uncounted_if_included",
}, exportColumn)

// column is a column of an events export. The expression returns text, or NULL if unknown.
type column struct {
	name, expression string
	raw              string // for Parquet; default: the expression
	json             bool   // the text is JSON
}

// computedColumns are those that aren't a plain copy of a stored column.
var computedColumns = map[string]column{
	"variables":             {expression: "CASE WHEN variables IS NULL THEN '{}' ELSE to_json(variables)::VARCHAR END", json: true},
	"confidence":            {expression: confidence + "::VARCHAR", raw: confidence, json: true},
	"origin_postal":         {expression: "NULL::VARCHAR"},
	"dnt":                   {expression: "'false'", raw: "false", json: true}, // requests with Do Not Track are not recorded
	"mtc_quota_exceeded":    {expression: "'false'", raw: "false", json: true},
	"uncounted_if_included": {expression: "uncounted_if_included"}, // computed by the view events_exported
}

// confidence converts "high", "medium" and "low" to a number from 0 to 1, as in the hosted service's exports. Imported events may
// already have a number.
const confidence = "CASE confidence WHEN 'high' THEN 0.9 WHEN 'medium' THEN 0.6 WHEN 'low' THEN 0.3 ELSE try_cast(confidence AS DOUBLE) END"

// exportColumn returns the column with the given export name. It panics if the name is unknown.
func exportColumn(name string) column {
	if computed, ok := computedColumns[name]; ok {
		computed.name = name
		return computed
	}

	stored := slicesx.Find(event.Columns, func(c *event.Column) bool { return c.ExportName() == name })
	if stored == nil {
		panic("exports: column " + name + " is neither in event.Columns nor in computedColumns")
	}

	asText := stored.Name + "::VARCHAR"
	switch stored.Type {
	case "VARCHAR", "UUID":
		return column{name: name, expression: asText}
	case "TIMESTAMP":
		return column{name: name, expression: "strftime(" + stored.Name + ", '%Y-%m-%d %H:%M:%S.%f')", raw: stored.Name}
	case "UINTEGER", "UBIGINT": // Spark has no unsigned numbers
		return column{name: name, expression: asText, raw: stored.Name + "::BIGINT", json: true}
	default: // other numbers, and booleans
		return column{name: name, expression: asText, raw: stored.Name, json: true}
	}
}
