package importexport

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/sheet"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/clientaddress"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/privacy"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/protocol/collect"
	"github.com/tallygate/tallygate/routing/protocol/collect/timestamp"
	"github.com/tallygate/tallygate/routing/protocol/telemetry"
)

// rows decodes the rows of a table: an events export of the hosted service or of Tallygate, or
// another table with such columns. The hosted service exports some rows twice; rows with the same
// id count once. The file has no client addresses. Its pseudonyms are kept.
type rows struct {
	lines   *lines // of the same body
	table   *imports.Rows
	fields  []string
	column  map[string]int // by name in an events export
	zone    *time.Location // of times without an offset; nil: UTC
	own     bool           // the table has columns that are specific to Tallygate's exports; see exported.go
	decoded bool           // at least one row

	unknown []int           // columns that aren't imported
	ignored map[int]ignored // by column
}

// ignored counts the values of a column that weren't imported.
type ignored struct{ count, line int64 }

func newRows(l *lines, table *imports.Rows) *rows {
	r := &rows{lines: l, table: table, column: imports.FindColumns(table.Header), ignored: map[int]ignored{}}
	_, r.zone = imports.ColumnZone(table.Header[r.column["time"]])
	r.own = findOwnColumns(table.Header, r.column)
	known := slicesx.Set(slices.Collect(maps.Values(r.column)))
	for i := range table.Header {
		if !known[i] {
			r.unknown = append(r.unknown, i)
		}
	}
	return r
}

// get returns the current row's value in a column, or "" if the row has no such column.
func (r *rows) get(name string) string {
	if i, ok := r.column[name]; ok && i < len(r.fields) {
		return strings.TrimSpace(r.fields[i])
	}
	return ""
}

// time returns the row's time. Without an offset, it is in the zone of the column, or in UTC.
func (r *rows) time() (time.Time, error) {
	text := r.get("time")
	if r.zone != nil {
		if t, err := timestamp.ParseIn(text, r.zone); err == nil {
			text = t.Format(time.RFC3339Nano)
		}
	}
	return r.lines.limits.ParseTime(text, r.lines.h.opts.Now())
}

// ignore counts a value that isn't imported.
func (r *rows) ignore(column int) {
	i := r.ignored[column]
	r.ignored[column] = ignored{i.count + 1, cmp.Or(i.line, r.table.Line)}
}

// Decode implements [imports.Decoder]. It decodes the table's current row.
func (r *rows) Decode([]byte) (*event.Event, *imports.Log) {
	var complete bool
	r.fields, complete = r.table.Fields()
	switch {
	case !slices.ContainsFunc(r.fields, func(s string) bool { return s != "" }):
		return nil, imports.Skip
	case slices.Equal(r.fields, r.table.Header): // a repeated header, from concatenating several files
		return nil, imports.Skip
	case !complete:
		return nil, undecodable("the row is incomplete")
	case slices.ContainsFunc(r.fields[min(len(r.table.Header), len(r.fields)):], func(s string) bool { return s != "" }):
		return nil, undecodable("the row has more fields than the header: put values that contain the separator in quotes")
	}
	for i, s := range r.fields {
		if !r.table.Quoted(i) && text.QuotesAround(s) {
			return nil, undecodable(text.Quotes + "; " + text.StraightQuotes)
		}
		r.fields[i] = sheet.Read(s)
		if !r.table.Quoted(i) && (s == "NULL" || s == `\N`) {
			r.fields[i] = "" // as MySQL and PostgreSQL write it
		}
	}
	return r.decode()
}

// decode returns the event of the current fields.
func (r *rows) decode() (*event.Event, *imports.Log) {
	if problem := optedOut(r.get("dnt"), r.get("gpc")); problem != nil {
		return nil, problem
	}
	when, err := r.time()
	if err != nil {
		return nil, undecodable("time " + err.Error())
	}
	if r.lines.closed.contain(when) {
		return nil, undecodable(expired)
	}
	id := r.get("id")
	if id == "" || len(id) > 128 {
		return nil, undecodable("id is missing or longer than 128 bytes")
	}
	if roundedNumber.MatchString(id) { // different rows would have the same id and count once
		return nil, undecodable("a spreadsheet rounded the id: import the original file")
	}
	if monthName.MatchString(r.get("version")) {
		return nil, undecodable("a spreadsheet changed the version to a date: import the original file")
	}
	r.lines.refresh()
	to, problem := r.artifact()
	if problem != nil {
		return nil, problem
	}
	for _, i := range r.unknown {
		if i < len(r.fields) && r.fields[i] != "" {
			r.ignore(i)
		}
	}

	r.decoded = true
	e, unrecorded := r.row(to, id, when)
	if r.own {
		r.keepOwnColumns(e, to)
	}
	if e.NetworkType != "" || e.Company != "" {
		e.NetworkSource = event.FromImport
	}

	client := privacy.Client{Others: r.addresses(), Vetted: r.own && r.get("origin_id") != ""}
	client.Unrecorded = unrecorded
	r.lines.builder.Protect(e, r.lines.entrance(e).Package, client)
	return e, nil
}

