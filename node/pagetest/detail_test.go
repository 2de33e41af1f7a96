package pagetest

import (
	"context"
	"encoding/csv"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/analytics/problems"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/ui/figures"
)

func TestRowsHaveFilterLinks(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	acts := func(d *doc, panel, label string) (row string, others []string) {
		for _, li := range d.within(panel).all("li") {
			links := (&doc{t, li}).all("a")
			if len(links) > 0 && strings.Contains(textOf(links[0]), label) {
				for _, a := range links[1:] {
					others = append(others, textOf(a)+" "+attr(a, "href"))
				}
				return attr(links[0], "href"), others
			}
		}
		t.Fatalf("%s has no row %s", panel, label)
		return "", nil
	}
	d := s.page("/?period=7d&view=chart", http.StatusOK)
	for _, tt := range []struct {
		panel, label, row string
		others            []string
	}{
		{"#top-client", "docker", "/?period=7d&client=docker&view=chart", []string{"Exclude /?period=7d&client!=docker&view=chart"}},
		{"#top-package", "acme/server", "/packages/acme/docker/server?period=7d", []string{"Only /?period=7d&package=p-server&view=chart", "Exclude /?period=7d&package!=p-server&view=chart"}},
		{"#top-company", "CERN", "/companies/CERN?period=7d", []string{"Only /?period=7d&company=CERN&view=chart", "Exclude /?period=7d&company!=CERN&view=chart"}},
	} {
		if row, others := acts(d, tt.panel, tt.label); row != tt.row || !slices.Equal(others, tt.others) {
			t.Errorf("%s: %s, %q", tt.label, row, others)
		}
	}
	if got := d.within("#top-company").text(".note"); !strings.Contains(got, "30% come from identified companies") || !strings.Contains(got, "44% clouds") {
		t.Errorf("note about companies: %q", got)
	}
}

// slowReports returns a result only if the deadline is at least one second away.
type slowReports struct{ figures.Reports }

