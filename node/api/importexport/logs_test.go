package importexport

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
)

const importPath = "/v2/acme/import"

// logLine returns a line of the combined format, from a second of yesterday.
func logLine(second int, version string, status int) string {
	at := time.Now().UTC().AddDate(0, 0, -1).Truncate(24 * time.Hour).Add(time.Duration(second) * time.Second)
	return fmt.Sprintf(`198.51.100.4 - - [%s] "GET /dl/%s.tgz HTTP/1.1" %d 500000 "-" "curl/8.5.0"`+"\n", at.Format("02/Jan/2006:15:04:05 -0700"), version, status)
}

// form returns a body with files, and its header.
func form(t *testing.T, files ...string) (string, map[string]string) {
	var body bytes.Buffer
	w := multipart.NewWriter(&body)
	for i, file := range files {
		part, err := w.CreateFormFile("log", fmt.Sprint("log.", i))
		require.NoError(t, err)
		io.WriteString(part, file)
	}
	require.NoError(t, w.Close())
	return body.String(), map[string]string{"Content-Type": w.FormDataContentType()}
}

func gzipOf(text string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	io.WriteString(z, text)
	z.Close()
	return b.String()
}

func (env *testEnv) expectDownloads(want string) {
	env.t.Helper()
	if got := env.query("SELECT coalesce(string_agg(version, ' ' ORDER BY time), '') FROM events WHERE counted"); got != want {
		env.t.Errorf("got downloads of %q, want %q", got, want)
	}
}

func TestLinesOfLogsCountOnce(t *testing.T) {
	env := newTestEnv(t)
	old, current := logLine(0, "1", 200)+logLine(1, "2", 200), logLine(1, "2", 200)+logLine(2, "3", 200)
	z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	require.NoError(t, err)

	first := env.importBody(importPath, "\x00\x00\x00\x00\x00"+old, nil)
	body, header := form(t, gzipOf(old), string(z.EncodeAll([]byte(current), nil)))
	env.importBody(importPath, body, header)
	env.importBody("/v2/packages/acme/rocket/import", "\uFEFF"+strings.ReplaceAll(old+current, "\n", "\r\n"), nil)
	env.expectDownloads("1 2 2 3")

	if got := env.query("SELECT count(*) FROM events_all WHERE import_id = '" + first.ID + "'"); got != "2" {
		t.Errorf("the first import has kept %s of its 2 events", got)
	}

	env.importBody(importPath+"?server=web2", old, nil)
	env.expectDownloads("1 1 2 2 2 3")
}

func TestLaterImportsDoNotChangeWhatCounts(t *testing.T) {
	env := newTestEnv(t)
	whole, part := logLine(0, "1", 200), logLine(1, "1", 206)
	env.importBody(importPath, whole+part, nil)
	env.importBody(importPath, part, nil) // alone, it would count
	env.expectDownloads("1")

	// But the next line of a log that has grown can show that a file was one step of an update.
	step, last := logLine(5, "v2.0-delta", 200), logLine(6, "v2.1-delta", 200)
	for _, log := range []string{step, step + last, step} {
		env.importBody(importPath, log, nil)
	}
	env.expectDownloads("1 v2.1-delta")
}