// addresses returns the IP addresses in the current row's pseudonym columns and unknown columns, which aren't stored as they are.
// One of the addresses may be the client's.
func (r *rows) addresses() (list []netip.Addr) {
	values := []string{r.get("origin_id"), r.get("endpoint_id")}
	for _, i := range r.unknown {
		if i < len(r.fields) && !privacy.IsVersionVariable(r.table.Header[i]) {
			values = append(values, strings.TrimSpace(r.fields[i]))
		}
	}

	for _, value := range values {
		addr := clientaddress.Address(value)
		if addr.IsValid() && value != r.get("version") {
			list = append(list, addr)
		}
	}
	return list
}

// Patterns of long numbers, and of versions such as 1.10 and 1-2, after English and German spreadsheets have changed them.
var (
	roundedNumber = regexp.MustCompile(`^\d([.,]\d+)?E\+\d+$`)
	monthName     = regexp.MustCompile(`^\d{1,2}(\. |-)` + months + `$|^` + months + `[ -]\d\d$`)
)

const months = `(Jan|Feb|Mar|Mär|Mrz|Apr|May|Mai|Jun|Jul|Aug|Sep|Oct|Okt|Nov|Dec|Dez)`

// artifact returns the artifact of the current row. It uses both IDs and names: IDs survive a rename, and names survive a move to
// another cluster.
func (r *rows) artifact() (artifact, *imports.Log) {
	if to, ok := r.belongsBy("package_id", "pixel_id"); ok {
		return to, nil
	}
	to, problem := r.belongs(r.get("package"), r.get("pixel"))
	if problem == nil {
		return to, nil
	}
	if to, ok := r.belongsBy("package_name", "pixel_name"); ok {
		return to, nil
	}

	// Report a name instead of an ID, because people create packages by name.
	pkg, px := cmp.Or(r.get("package_name"), r.get("package")), cmp.Or(r.get("pixel_name"), r.get("pixel"))
	return to, r.lines.refuse(problem, pkg, px)
}

// belongsBy looks the artifact up by two columns that only some tables have.
func (r *rows) belongsBy(packageColumn, pixelColumn string) (_ artifact, ok bool) {
	lacksPixel := r.get("pixel") != "" && r.get(pixelColumn) == ""
	if !r.has(packageColumn) || lacksPixel {
		return artifact{}, false
	}
	to, problem := r.belongs(r.get(packageColumn), r.get(pixelColumn))
	return to, problem == nil
}

// belongs returns the artifact of a row's event, from the path or from the columns.
func (r *rows) belongs(pkg, px string) (artifact, *imports.Log) {
	if px != "" {
		pkg = "" // a pixel's row may name the pixel's package, too
	}
	return r.lines.artifact(pkg, px)
}

// withoutCredentials removes secrets from a row's variables, as the gateway does for live requests.
func (a artifact) withoutCredentials(list []event.Variable) (kept []event.Variable) {
	for _, v := range list {
		switch {
		case a.asksFor(v.Name):
			kept = append(kept, v)
		case !variables.IsSecret(v.Name, v.Value):
			kept = append(kept, event.Variable{Name: v.Name, Value: variables.WithoutCredentials(v.Value)})
		}
	}
	return kept
}

// asksFor reports whether a package declares a variable, or has it in a route.
func (a artifact) asksFor(name string) bool {
	if a.pkg == nil {
		return false
	}

	isOfRoute := slices.ContainsFunc(a.pkg.Routes, func(r catalog.Route) bool { return strings.Contains(r.IncomingPath, name) })
	return isOfRoute || a.pkg.Telemetry.Lists(name)
}

// row returns a new event for a row, and the row's variables that its package doesn't declare.
func (r *rows) row(to artifact, id string, when time.Time) (_ *event.Event, unrecorded []event.Variable) {
	e := r.lines.event(to, r.lines.h.opts.Now())
	if u, err := uuid.Parse(id); err == nil && u != uuid.Nil {
		e.ID = u // events exported from Tallygate keep their IDs
	}

	set := r.variables()
	o := collect.Object{
		UniqueID:  event.RowPrefix + id,
		Time:      when,
		Version:   r.get("version"),
		Referrer:  r.get("referer"),
		UserAgent: r.get("user_agent"),
		Variables: to.withoutCredentials(set.List()),
	}
	if decimalComma.MatchString(o.Version) {
		o.Version = decimalPoint(o.Version)
	}

	e.Type = cmp.Or(event.Cut(r.get("type"), collect.MaxType), e.Type) // an export has the types as they were stored
	r.lines.builder.Describe(e, &o, r.lines.entrance(e))
	platform := r.get("platform")
	if telemetry.Concerns(e) && !r.own {
		platform = variables.ReportedPlatform(platform)
	}
	variables.SetPlatform(e, platform)

	e.SourceID, e.EndpointID = pseudonym(r.get("origin_id")), pseudonym(r.get("endpoint_id"))
	if country := r.get("origin_country"); len(country) == 2 {
		e.Country = strings.ToUpper(country)
		e.Country = cmp.Or(isoCountry[e.Country], e.Country)
	} else if country != "" { // a name, or a code of three letters
		r.ignore(r.column["origin_country"])
	}
	e.State, e.City = event.Cut(r.get("origin_state"), 128), event.Cut(r.get("origin_city"), 128)
	if lat, lon := r.degrees("origin_latitude", 90), r.degrees("origin_longitude", 180); lat != nil && lon != nil {
		e.Latitude, e.Longitude = *lat, *lon
	}
	e.NetworkType = cmp.Or(geo.NetworkType(r.get("origin_connection_type")), event.Cut(r.get("origin_connection_type"), 64))
	e.NetworkOwner = event.Cut(r.get("origin_company"), 256)
	if e.NetworkType != geo.Hosting && e.NetworkType != geo.ISP {
		e.Company, e.CompanyDomain = e.NetworkOwner, event.Cut(r.get("origin_domain"), routing.MaxDomain)
		e.Confidence = event.Cut(decimalPoint(r.get("confidence")), 32)
	}
	return e, o.Unneeded
}