func needTime(ctx context.Context) error {
	if end, ok := ctx.Deadline(); ok && time.Until(end) < time.Second {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (h slowReports) Totals(ctx context.Context, q report.Query) (report.Totals, error) {
	if err := needTime(ctx); err != nil {
		return report.Totals{}, err
	}
	return h.Reports.Totals(ctx, q)
}

func (h slowReports) Breakdown(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Part, error) {
	if err := needTime(ctx); err != nil {
		return nil, err
	}
	return h.Reports.Breakdown(ctx, q, by, limit)
}

func (h slowReports) Events(ctx context.Context, q report.Query, columns []string, before report.Cursor, limit int) ([]report.Event, error) {
	if err := needTime(ctx); err != nil {
		return nil, err
	}
	return h.Reports.Events(ctx, q, columns, before, limit)
}

func TestSlowPagesWithOnePanelAreLoadedLater(t *testing.T) {
	s := open(t, func(o *fake.World) { o.Figures.Budget, o.Figures.Reports = time.Millisecond, slowReports{o.Reports} }).as(fake.Operator)
	for path, says := range map[string]string{"/companies?period=90d": "CERN", "/events?column=client&client=docker": "docker"} {
		id := "#" + strings.TrimPrefix(path[:strings.Index(path, "?")], "/")
		panel := s.page(path, http.StatusOK).within(id)
		if attr(panel.root, "hx-trigger") != "load, refresh" || attr(panel.root, "hx-select") != id {
			t.Errorf("%s isn't loaded later", path)
		}
		panel = s.page(attr(panel.root, "hx-get"), http.StatusOK).within(id)
		if attr(panel.root, "hx-trigger") != "" || !panel.says(says) {
			t.Errorf("%s lacks %s after loading", path, says)
		}
	}
}

func TestSlowProblemsAreLoadedLater(t *testing.T) {
	s := open(t, func(o *fake.World) {
		o.Reports.Failing = []report.Failure{{PackageID: "p-server", Origin: "ghcr.io", Status: 502, Requests: 1, Since: fake.Clock()}}
		list := o.Problems
		o.Figures.Budget, o.Problems = time.Millisecond, func(ctx context.Context, scope problems.Scope) (problems.List, bool) {
			if needTime(ctx) != nil {
				return nil, false
			}
			return list(ctx, scope)
		}
	}).as(fake.Member)
	for _, path := range []string{"/?owner=acme", "/packages/acme/docker/server"} {
		late := s.page(attr(s.page(path, http.StatusOK).within("#attention").root, "hx-get"), http.StatusOK)
		if !late.says("ghcr.io has been unavailable") || late.link("Edit package") != "/packages/edit?package=p-server" {
			t.Errorf("%s: problems %q", path, textOf(late.root))
		}
	}
}

func TestMapColorsFollowTheCounts(t *testing.T) {
	d := open(t, nil).as(fake.Operator).page("/?view=chart", http.StatusOK).within(".world")
	got := map[string]string{}
	for _, use := range d.all("use") {
		_, code, _ := strings.Cut(attr(use, "href"), "#")
		got[code] = attr(use, "class")
	}
	for code, want := range map[string]string{"world": "world-land", "US": "world-5", "DE": "world-4", "AU": "world-2"} {
		if got[code] != want {
			t.Errorf("class of %s is %q, want %s", code, got[code], want)
		}
	}
}

func TestFilterForm(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for query, want := range map[string][]string{
		"add=country&value=germany":                {"Country Germany"},
		"add=client&is=not&value=pip&client=uv":    {"Client uv", "Client is not pip"},
		"add=version&value=":                       {"Version Unknown"},
		"add=variable&value=x":                     nil,
		"add=nothing&value=x":                      nil,
		"add=type&value=pull":                      {"Type pull"},
		"country=Tunisia&type!=Pull&sender=people": {"Requests by People", "Country Tunisia", "Type is not pull"},
	} {
		if got := s.page("/?"+query, http.StatusOK).texts(".chip"); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
}

// TestDownloadsMatchThePanels compares the rows of each file with those on the page.
func TestDownloadsMatchThePanels(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	d := s.page("/?country=DE&period=7d&view=chart", http.StatusOK)
	read := func(panel string) [][]string {
		answer := s.get(attr(d.within(panel).within(".files").all("a")[0], "href"))
		text, _ := io.ReadAll(answer.Body)
		unmarked, marked := strings.CutPrefix(string(text), "\uFEFF") // Excel needs the mark to detect UTF-8
		rows, err := csv.NewReader(strings.NewReader(unmarked)).ReadAll()
		if !marked {
			t.Errorf("%s: no byte order mark", panel)
		}
		if err != nil || answer.StatusCode != http.StatusOK || !strings.HasPrefix(answer.Header.Get("Content-Disposition"), "attachment; filename=\"") {
			t.Fatalf("%s: %s, %v", panel, answer.Status, err)
		}
		return rows
	}
	clients := read("#top-client")
	if !slices.Equal(clients[0], []string{"client", "downloads", "unique_origins"}) || clients[1][0] != "docker" {
		t.Errorf("clients %q", clients[:2])
	}
	if shown := d.within("#top-client").text(".bar-count"); strings.ReplaceAll(strings.Fields(shown)[0], ",", "") != clients[1][1] {
		t.Errorf("the page shows %q, the file %q", shown, clients[1])
	}
	series := read("#series")
	if len(series) != 8 || !slices.Equal(series[0], []string{"day", "downloads", "people", "automation", "unknown"}) || series[7][0] != "2026-11-23" {
		t.Errorf("series %q", series)
	}
	d = s.page("/?country=DE&period=7d&by=package&line2=p-server&line5=p-sdk&view=chart", http.StatusOK)
	lines := read("#series")
	if !slices.Equal(lines[0], []string{"day", "package_id", "package", "downloads"}) || len(lines) != 1+2*7 || !slices.Equal(lines[1][1:3], []string{"p-server", "server"}) {
		t.Errorf("lines %q", lines)
	}
	answer := s.get("/download/companies?format=parquet")
	if b, _ := io.ReadAll(answer.Body); !strings.HasPrefix(string(b), "PAR1") || !strings.Contains(answer.Header.Get("Content-Disposition"), ".parquet") {
		t.Errorf("companies as Parquet: %s %.20q", answer.Status, b)
	}
	if got := s.text("/download/events?client=pip&column=version&owner=acme"); !strings.HasPrefix(got, "\uFEFFtime (UTC),version csv of acme") || !strings.Contains(got, "pip") {
		t.Errorf("events %q", got)
	}
	if countries := read("#top-country"); !slices.Equal(countries[0], []string{"country", "downloads", "unique_origins", "country_name"}) || countries[1][0] != "DE" || countries[1][3] != "Germany" {
		t.Errorf("countries %q", countries[:2])
	}
	if got := s.text("/download/events?column=country&column=type&column=version"); !strings.Contains(got, "time (UTC),country,type,version,country_name,type_name ") || !strings.HasSuffix(got, `,TN,manifest-fetch,"=""1.2""",Tunisia,pull`) {
		t.Errorf("events %q", got)
	}
}

// Spreadsheets would show 1.10 as 1.1, and can't convert times.
func TestFilesForSpreadsheets(t *testing.T) {
	s := open(t, func(o *fake.World) {
		o.Figures.Reports = &fake.Reports{OnTop: func(context.Context, report.Query, report.Dimension, int) ([]report.Row, error) {
			return []report.Row{{Key: "1.10", Count: 3, Unique: 2}, {Key: "v2", Count: 1, Unique: 1}}, nil
		}}
	}).as(fake.Operator)
	if got := s.text("/download/top/version"); !strings.Contains(got, `"=""1.10""",3,2`) || !strings.Contains(got, "v2,1,1") {
		t.Errorf("versions %q", got)
	}
	got := open(t, nil).as(fake.Operator).text("/download/series?period=today&tz=Asia/Kolkata&by=total")
	if !strings.Contains(got, "hour (Asia/Kolkata),downloads 2026-11-24 00:00:00,") {
		t.Errorf("hours %q", got)
	}
}

// Clients choose their own name, and a spreadsheet would run one that looks like a formula.
func TestDownloadsContainNoFormulas(t *testing.T) {
	s := open(t, func(o *fake.World) {
		o.Figures.Reports = &fake.Reports{OnTop: func(context.Context, report.Query, report.Dimension, int) ([]report.Row, error) {
			return []report.Row{{Key: "=1+1", Label: "=1+1", Count: 3, Unique: -1}}, nil
		}}
	}).as(fake.Operator)
	if got := s.text("/download/top/client"); !strings.Contains(got, "'=1+1,3,") {
		t.Errorf("the file is %q", got)
	}
}

func TestEventsArePagedByTime(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	d := s.page("/events?client=docker&column=version&column=path", http.StatusOK)
	if got := d.texts("th"); !slices.Equal(got, []string{"Time", "Version", "Path"}) {
		t.Errorf("columns %q", got)
	}
	older := d.link("Earlier")
	if !strings.Contains(older, "client=docker&column=version&column=path&before=2026-11-24T") {
		t.Errorf("link of Earlier: %s", older)
	}
	next := s.page(older, http.StatusOK)
	first, last := next.all("time"), d.all("time")
	if len(first) > 0 && attr(first[0], "datetime") > attr(last[len(last)-1], "datetime") {
		t.Error("the pages overlap")
	}
	if got := next.link("Newest"); got != "/events?client=docker&column=version&column=path" {
		t.Errorf("link of Newest: %s", got)
	}
}

func TestSegments(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	menu := s.page("/?client=uv", http.StatusOK).within(".toolbar-filter")
	form := url.Values{"name": {"New tools"}}
	for _, input := range menu.all("input") {
		if under(input, "owners-form") && attr(input, "type") == "hidden" {
			form.Set(attr(input, "name"), attr(input, "value"))
		}
	}
	if r := s.post("/segments", form); r.StatusCode != http.StatusSeeOther || r.Header.Get("Location") != "/?client=uv" {
		t.Fatalf("saved: %s to %s", r.Status, r.Header.Get("Location"))
	}
	if got := s.page("/?period=7d", http.StatusOK).link("New tools"); got != "/?period=7d&client=uv" {
		t.Errorf("link of the segment: %s, want /?period=7d&client=uv", got)
	}
	if !s.page("/segments", http.StatusOK).says("All packages · Client uv") {
		t.Error("the list lacks the filters of the segment")
	}
	form.Set("name", "")
	if r := s.post("/segments", form); !strings.Contains(parsed(t, r).text(".notice-bad"), "The name must not be empty.") {
		t.Errorf("a segment without a name: %s", r.Status)
	}
	s.post("/segments/delete", url.Values{"owner": {"acme"}, "id": {s.opts.Store.View().SegmentByName("acme", "New tools").ID}})
	if s.page("/segments", http.StatusOK).says("New tools") {
		t.Error("the segment is still there")
	}
}

func TestReadOnlyMembersCannotEditSegments(t *testing.T) {
	s := open(t, inOrbit).as(fake.Member)
	s.opts.Store.Must(catalog.Op{Segment: &catalog.Segment{ID: "g", Owner: "orbit", Name: "One", Query: "client=uv"}})
	if d := s.page("/segments?owner=orbit", http.StatusOK); !d.says("One") || len(d.within("main").all("button")) != 0 {
		t.Error("buttons are shown, or the segment isn't listed")
	}
	if s.page("/packages/orbit/docker/worker", http.StatusOK).says("Share statistics") {
		t.Error("the page offers to share statistics")
	}
}

func TestSharedLinksShowOnlyTheirPackage(t *testing.T) {
	s := open(t, nil)
	s.as(fake.Member)
	made := s.post("/shares", url.Values{"owner": {"acme"}, "package": {"p-server"}})
	link := parsed(t, made).text("#secret")
	u, err := url.Parse(link)
	if err != nil || u.Host == "" {
		t.Fatalf("the link is %q", link)
	}
	visitor := &site{t: t, server: s.server, opts: s.opts, client: &http.Client{}}
	answer := visitor.get(u.Path)
	if answer.StatusCode != http.StatusOK || answer.Header.Get("X-Robots-Tag") != "noindex" {
		t.Fatalf("%s, X-Robots-Tag %q", answer.Status, answer.Header.Get("X-Robots-Tag"))
	}
	d := parsed(t, answer)
	if !d.says("acme/server") || !d.says("945k") {
		t.Error("the package's numbers are missing")
	}
	for _, other := range []string{"acme-cli", "orbit", "CERN", "registry.acme.example", "Latest events", "/v2/"} {
		if d.says(other) {
			t.Errorf("the page contains %s", other)
		}
	}
	for n := range d.root.Descendants() {
		for _, name := range []string{"href", "hx-get", "action"} {
			v := attr(n, name)
			if n.Type == html.ElementNode && strings.HasPrefix(v, "/") && !strings.HasPrefix(v, "/assets/") && !strings.HasPrefix(v, u.Path) {
				t.Errorf("<%s %s=%q> leaves the shared page", n.Data, name, v)
			}
			if n.Type == html.ElementNode && name == "hx-get" && v != "" && visitor.get(v).StatusCode != http.StatusOK {
				t.Errorf("the panel %s can't be loaded", v)
			}
		}
	}
	for _, path := range []string{"/panel/top/company", "/panel/top/package", "/panel/latest", "/panel/top/page"} {
		if got := visitor.get(u.Path + path).StatusCode; got != http.StatusNotFound {
			t.Errorf("%s: status %d, want 404", path, got)
		}
	}
	// Parameters in the URL don't change the filters of the link.
	if d := visitor.page(u.Path+"?in=p-cli&owner=orbit&country=DE", http.StatusOK); !d.says("945k") {
		t.Error("parameters in the URL changed the result")
	}
	s.post("/shares/delete", url.Values{"owner": {"acme"}, "id": {s.opts.Store.View().ShareByHash(access.Hash(strings.TrimPrefix(u.Path, "/shared/"))).ID}})
	visitor.page(u.Path, http.StatusNotFound)
}
