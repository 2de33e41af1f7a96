package event

import "cmp"

// Column describes one column of stored events.
type Column struct {
	Name       string
	Type       string // in DuckDB
	NotNull    bool
	Since      int64 // version of the store's schema that added it; zero: the first release had it
	Visibility Visibility
	Doc        string // the description in the SQL help

	// Text returns the event's field for a text column. It is nil for columns of other types, and for columns that the store
	// fills in itself.
	Text func(*Event) *string

	exportedAs string // default: Name
}

// Visibility says where users see a column.
type Visibility int

// The values of [Column.Visibility].
const (
	Everywhere Visibility = iota // in SQL, in exports and on the Events page
	NotOnPages                   // in SQL and in exports; not needed to understand a single event
	Internal                     // not in SQL or on pages; exported only if importing the export needs the column
)

// Public reports whether the SQL view "events" includes the column.
func (c *Column) Public() bool { return c.Visibility != Internal }

// ExportName returns the column's name in exports, which use the names of the hosted service.
func (c *Column) ExportName() string { return cmp.Or(c.exportedAs, c.Name) }

// ColumnNamed returns one of [Columns], or nil.
func ColumnNamed(name string) *Column { return columnsByName[name] }

var columnsByName = func() map[string]*Column {
	byName := make(map[string]*Column, len(Columns))
	for _, c := range Columns {
		byName[c.Name] = c
	}
	return byName
}()