// isoCountry maps common nonstandard country codes to their ISO 3166-1 codes.
var isoCountry = map[string]string{"UK": "GB", "EL": "GR"}

// decimalComma matches a version that a spreadsheet saved as a number, as in tables with
// semicolons.
var decimalComma = regexp.MustCompile(`^\d+,\d+$`)

// decimalPoint returns a number with a point in place of its decimal comma.
func decimalPoint(s string) string { return strings.Replace(s, ",", ".", 1) }

// degrees parses a coordinate. It returns nil if it is invalid.
func (r *rows) degrees(column string, most float64) *float64 {
	text := r.get(column)
	if text == "" {
		return nil
	}
	v, err := strconv.ParseFloat(decimalPoint(text), 64)
	if err != nil || !(math.Abs(v) <= most) { // also rejects NaN
		r.ignore(r.column[column])
		return nil
	}
	return &v
}

// variables parses the JSON object with a row's variables.
func (r *rows) variables() (set variables.Set) {
	text := r.get("variables")
	if text == "" || text == "{}" {
		return set
	}
	var values map[string]any
	dec := json.NewDecoder(strings.NewReader(text))
	dec.UseNumber()
	if err := dec.Decode(&values); err != nil {
		r.ignore(r.column["variables"])
		return set
	}
	for name, v := range values {
		if v != nil {
			set.Add(name, valueText(v)) // as the gateway would store it
		}
	}
	return set
}

// valueText returns a value of JSON as text: empty for null, and JSON for arrays and objects.
func valueText(v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case string:
		return v
	}
	text, _ := json.Marshal(v) // encoding a decoded value never fails
	return string(text)
}

// pseudonym converts a pseudonym of another system. UUIDs stay the same, and other text is hashed, because
// pseudonyms are only compared.
func pseudonym(s string) [16]byte {
	s = strings.TrimSpace(s)
	if s == "" {
		return [16]byte{}
	}
	if u, err := uuid.Parse(s); err == nil {
		return u
	}
	sum := sha256.Sum256([]byte("tallygate import\x00" + s))
	return [16]byte(sum[:16])
}

// unreadable holds the reasons why values of known columns are ignored.
var unreadable = map[string]string{
	"variables": "not a JSON object", "origin_country": "not a country code of two letters",
	"origin_latitude": "not a number of degrees", "origin_longitude": "not a number of degrees",
}

// Summary implements [imports.Summarizer]: it names the columns with values that weren't
// imported.
func (r *rows) Summary() (list []imports.Log) {
	warn := func(line int64, message string) {
		list = append(list, imports.Log{Type: imports.Ignored, Class: imports.Warning, Line: line, Message: message})
	}
	for _, name := range slices.Sorted(maps.Keys(unreadable)) {
		if i, ok := r.column[name]; ok && r.ignored[i].count > 0 {
			warn(r.ignored[i].line, fmt.Sprintf("ignored %s: %s (rows like this: %d)", name, unreadable[name], r.ignored[i].count))
		}
	}
	var unknown []string
	for _, i := range r.unknown {
		if n := r.ignored[i].count; n > 0 {
			unknown = append(unknown, fmt.Sprintf("%s (%d)", columnName(i, r.table.Header[i]), n))
		}
	}
	if len(unknown) > 0 {
		warn(0, "ignored unknown columns, with the number of their values: "+strings.Join(unknown, ", "))
	}

	if r.decoded && !r.own {
		warn(0, lacksOwnColumns)
	}
	return list
}

// columnName returns the name of a column, or its number if the name could be a client's data.
func columnName(i int, name string) string {
	plain := func(r rune) bool {
		return unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune(" _-$()", r)
	}
	if len(name) > 64 || !strings.ContainsFunc(name, unicode.IsLetter) || strings.ContainsFunc(name, func(r rune) bool { return !plain(r) }) {
		return fmt.Sprintf("column %d", i+1)
	}
	return name
}
