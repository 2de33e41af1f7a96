package importexport

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/charmap"

	"golang.org/x/text/encoding/unicode"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
)

func gzipped(t *testing.T, text string) string {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, err := io.WriteString(z, text)
	require.NoError(t, err)
	require.NoError(t, z.Close())
	return b.String()
}

func zipArchive(t *testing.T, names ...string) string {
	t.Helper()
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, name := range names {
		_, err := z.Create(name)
		require.NoError(t, err)
	}
	require.NoError(t, z.Close())
	return b.String()
}

// The headers declare no format, or a wrong one.
func TestFormatDetection(t *testing.T) {
	env := newTestEnv(t)
	const (
		object = `{"$time":"2026-11-02T09:30:00Z","$package":"rocket","city":"Köln"}` + "\n"
		table  = "id,time,package,origin_city\nx,2026-11-02 09:30:00,rocket,Köln\n"
	)
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(table)
	require.NoError(t, err)
	latin, err := charmap.Windows1252.NewEncoder().String(table)
	require.NoError(t, err)
	for name, tt := range map[string]struct {
		body, media string
		failed      int64
	}{
		"table":                               {table, "application/x-ndjson", 0},
		"lines of JSON":                       {object, "text/csv", 0},
		"lines of JSON after a comment":       {"# May\n" + object, "", 1},
		"table in UTF-16":                     {utf16, "", 0},
		"table in declared Windows-1252":      {latin, "text/csv; charset=windows-1252", 0},
		"compressed table":                    {gzipped(t, table), "", 0},
		"table compressed twice":              {gzipped(t, gzipped(t, table)), "application/gzip", 0},
		"compressed lines of JSON":            {gzipped(t, object), "text/csv", 0},
		"joined tables with byte order marks": {"\uFEFF" + table + "\uFEFFy,2026-11-02 09:30:00,none,\n", "", 1},
	} {
		i := env.importBody("/v2/acme/import", tt.body, map[string]string{"Content-Type": tt.media})
		assert.EqualValues(t, 1, i.Imported, "%s: imported lines", name)
		assert.Equal(t, tt.failed, i.Failed, "%s: failed lines: %+v", name, i.Errors)
	}
	if got := env.query("SELECT DISTINCT city FROM events WHERE city IS NOT NULL"); got != "Köln" {
		t.Errorf("got cities %q, want Köln", got)
	}
	for body, want := range map[string]string{
		zipArchive(t, "[Content_Types].xml", "xl/workbook.xml"):      "spreadsheet: save it as CSV",
		zipArchive(t, "may.csv"):                                     "zip archive: unpack it",
		gzipped(t, zipArchive(t, "[Content_Types].xml")):             "spreadsheet: save it as CSV",
		"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1" + strings.Repeat("x", 99): "spreadsheet: save it as CSV",
		"PAR1xxxx": "Parquet",
		" [" + strings.Repeat(`{"$version": "1"},`, 20_000) + "{}]\n": "at most 262144 bytes; use `jq -c",
	} {
		status, _, answer := env.ask("POST", "/v2/acme/import", "ada", nil, strings.NewReader(body))
		assert.Equal(t, http.StatusUnsupportedMediaType, status, "%.20q: status", body)
		assert.Contains(t, answer, want, "%.20q", body)
	}

	i := env.importBody("/v2/acme/import", latin, nil)
	assert.Zero(t, i.Imported, "table in undeclared Windows-1252: imported rows")
	assert.EqualValues(t, 1, i.Failed, "table in undeclared Windows-1252: failed rows")
	require.NotEmpty(t, i.Errors, "table in undeclared Windows-1252: errors")
	assert.Contains(t, i.Errors[0].Message, "save the file as UTF-8", "table in undeclared Windows-1252: error")
}

// tableWarnings are the warnings that every table gets if it lacks Tallygate's own columns.
const tableWarnings = "0 " + lacksOwnColumns + "\n"