func TestWarningsAboutLogs(t *testing.T) {
	env := newTestEnv(t)
	line, later := logLine(0, "1", 200), logLine(1, "1", 200)
	evening := logLine(20*3600, "1", 200)
	viaCloudflare := strings.Replace(line, "198.51.100.4", "172.70.3.4", 1)
	message := `{"level":"info","logger":"tls","ts":1793611800}` + "\n"

	for _, tt := range []struct {
		query string
		files []string
		want  string
	}{
		{"", []string{line + later, later + logLine(2, "1", 301)}, ""},
		{"", []string{line + later, line}, "--server"},
		{"", []string{line + logLine(0, "1", 302)}, "--redirects none"},
		{"&redirects=all", []string{line + logLine(0, "1", 301)}, ""},
		{"", []string{strings.Replace(line, "curl/8.5.0", "-", 1)}, "no line has a User-Agent"},
		{"", []string{strings.Replace(line, "curl/8.5.0", "Amazon CloudFront", 1)}, "CloudFront's log"},
		{"", []string{strings.Replace(line, "198.51.100.4", "10.0.0.1", 1)}, "no line has a public address"},
		{"", []string{strings.Replace(line, "\n", ` "203.0.113.9"`, 1)}, "through a CDN"},
		{"", []string{strings.Replace(line, "198.51.100.4", "100.64.0.5", 1)}, "no line has a public address"},
		{"", []string{message}, "no line is a request"},
		{"", []string{message, line}, ""},
		{"", []string{message + logLine(0, "1", 404)}, ""},
		{"", []string{viaCloudflare}, "Cloudflare's address"},
		{"", []string{strings.Replace(viaCloudflare, "\n", ` "203.0.113.9"`, 1)}, ""},
		{"", []string{line + evening + line + later}, "jumps back"},
		{"", []string{line + evening, line + later}, "files overlap"},
		{"", []string{evening + line + evening + later}, ""}, // slow downloads
	} {
		body, header := form(t, tt.files...)
		warnings := env.importBody(importPath+"?dry_run=true"+tt.query, body, header).Warnings
		if tt.want == "" {
			assert.Empty(t, warnings, "warnings about %q", tt.files)
		} else if assert.Len(t, warnings, 1, "warnings about %q", tt.files) {
			assert.Contains(t, fmt.Sprint(warnings), tt.want, "warning about %q", tt.files)
		}
	}
}

func TestMissingNetworkDatabasesAreNamed(t *testing.T) {
	line, both := logLine(0, "1", 200), []string{"geo/country.mmdb", "geo/asn.mmdb"}
	for _, tt := range []struct {
		name, query, log string
		missing          []string
		want             string
	}{
		{
			name:    "dry run",
			query:   "?dry_run=true",
			log:     line,
			missing: both,
			want:    "node n1 has no network databases, so the lines would get no country and no company; run `tallygate geo update`",
		},
		{name: "import", log: line, missing: both, want: "undo the import, and repeat it"},
		{name: "one database", log: line, missing: both[1:], want: "lacks the network database asn.mmdb"},
		{name: "none is missing", log: line, want: ""},
		{name: "no public address", log: strings.Replace(line, "198.51.100.4", "10.0.0.1", 1), missing: both, want: ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			env := newTestEnv(t)
			env.handler.opts.MissingNetworks = func() []string { return tt.missing }

			got := fmt.Sprint(env.importBody(importPath+tt.query, tt.log, nil).Warnings)
			assert.Contains(t, got, tt.want, "warnings")
			assert.Equal(t, tt.want != "", strings.Contains(got, "geo update"), "whether the warnings advise `geo update`: %s", got)
		})
	}
}

func TestMissingNetworkDatabasesAreNamedBeforeLinesAreStored(t *testing.T) {
	env := newTestEnv(t)
	env.handler.opts.MissingNetworks = func() []string { return []string{"country.mmdb", "asn.mmdb"} }

	warnings := 0
	q := imports.Request{Owner: "acme", Warn: func(string) {
		warnings++
		env.expectDownloads("")
	}}
	in, err := env.handler.newUpload(t.Context(), http.Header{}, strings.NewReader(logLine(0, "1", 200)+logLine(1, "2", 200)), "acme", artifact{})
	require.NoError(t, err)

	state, err := env.handler.run(t.Context(), q, in, env.catalog.View(), artifact{})
	require.NoError(t, err)
	assert.EqualValues(t, 2, state.Imported, "imported lines")
	assert.Equal(t, 1, warnings, "warnings")
}

