package node

import (
	"cmp"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const marksCatalog = `
organizations: [{name: acme}]
packages:
  - {owner: acme, name: open, type: event, domains: [get.acme.test], incoming_path: "/open/{step}", installation_id: machine}
  - {owner: acme, name: strict, type: event, domains: [get.acme.test], incoming_path: "/strict/{step}", installation_id: machine, variables: [note, step]}
  - {owner: acme, name: files, type: file, domains: [get.acme.test], incoming_path: "/files/{step}", outgoing_url: "https://origin.test/{step}"}
`

// Each private value has one of these, however it is escaped.
var marks = []string{"203.0.113.", "db8:c1ea", "db8%3Ac1ea", "db8%253Ac1ea", "markedid", "markedmail", "markedvisitor", "markedextra"}

// harmless is in a variable of each event, and shows that a search has looked in the right place.
const harmless = "harmless-note"

// markedEvent is an event whose client repeats its private values in one field.
type markedEvent struct {
	pkg, address string
	time         time.Time
	fields       map[string]string // by the names of an export's columns
	variables    map[string]string
}

var markedFields = []string{
	"user_agent", "referer", "domain", "type", "unique_id", "id", "path", "name", "note", "version", "platform", "page",
	"arch", "reference", "digest", "client", "client_version", "origin_host", "origin_city", "origin_company", "network_owner",
}

func newMarkedEvent(dice *rand.Rand, n int, pkg, field string) markedEvent {
	e := markedEvent{
		pkg:       pkg,
		address:   []string{fmt.Sprintf("203.0.113.%d", 1+n%250), fmt.Sprintf("2001:db8:c1ea:c1ea::%x", 1+n)}[dice.IntN(2)],
		time:      time.Now().Add(-time.Duration(n) * time.Second),
		fields:    map[string]string{"id": fmt.Sprint(n), "path": "run", "referer": "https://acme.test/?pk_vid=markedvisitor"},
		variables: map[string]string{"mail": fmt.Sprintf("markedmail+%d@x.test", n), "_ga": "markedvisitor", "note": harmless},
	}

	private := []string{e.address, e.variables["mail"]}
	if pkg != "files" {
		e.variables["machine"] = fmt.Sprintf("markedid/%d", n)
		private = append(private, e.variables["machine"])
	}
	if pkg == "strict" {
		e.variables["extra"] = "markedextra"
	}

	dice.Shuffle(len(private), func(i, j int) { private[i], private[j] = private[j], private[i] })
	if field == "type" || field == "platform" { // these are cut to 64 bytes
		private = private[:1]
	}
	write := []func(string) string{strings.Clone, strings.ToUpper, url.QueryEscape}[dice.IntN(3)]
	text := fmt.Sprintf("x%d;%s", n, write(strings.Join(private, ";")))

	e.fields[field] = text
	switch field {
	case "name":
		e.variables[text] = "1"
	case "note", "version", "platform", "page":
		e.variables[field] = text
	}
	return e
}

func (e markedEvent) path() string { return "/" + e.pkg + "/" + url.PathEscape(e.fields["path"]) }

// object returns the event as a program sends it.
func (e markedEvent) object() map[string]string {
	o := maps.Clone(e.variables)
	o["$time"], o["$remote_address"] = e.time.Format(time.RFC3339), e.address
	for _, name := range []string{"user_agent", "referer", "domain", "type", "unique_id"} {
		o["$"+name] = e.fields[name]
	}
	return o
}

// row returns the event as a table has it. The column counted makes it one of our exports.
func (e markedEvent) row(own bool) map[string]string {
	row := map[string]string{"time": e.time.Format(time.RFC3339), "variables": asJSON(e.variables), "ip": e.address}
	for _, name := range markedFields {
		row[name] = e.fields[name]
	}
	if own {
		row["counted"] = "true"
	}
	return row
}

func (e markedEvent) logLine() string {
	return fmt.Sprintf(`%s - - [%s] "GET %s?%s HTTP/1.1" 200 90000 %q %q`+"\n", e.address, e.time.Format("02/Jan/2006:15:04:05 -0700"),
		e.path(), asForm(e.variables), e.fields["referer"], cmp.Or(e.fields["user_agent"], "-"))
}

func asJSON(values map[string]string) string {
	text, _ := json.Marshal(values)
	return string(text) + "\n"
}

func asForm(values map[string]string) string {
	form := url.Values{}
	for name, value := range values {
		form.Set(name, value)
	}
	return form.Encode()
}

// asCSV returns a table of one row. Such tables can be joined.
func asCSV(row map[string]string) string {
	var values []string
	header := slices.Sorted(maps.Keys(row))
	for _, name := range header {
		values = append(values, strings.TrimSpace(row[name]))
	}

	var table strings.Builder
	_ = csv.NewWriter(&table).WriteAll([][]string{header, values})
	return table.String()
}

// sendMarkedEvents sends an event for each field and package through each entrance, and returns their number.
func sendMarkedEvents(t *testing.T, r *testNode) (sent int) {
	dice := rand.New(rand.NewPCG(67, 3))
	next := func(pkg, field string) markedEvent {
		sent++
		return newMarkedEvent(dice, sent, pkg, field)
	}
	request := func(method, target, body string, header ...string) {
		status := send(t, nil, method, "http://"+r.GatewayAddress()+target, body, append(header, "Host", "get.acme.test")...).StatusCode
		if status >= http.StatusBadRequest {
			t.Fatalf("%s %s %s: got status %d, want a success", method, target, body, status)
		}
	}

	formats := []func(markedEvent) string{
		func(e markedEvent) string { return asJSON(e.object()) },
		func(e markedEvent) string { return asCSV(e.row(false)) },
		func(e markedEvent) string { return asCSV(e.row(true)) },
		func(e markedEvent) string { return asJSON(e.row(true)) }, // the command sends Parquet like this
		markedEvent.logLine,
	}

	for _, pkg := range []string{"open", "strict", "files"} {
		r.must("POST", "/v1/owners/acme/erasures", `{"package":"`+pkg+`","variable":"mail"}`)

		for _, field := range markedFields {
			e := next(pkg, field)
			request("GET", e.path()+"?"+asForm(e.variables), "", "X-Forwarded-For", e.address, "User-Agent", e.fields["user_agent"], "Referer", e.fields["referer"])
			if pkg != "files" {
				e, form := next(pkg, field), next(pkg, field)
				request("POST", e.path(), asJSON(e.object()))
				request("POST", form.path(), asForm(form.object()), "Content-Type", "application/x-www-form-urlencoded")
			}
		}

		for _, format := range formats {
			var file strings.Builder
			for _, field := range markedFields {
				file.WriteString(format(next(pkg, field)))
			}
			answer := r.must("POST", "/v2/packages/acme/"+pkg+"/import", file.String())
			if !strings.Contains(answer, fmt.Sprintf(`imported":%d`, len(markedFields))) {
				t.Fatalf("not all lines were imported: %s", answer)
			}
		}
	}
	return sent
}

func TestPrivateValuesLeaveEveryFieldAtEveryEntrance(t *testing.T) {
	t.Parallel()
	r := startTestNode(t, behindProxy)
	r.apply(marksCatalog)
	r.awaitEvents(sendMarkedEvents(t, r))

	s := newAddressSearch(nil)
	for _, mark := range marks {
		s.exact = append(s.exact, needle{mark, "text", []byte(mark)}, needle{mark, "upper case", []byte(strings.ToUpper(mark))})
	}

	var leaks []string
	day := func(n int) string { return time.Now().UTC().AddDate(0, 0, n).Format(time.DateOnly) }
	for _, format := range []string{"csv", "ndjson"} {
		export := r.must("GET", "/v2/packages/acme/events?start_date="+day(-1)+"&end_date="+day(0)+"&format="+format, "")
		if !strings.Contains(export, harmless) {
			t.Errorf("the export as %s has no events", format)
		}
		for line := range strings.Lines(export) {
			leaks = append(leaks, s.in("the exported row "+line, []byte(line))...)
		}
	}

	require.NoError(t, r.Stop())
	dir := r.settings.DataDir
	leaks = append(leaks, s.stream(t, filepath.Join(dir, "spool"), r.id, harmless)...)
	leaks = append(leaks, s.database(t, filepath.Join(dir, "analytics", "events.duckdb"), harmless)...)
	leaks = append(leaks, s.files(t, dir, harmless)...)
	for _, leak := range slices.Compact(leaks) {
		t.Error(leak)
	}
}