func TestWarningsAboutTableValues(t *testing.T) {
	env := newTestEnv(t)
	i := env.importBody("/v2/acme/import", `Downloads of May;;;;;;;;
Event-ID;Timestamp;Package;Version;Referrer;UserAgent;Country;Latitude;Longitude;DNT;Variables;Channel
r1;2026-11-02 09:30:00;rocket;1.10;https://acme.org/docs;Reader 5" (b);de;50,94;6,96;no;{"a":1};stable
r2;2026-11-02 09:31:00;rocket;1,10;;;Germany;91;6,96;0;{'a': 1};stable
r3;2026-11-02 09:32:00;rocket;1.10;;;;;;TRUE;;
r4;2026-11-02 09:33:00;rocket;1.10;;;;;;Yes;;
r5;2026-11-02 09:34:00;rocket;1.10;;;;;;maybe;;
r6;02/11/2026 09:35;rocket;1.10;;;;;;;;
r7;2062-11-02 09:36:00;rocket;1.10;;;;;;;;
r8;2026-11-02 09:37:00;rocket;1.10;;;;;;;;;;;more
`, nil)
	assert.EqualValues(t, 2, i.Imported, "imported rows")
	assert.EqualValues(t, 6, i.Failed, "failed rows")

	var messages strings.Builder
	for _, l := range append(i.Warnings, i.Errors...) {
		fmt.Fprintf(&messages, "%d %s\n", l.Line, l.Message)
	}
	want := tableWarnings + `0 ignored unknown columns, with the number of their values: Channel (2)
4 ignored variables: not a JSON object (rows like this: 1)
4 ignored origin_latitude: not a number of degrees (rows like this: 1)
4 ignored origin_country: not a country code of two letters (rows like this: 1)
5 skipped because the client asked not to be tracked
6 skipped because the client asked not to be tracked
7 Do Not Track (DNT) must be true or false
8 time doesn't show which number is the month: write the date as 2026-11-30
9 time is more than 10m0s in the future
10 the row has more fields than the header: put values that contain the separator in quotes
`
	assert.Equal(t, want, messages.String(), "warnings and errors")

	rows := env.query(`SELECT concat_ws('|', version, referer, user_agent, country, latitude, longitude, variables) FROM events ORDER BY time`)
	assert.Equal(t, `1.10|https://acme.org/docs|Reader 5" (b)|DE|50.94|6.96|{a=1}`+"\n1.10", rows, "stored events")

	// Without a header, the names of columns are values, which may be addresses.
	for name, want := range map[string]string{"Plan 2 (x)": "Plan 2 (x)", "203.0.113.7": "column 3", "2001:db8::7": "column 3", "20301137": "column 3", strings.Repeat("x", 65): "column 3"} {
		if got := columnName(2, name); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	const row = `{"id":"j%d","time":"2026-11-02 09:30:00","package":"rocket","channel":"stable","empty":null}` + "\n"
	i = env.importBody("/v2/acme/import", fmt.Sprintf(row, 1)+fmt.Sprintf(row, 2), nil)
	require.Len(t, i.Warnings, 2, "lines of an export: warnings")
	assert.Regexp(t, `: channel \(2\)$`, i.Warnings[1].Message, "lines of an export: warning about unknown columns")
}

// Spreadsheets drop the seconds when they save a file.
func TestTheZoneOfAColumnAppliesToEachSpelling(t *testing.T) {
	env := newTestEnv(t)
	for _, spelling := range []string{"2026-11-02 10:30:00", "2026-11-02 10:30", "2026/11/2 10:30", "2026-11-02T09:30:00Z"} {
		e := env.decode("id,time (Europe/Berlin),package\nr1," + spelling + ",rocket\n")
		assert.Equal(t, "2026-11-02 09:30:00", e.Time.UTC().Format(time.DateTime), "time of %s", spelling)
	}
}

func TestABrokenQuoteIsReportedWithItsLine(t *testing.T) {
	env := newTestEnv(t)
	const header, row = "id,time,package,version\n", "r1,2026-11-02 09:30:00,rocket,1.0\n"
	const message = "the row in line 3 has a broken quote"
	broken := header + row + `r2,2026-11-02 09:30:00,rocket,"1.0` + "\n" + row

	for _, path := range []string{"/v2/acme/import?dry_run=true", "/v2/acme/import"} {
		status, _, answer := env.ask("POST", path, "ada", nil, strings.NewReader(broken))
		assert.Equal(t, http.StatusBadRequest, status, "%s: status", path)
		assert.Contains(t, answer, message, path)
	}

	// The quote is found while the body is compared with an earlier import, so no import begins.
	key := map[string]string{wire.KeyHeader: "may"}
	env.importBody("/v2/acme/import", header+row+row, key)
	status, _, answer := env.ask("POST", "/v2/acme/import", "ada", key, strings.NewReader(broken))
	assert.Equal(t, http.StatusBadRequest, status, "status with a used key")
	assert.Contains(t, answer, `"broken-quote"`, "response with a used key")
	assert.Contains(t, answer, message, "response with a used key")
}

// The values are as spreadsheets with German settings, word processors and PowerShell write them.
func TestValuesChangedBySpreadsheets(t *testing.T) {
	env := newTestEnv(t)
	i := env.importBody("/v2/acme/import", `id;time;package;version;dnt;origin_city
r1;2026-11-02`+"\u00A0"+`09:30:00;rocket;="1.10";FALSCH;"“Köln”"
r2;2026-11-02 09:30:00;rocket;1.10;WAHR;
1,76208E+15;2026-11-02 09:30:00;rocket;1.10;;
r4;2026-11-02 09:30:00;rocket;01. Okt;;
r5;2026-11-02 09:30:00;rocket;Jan 10;;
r6;2026-11-02 09:30:00;rocket;“1.10”;;
r7;2026-11-02 09:30:00;rocket;1`+"\x00.\x001\x000\x00"+`;;
`, nil)
	var messages strings.Builder
	for _, l := range append(i.Warnings, i.Errors...) {
		fmt.Fprintf(&messages, "%d %s\n", l.Line, l.Message)
	}
	want := tableWarnings + `3 skipped because the client asked not to be tracked
4 a spreadsheet rounded the id: import the original file
5 a spreadsheet changed the version to a date: import the original file
6 a spreadsheet changed the version to a date: import the original file
7 the typographic quotes around this value would be part of it; use straight quotes ("); to keep typographic ones, put straight quotes around them
8 this character can't be decoded; save the file as UTF-8
`
	assert.Equal(t, want, messages.String(), "warnings and errors")

	rows := env.query("SELECT concat_ws('|', version, city, time::VARCHAR) FROM events")
	assert.Equal(t, "1.10|“Köln”|2026-11-02 09:30:00", rows, "stored events")
}

func TestOutputOfDatabasesAndShells(t *testing.T) {
	for name, c := range map[string]struct{ body, want string }{
		"joined tables with null values": {`id,time,package,version,platform,origin_country
r1,2026-11-02 09:30:00,rocket,\N,NULL,uk
id,time,package,version,platform,origin_country
r2,2026-11-02 09:31:00,rocket,"NULL",linux,EL
`, "GB\nNULL|linux|GR"},
		"array with one object per line": {`[
  {"$time": "2026-11-02T09:30:00Z", "$package": "rocket", "$version": "1"},
  {"$time": "2026-11-02T09:31:00Z", "$package": "rocket", "$version": "2"}
]
`, "1\n2"},
		"array with brackets next to the objects": {`[{"$time": "2026-11-02T09:30:00Z", "$package": "rocket", "$version": "1"},
{"$time": "2026-11-02T09:31:00Z", "$package": "rocket", "$version": "2"}]`, "1\n2"},
	} {
		t.Run(name, func(t *testing.T) {
			env := newTestEnv(t)
			i := env.importBody("/v2/acme/import", c.body, nil)
			assert.EqualValues(t, 2, i.Imported, "imported lines")
			assert.Zero(t, i.Failed, "failed lines: %+v", i.Errors)

			if got := env.query("SELECT concat_ws('|', version, platform, country) FROM events ORDER BY time"); got != c.want {
				t.Errorf("got rows\n%s\nwant\n%s", got, c.want)
			}
		})
	}
}

func TestDoNotTrackIsRespected(t *testing.T) {
	env := newTestEnv(t)
	var text strings.Builder
	for _, value := range []string{`"0"`, `false`, `null`, `"1"`, `true`, `"TRUE"`, `1`, `"unknown"`} {
		fmt.Fprintf(&text, `{"$time":"2026-11-02T09:30:00Z","$headers":{"DNT":%s}}`+"\n", value)
	}
	text.WriteString(`{"$time":"2026-11-02T09:30:00Z","$headers":{"Sec-GPC":"1"}}`)
	i := env.importBody("/v2/packages/acme/rocket/import", text.String(), nil)
	assert.EqualValues(t, 3, i.Imported, "imported lines")
	assert.Len(t, i.Warnings, 5, "warnings about skipped lines")
	assert.Len(t, i.Errors, 1, "errors")
}

// Tables and lines of JSON accept the same formats.
func TestTimeFormats(t *testing.T) {
	env := newTestEnv(t)
	const moment = "2026-11-02 09:30:00"
	table, lines := "id,time,package\n", ""
	for i, text := range []string{moment + "+00", "2026-11-02 01:30:00 -0800 PST", "20261102093000", fmt.Sprint(time.Date(2026, 11, 2, 9, 30, 0, 0, time.UTC).UnixMicro())} {
		table += fmt.Sprintf("%d,%s,rocket\n", i, text)
		lines += fmt.Sprintf(`{"$time":"%s","$package":"rocket"}`+"\n", text)
	}
	for _, body := range []string{table, lines} {
		if i := env.importBody("/v2/acme/import", body, nil); i.Imported != 4 {
			t.Errorf("got import %+v, want 4 imported", i)
		}
	}
	if got := env.query("SELECT DISTINCT time::VARCHAR FROM events"); got != moment {
		t.Errorf("got times %s, want %s", got, moment)
	}
}

func TestImportedTelemetryKeepsOnlyWhatIsDeclared(t *testing.T) {
	env := newTestEnv(t)
	env.apply(catalog.Op{Package: &catalog.Package{
		ID: "p-beat", Owner: "acme", Name: "beat", Type: catalog.Event, Routes: []catalog.Route{{ID: "r2", IncomingPath: "/beat"}},
		Telemetry: &catalog.Telemetry{InstallationID: "instance", Declared: true, Variables: []string{"nodes"}},
	}})

	var body string
	for i, instance := range []string{"first-machine", "first-machine", "second-machine"} {
		body += fmt.Sprintf(`{"$time":"%sT10:00:0%dZ","instance":%q,"nodes":3,"mail":"ada@acme.test"}`+"\n", yesterday(), i, instance)
	}
	env.importBody("/v2/packages/acme/beat/import", body, nil)

	got := env.query(`SELECT concat_ws('|', count(*), count(DISTINCT origin_id), string_agg(DISTINCT variables::VARCHAR)) FROM events`)
	if want := "3|2|{nodes=3}"; got != want {
		t.Errorf("imported telemetry (events, distinct origin IDs, variables): got %s, want %s", got, want)
	}
}

func TestImportsStoreNoCredentialsOfURLs(t *testing.T) {
	env := newTestEnv(t)
	env.importBody("/v2/acme/import", `id;time;package;variables
r1;2026-11-02 09:30:00;rocket;{"private_token":"x","url":"https://kim:x@a.example/?token=x&step=2"}
`, nil)

	if got, want := env.query(`SELECT concat_ws('|', cardinality(variables), variables['url']) FROM events`), "1|https://a.example/?step=2"; got != want {
		t.Errorf("imported variables (their number, the value of url): got %s, want %s", got, want)
	}
}