func TestBrokenTransfersCountAndAreNamed(t *testing.T) {
	env := newTestEnv(t)
	sent := func(version string, sizes ...int) (log string) {
		for second, size := range sizes {
			log += strings.Replace(logLine(second, version, 200), "500000", fmt.Sprint(size), 1)
		}
		return log
	}
	withLength := `{"ts":"` + yesterday() + `","method":"GET","uri":"/dl/1.tgz","status":200,"size":%d,"resp_headers":{"Content-Length":["900"]}}` + "\n"

	for name, tt := range map[string]struct {
		log  string
		want int64
	}{
		"before and after the whole file": {sent("1", 0, 7e6, 9e6, 4e4), 3},
		"always after one buffer":         {sent("1", 65536, 65536, 65536, 9e6), 3},
		"headers of several sizes":        {sent("1", 9e6+200, 9e6+900) + sent("2", 300, 900), 0},
		"a file that was replaced":        {sent("latest", 5e6, 5e6, 5e6, 9e6), 0},
		"a logged length":                 {fmt.Sprintf(withLength+withLength, 899, 900), 1},
	} {
		s := env.importBody(importPath+"?dry_run=true", tt.log, nil).Summary
		assert.Equal(t, tt.want, s.BrokenOff["rocket"], "%s: transfers that broke off", name)
		assert.Equal(t, strings.Count(tt.log, "\n"), int(s.Downloads), "%s: downloads", name)
	}
}

func TestUnknownLogsAreCalledThat(t *testing.T) {
	env := newTestEnv(t)
	for _, tt := range []struct{ body, want string }{
		{`[2026-11-02T09:30:00Z] "GET /a HTTP/2" 200 - 0 9 1 1 "-" "curl/8" "r1" "a.test" "-"`, "of Envoy; read it with --log-format '["},
		{"when;who;what\n1793611800;192.0.2.1;/a", "--log-format"},
		{`{"start_time":"2026-11-02T09:30:00Z","method":"GET","path":"/a","response_code":200}`, "--fields"},
		{`{"level":"info","verb":"GET","target":"/a","code":200}`, "--fields"},
	} {
		i := env.importBody(importPath, tt.body, nil)
		got := fmt.Sprint(i.Errors, i.Warnings)
		assert.True(t, i.AccessLog, "%s must be taken for an access log", tt.body)
		assert.Equal(t, i.Total, i.Failed, "%s: failed lines", tt.body)
		assert.Contains(t, got, tt.want, "%s: errors and warnings", tt.body)
	}

	for _, events := range []string{
		`{"call":"GET /a"}` + "\n" + `{"$time":"` + yesterday() + `","call":"GET /a"}`,
		`{"id":"1","time":"` + yesterday() + `","path":"/a","status":302,"variables":{"verb":"GET"}}`,
	} {
		i := env.importBody("/v2/packages/acme/rocket/import?dry_run=true", events, nil)
		assert.False(t, i.AccessLog, "%s must not be taken for an access log", events)
		assert.EqualValues(t, 1, i.Imported, "%s: imported lines", events)
	}
}

func TestRedirectsCanBeChosen(t *testing.T) {
	env := newTestEnv(t)
	for query, want := range map[string]int64{"": 2, "&redirects=all": 3, "&redirects=none": 1} {
		i := env.importBody(importPath+"?dry_run=true"+query, logLine(0, "1", 301)+logLine(0, "1", 302)+logLine(0, "1", 200), nil)
		if i.Summary.Downloads != want {
			t.Errorf("%q: got %+v, want %d downloads", query, i.Summary, want)
		}
	}
}

func TestLinesReplaceThoseOfAnUndoneImport(t *testing.T) {
	env := newTestEnv(t)
	log := logLine(0, "v1.0-delta", 200) + logLine(0, "v1.1-delta", 200) // the second retracts the first

	first := env.importBody(importPath, log, nil)
	env.apply(catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Import: first.ID}})
	second := env.importBody(importPath+"?append="+first.ID, log, nil)

	got := env.query("SELECT import_id FROM events_all")
	assert.NotEqual(t, first.ID, second.ID, "the undone import must not be continued")
	assert.Equal(t, second.ID+"\n"+second.ID, got, "imports of the stored events")
}