// Columns are the columns of stored events, in the order of the store's table. That table, its views and files, the SQL help, the
// Events page, and the export and import formats are all derived from this list. Callers must not change it.
//
// Add a new column at the end, because that is where a migration adds it in existing databases. docs/maintaining.md lists the steps.
var Columns = []*Column{
	{Name: "id", Type: "UUID", Doc: "unique ID, created when the event was received (UUID version 7)"},
	{
		Name: "time", Type: "TIMESTAMP", NotNull: true,
		Doc: "when it happened, UTC. Local time: time AT TIME ZONE 'UTC' AT TIME ZONE 'Europe/Berlin'",
	},
	{
		Name: "type", Type: "VARCHAR",
		Doc:  "manifest-fetch, blob-fetch, binary-download, index-fetch, package-install, pixel-fetch, event, update-check, file-check, or the $type of a sent or imported event",
		Text: func(e *Event) *string { return &e.Type },
	},
	{
		Name: "owner", Type: "VARCHAR", Doc: "organization or user that owns the package or pixel now",
		Text: func(e *Event) *string { return &e.Owner },
	},
	{
		Name: "package_id", Type: "VARCHAR", exportedAs: "package", Doc: "ID of the package",
		Text: func(e *Event) *string { return &e.PackageID },
	},
	{
		Name: "package", Type: "VARCHAR", exportedAs: "package_name", Doc: "its current name",
		Text: func(e *Event) *string { return &e.Package },
	},
	{
		Name: "package_type", Type: "VARCHAR", Doc: "its type",
		Text: func(e *Event) *string { return &e.PackageType },
	},
	{
		Name: "pixel_id", Type: "VARCHAR", Visibility: NotOnPages, exportedAs: "pixel", Doc: "ID of the tracking pixel",
		Text: func(e *Event) *string { return &e.PixelID },
	},
	{
		Name: "pixel", Type: "VARCHAR", exportedAs: "pixel_name", Doc: "its current name",
		Text: func(e *Event) *string { return &e.Pixel },
	},
	{
		Name: "domain", Type: "VARCHAR", Doc: "requested host, in lower case",
		Text: func(e *Event) *string { return &e.Domain },
	},
	{
		Name: "path", Type: "VARCHAR", Doc: "requested path, escaped, without the query",
		Text: func(e *Event) *string { return &e.Path },
	},
	{
		Name: "reference", Type: "VARCHAR", Doc: "requested tag or digest",
		Text: func(e *Event) *string { return &e.Reference },
	},
	{
		Name: "version", Type: "VARCHAR", Doc: "version, from the path, tag or file name",
		Text: func(e *Event) *string { return &e.Version },
	},
	{
		Name: "digest", Type: "VARCHAR", Doc: "digest of the served manifest",
		Text: func(e *Event) *string { return &e.Digest },
	},
	{
		Name: "platform", Type: "VARCHAR", Doc: "operating system: linux, macos, windows, ...",
		Text: func(e *Event) *string { return &e.Platform },
	},
	{
		Name: "arch", Type: "VARCHAR", Doc: "architecture: amd64, arm64, ...",
		Text: func(e *Event) *string { return &e.Arch },
	},
	{
		Name: "client", Type: "VARCHAR", Doc: "client program: docker, pip, curl, ...",
		Text: func(e *Event) *string { return &e.Client },
	},
	{
		Name: "client_version", Type: "VARCHAR", Doc: "its version",
		Text: func(e *Event) *string { return &e.ClientVersion },
	},
	{
		Name: "user_agent", Type: "VARCHAR", Doc: "its User-Agent header",
		Text: func(e *Event) *string { return &e.UserAgent },
	},
	{
		Name: "referer", Type: "VARCHAR", Doc: "the Referer header",
		Text: func(e *Event) *string { return &e.Referer },
	},
	{
		Name: "page", Type: "VARCHAR", Doc: "page that the request came from: the variable page, or else the referrer",
		Text: func(e *Event) *string { return &e.Page },
	},
	{Name: "variables", Type: "MAP(VARCHAR, VARCHAR)", Doc: "variables of the route and query parameters: variables['name']"},
	{
		Name: "origin_id", Type: "UUID", Visibility: NotOnPages,
		Doc: "keyed hash of the IP address, user agent and identifying headers; changes each month",
	},
	{Name: "endpoint_id", Type: "UUID", Visibility: NotOnPages, Doc: "keyed hash of the IP address (IPv6: its /64); changes each month"},
	{
		Name: "country", Type: "VARCHAR", exportedAs: "origin_country", Doc: "ISO 3166-1 alpha-2",
		Text: func(e *Event) *string { return &e.Country },
	},
	{
		Name: "state", Type: "VARCHAR", exportedAs: "origin_state", Doc: "state or province",
		Text: func(e *Event) *string { return &e.State },
	},
	{
		Name: "city", Type: "VARCHAR", exportedAs: "origin_city", Doc: "city",
		Text: func(e *Event) *string { return &e.City },
	},
	{Name: "latitude", Type: "DOUBLE", Visibility: NotOnPages, exportedAs: "origin_latitude", Doc: "degrees"},
	{Name: "longitude", Type: "DOUBLE", Visibility: NotOnPages, exportedAs: "origin_longitude", Doc: "degrees"},
	{
		Name: "network_type", Type: "VARCHAR", exportedAs: "origin_connection_type",
		Doc:  "hosting, isp, education, government, business, other (shared or private)",
		Text: func(e *Event) *string { return &e.NetworkType },
	},
	{Name: "asn", Type: "UINTEGER", Doc: "autonomous system number"},
	{
		Name: "company", Type: "VARCHAR", exportedAs: "origin_company", Doc: "company, school or public authority that uses the network",
		Text: func(e *Event) *string { return &e.Company },
	},
	{
		Name: "company_domain", Type: "VARCHAR", exportedAs: "origin_domain", Doc: "its domain",
		Text: func(e *Event) *string { return &e.CompanyDomain },
	},
	{
		Name: "confidence", Type: "VARCHAR", Doc: "confidence in the company: high, medium or low",
		Text: func(e *Event) *string { return &e.Confidence },
	},
	{Name: "bot", Type: "BOOLEAN", NotNull: true, Doc: "whether it is a crawler; reports exclude these by default"},
	{Name: "counted", Type: "BOOLEAN", NotNull: true, Doc: "whether reports count it as a download, view or event; if not, see uncounted"},
	{Name: "status", Type: "INTEGER", Doc: "HTTP status of the response"},
	{
		Name: "node", Type: "VARCHAR", Doc: "node that served the request",
		Text: func(e *Event) *string { return &e.Node },
	},
	{
		Name: "region", Type: "VARCHAR", Doc: "its region",
		Text: func(e *Event) *string { return &e.Region },
	},
	{
		Name: "unique_id", Type: "VARCHAR", Visibility: NotOnPages,
		Doc:  "$unique_id of a sent or imported event; a later event with the same one replaces it",
		Text: func(e *Event) *string { return &e.UniqueID },
	},
	{
		Name: "origin_host", Type: "VARCHAR", Doc: "host that served the content, or that the client was redirected to",
		Text: func(e *Event) *string { return &e.OriginHost },
	},
	{
		Name: "client_class", Type: "VARCHAR", Doc: "client, browser, mirror, automation, bot",
		Text: func(e *Event) *string { return &e.ClientClass },
	},
	{
		Name: "countable", Type: "BOOLEAN", NotNull: true, Visibility: Internal,
		Doc: "whether it may count, before the requests of one pull are folded",
	},
	{Name: "stream", Type: "VARCHAR", NotNull: true, Visibility: Internal, Doc: "ID of the node whose stream had the event"},
	{Name: "incarnation", Type: "UUID", NotNull: true, Visibility: Internal, Doc: "incarnation of that stream"},
	{Name: "sequence", Type: "UBIGINT", NotNull: true, Visibility: Internal, Doc: "number of the message in the stream"},
	{Name: "position", Type: "INTEGER", NotNull: true, Visibility: Internal, Doc: "number of the event in the message"},
	{
		Name: "network_owner", Type: "VARCHAR",
		Doc:  "organization that uses the network, or else the one that announces it, often an internet provider or a cloud",
		Text: func(e *Event) *string { return &e.NetworkOwner },
	},
	{
		Name: "sender", Type: "VARCHAR", Since: 8, Doc: "who made the request: person, automation; NULL: unknown",
		Text: func(e *Event) *string { return &e.Sender },
	},
	{
		Name: "uncounted", Type: "VARCHAR", Since: 8,
		Doc:  "why the row isn't counted: head, index, blob, range, prefetch, bot, failed, same-pull, excluded (by an exclusion of the owner), ...",
		Text: func(e *Event) *string { return &e.Uncounted },
	},
	{
		Name: "network_source", Type: "VARCHAR", Since: 11, Visibility: Internal, Doc: "where network_type and company are from",
		Text: func(e *Event) *string { return &e.NetworkSource },
	},
	{
		Name: "exclusion", Type: "VARCHAR", Since: 11, Visibility: Internal, Doc: "kind of exclusion that takes the row out of reports",
		Text: func(e *Event) *string { return &e.Exclusion },
	},
	{
		Name: "import_id", Type: "VARCHAR", Since: 11, Visibility: Internal, Doc: "IDs of the imports that it came with, separated by spaces",
		Text: func(e *Event) *string { return &e.ImportID },
	},
	{
		Name: "imported", Type: "VARCHAR", Since: 11, Visibility: Internal, Doc: "when its import was sent",
		Text: func(e *Event) *string { return &e.Imported },
	},
	{Name: "recorded", Type: "VARCHAR", Since: 11, Visibility: Internal, Doc: "values that a correction has replaced"},
}