func TestAnUndoMovesNoLinesOfOtherImports(t *testing.T) {
	env := newTestEnv(t)
	good := env.importBody(importPath, logLine(0, "1", 200), nil)

	wrongLog := env.importBody(importPath, logLine(5, "2", 200), nil)
	wrongEvents := env.importBody("/v2/packages/acme/rocket/import", `{"$time":"`+yesterday()+`"}`, nil)
	env.apply(
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Import: wrongLog.ID}},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "y", Owner: "acme", Import: wrongEvents.ID}})

	both := env.importBody(importPath, logLine(0, "1", 200)+logLine(5, "2", 200), nil)
	if got := env.query("SELECT import_id FROM events_all WHERE version IS NOT NULL ORDER BY time"); got != good.ID+"\n"+both.ID {
		t.Errorf("the events are of %q, want %s and %s", got, good.ID, both.ID)
	}
}

// One exclusion must undo all attempts, and all requests of a followed log.
func TestLogsKeepTheIDOfTheirImport(t *testing.T) {
	env := newTestEnv(t)
	body, header := form(t, logLine(0, "1", 200), logLine(1, "2", 200))
	env.ask("POST", importPath, "ada", header, strings.NewReader(body[:strings.LastIndex(body, "GET")]))
	repeated := env.importBody(importPath, body, header)
	if got := env.query("SELECT DISTINCT import_id FROM events_all"); got != repeated.RecordedAs {
		t.Errorf("the events are of %q, want %s", got, repeated.RecordedAs)
	}

	const ofOtherNode = "01a2b4cf-97fb-7476-8e6e-f3706c867711"
	i := env.importBody(importPath+"?append="+ofOtherNode, logLine(2, "3", 200), nil)
	assert.Equal(t, ofOtherNode, i.RecordedAs, "ID under which lines for another node's import are recorded")
}

func TestFollowedLinesAreOneImport(t *testing.T) {
	env := newTestEnv(t)
	earlier := logLine(0, "1", 200) + logLine(1, "2", 200)
	first := env.importBody(importPath+"?context=0", earlier, nil)
	second := env.importBody(importPath+"?context=2&append="+first.ID, earlier+logLine(1, "2", 200)+"garbage\n"+logLine(2, "1", 206), nil)

	env.expectDownloads("1 2 2")
	assert.Equal(t, first.ID, second.ID, "ID of the continued import")
	assert.EqualValues(t, 4, second.Imported, "imported lines")
	assert.EqualValues(t, 3, second.Summary.Downloads, "downloads")
	require.Len(t, second.Errors, 1, "errors")
	assert.EqualValues(t, 2, second.Errors[0].Line, "line of the error")
}

func TestDryRunsOnlySummarize(t *testing.T) {
	env := newTestEnv(t)
	unknown := strings.Replace(logLine(0, "1", 200), "/dl/1.tgz", "/from/198.51.100.4/rocket-1.2.zip", 1)
	log := logLine(0, "1", 200) + logLine(0, "1", 304) + logLine(0, "9", 404) + unknown + unknown + "198.51.100.4 garbage\n"

	status, _, answer := env.ask("POST", importPath+"?dry_run=true", "ada", nil, strings.NewReader(log))
	const summary = `"downloads":1,"downloads_by_package":{"rocket":1},"uncounted":{"conditional":1},"left_out":{"no-route":2,"status-404":1},` +
		`"unmatched":[{"path":"/from/{version}/rocket-{version}.zip","count":2}]`
	assert.Equal(t, http.StatusOK, status, "status")
	assert.Contains(t, answer, summary)
	assert.Contains(t, answer, `"line":6`)
	assert.NotContains(t, answer, "198.51", "the response must have no client address")

	events := env.importBody("/v2/packages/acme/rocket/import?dry_run=true", `{"$time":"`+yesterday()+`"}`, nil)
	assert.EqualValues(t, 1, events.Summary.Downloads, "downloads in a file of events")
	assert.False(t, events.AccessLog, "events must not be taken for an access log")

	assert.Empty(t, env.imports.List("acme", nil, 1), "imports stored by dry runs")
	assert.Equal(t, "0", env.query("SELECT count(*) FROM events"), "events stored by dry runs")
}

func TestDaysBeyondTheRetentionAreNamed(t *testing.T) {
	env := newTestEnv(t)
	env.handler.opts.Retention = func() time.Duration { return 400 * 24 * time.Hour }
	env.handler.opts.Expired = func(at time.Time) bool { return at.Day() == 1 }

	var log string
	for _, day := range []string{"01", "02", "03"} {
		log += `198.51.100.4 - - [` + day + `/May/2015:10:00:00 +0000] "GET /dl/1.tgz HTTP/1.1" 200 1 "-" "curl/8"` + "\n"
	}
	i := env.importBody(importPath, log, nil)
	require.Len(t, i.Warnings, 1, "warnings")
	assert.Contains(t, i.Warnings[0].Message, "from 2015-05-02 to 2015-05-03", "warning")
	assert.EqualValues(t, 1, i.Summary.LeftOut[wire.Expired], "expired lines")
}

func TestDamagedLogsAreNamed(t *testing.T) {
	env := newTestEnv(t)
	zipped := gzipOf(logLine(0, "1", 200))

	body, header := form(t, zipped[:len(zipped)/2], logLine(1, "2", 200))
	i := env.importBody(importPath, body, header)
	require.Len(t, i.Errors, 1, "errors")
	assert.Equal(t, imports.DamagedFile, i.Errors[0].Type, "type of the error")
	assert.Equal(t, "log.0", i.Errors[0].File, "damaged file")

	env.expectDownloads("2")

	// A body that ends early is no finished import, and its last line isn't read.
	body, header = form(t, logLine(2, "3", 200))
	for _, end := range []string{` "-" "curl`, "\r\n--"} {
		cut := body[:strings.LastIndex(body, end)]
		status, _, answer := env.ask("POST", importPath, "ada", header, strings.NewReader(cut))
		assert.Equal(t, http.StatusBadRequest, status, "status of an upload that ends before %q; body: %s", end, answer)
	}
	env.expectDownloads("2 3")
}

func TestInvalidParametersOfLogs(t *testing.T) {
	env := newTestEnv(t)
	for path, want := range map[string]string{
		importPath + "?dry_run":                "true or false",
		importPath + "?dry_run=true;x":         "nothing was stored",
		importPath + "?dry_run=perhaps":        "true or false",
		importPath + "?domain=get.other.test":  "use one of: acme.gateway.",
		importPath + "?domain=https://a.test/": "must be a name",
		importPath + "?fields=when=t":          "FIELD=NAME",
		importPath + "?redirects=some":         "all or none",
		importPath + "?append=../x":            "must be the ID",
		importPath + "?context=-1":             "number of lines",
		"/v2/tracking-pixels/acme/docs/import": "leave the pixel out",
	} {
		status, _, answer := env.ask("POST", path, "ada", nil, strings.NewReader(logLine(0, "1", 200)))
		assert.Equal(t, http.StatusUnprocessableEntity, status, "%s: status", path)
		assert.Contains(t, answer, want, path)
	}
}

func TestHeadersOfEventsDecideWhatCounts(t *testing.T) {
	env := newTestEnv(t)
	var body string
	for i, request := range []string{
		`"$version":"1","$headers":{"Range":"bytes=0-499999"}`,
		`"$version":"1","$headers":{"Range":"bytes=500000-"}`,
		`"$version":"2","$headers":{"If-None-Match":"x"}`,
		`"$version":"3","$headers":{"Range":"bytes=9-99","User-Agent":"Microsoft BITS/7.8"}`,
		`"$version":"3","$headers":{"Range":"bytes=100-199","User-Agent":"Microsoft BITS/7.8"}`,
		`"$version":"4","$headers":{"Accept":"*/*"}`,
	} {
		body += fmt.Sprintf(`{"$time":"%sT10:00:0%dZ","$remote_address":"198.51.100.4",%s}`+"\n", yesterday(), i, request)
	}

	i := env.importBody("/v2/packages/acme/rocket/import", body, nil)
	env.expectDownloads("1 3 4")
	assert.Empty(t, i.Warnings, "warnings")
	assert.EqualValues(t, 3, i.Summary.Downloads, "downloads")
}
