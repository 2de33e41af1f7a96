package fake

import (
	"context"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/company"
)

// Reports implements figures.Reports with functions. Those that are nil return no data.
type Reports struct {
	OnTotals func(ctx context.Context, q report.Query) (report.Totals, error)
	OnSeries func(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error)
	OnTop    func(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error)
	OnLatest func(ctx context.Context, q report.Query, limit int) ([]report.Latest, error)
	Failing  []report.Failure
	Waiting  report.Backlog
	Seen     []report.Network // the networks of all events

	Uncounted string // why events aren't counted
}

// Totals implements figures.Reports.
func (r *Reports) Totals(ctx context.Context, q report.Query) (report.Totals, error) {
	if r.OnTotals == nil {
		return report.Totals{}, nil
	}
	return r.OnTotals(ctx, q)
}

// Series implements figures.Reports.
func (r *Reports) Series(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
	if r.OnSeries == nil {
		return nil, nil
	}
	return r.OnSeries(ctx, q, step)
}

// Top implements figures.Reports.
func (r *Reports) Top(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
	if r.OnTop == nil {
		return nil, nil
	}
	return r.OnTop(ctx, q, by, limit)
}

// Changes implements figures.Reports: it compares the lists of both periods.
func (r *Reports) Changes(ctx context.Context, q report.Query, from, to time.Time, by []report.Dimension, limit int) (map[report.Dimension]report.Changes, error) {
	out := map[report.Dimension]report.Changes{}
	for _, d := range by {
		list, err := r.changes(ctx, q, from, to, d, limit)
		if err != nil {
			return nil, err
		}
		out[d] = list
	}
	return out, nil
}

func (r *Reports) changes(ctx context.Context, q report.Query, from, to time.Time, by report.Dimension, limit int) (report.Changes, error) {
	now, err := r.Top(ctx, q, by, limit)
	if err != nil {
		return report.Changes{}, err
	}
	q.From, q.To = from, to
	before, err := r.Top(ctx, q, by, 1000)
	counts := map[string]int64{}
	for _, row := range before {
		counts[row.Key] = row.Count
	}
	out := report.Changes{Compared: true}
	for _, row := range now {
		out.Rows = append(out.Rows, report.Change{Row: row, Before: counts[row.Key]})
		delete(counts, row.Key)
	}
	out.Moved = slices.Clone(out.Rows)
	for _, row := range before {
		if n, gone := counts[row.Key]; gone {
			row.Count = 0
			out.Moved = append(out.Moved, report.Change{Row: row, Before: n})
		}
	}
	return out, err
}

// Latest implements figures.Reports.
func (r *Reports) Latest(ctx context.Context, q report.Query, limit int) ([]report.Latest, error) {
	if r.OnLatest == nil {
		return nil, nil
	}
	return r.OnLatest(ctx, q, limit)
}

// Stack implements figures.Reports. The values of a dimension replace each other over time.
func (r *Reports) Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error) {
	points, err := r.Series(ctx, q, step)
	if err != nil {
		return nil, err
	}
	rows, err := r.Top(ctx, q, by, limit)
	var strands []report.ValueSeries
	for i, row := range rows {
		strand := report.ValueSeries{Key: row.Key}
		for j, p := range points {
			// Each value has its own wave, so that shares change.
			wave := 1 + 0.9*math.Sin(3*float64(j)/float64(len(points))+float64(i)*1.3)
			strand.Counts = append(strand.Counts, int64(float64(p.Count)*wave/2/float64(i+2)))
		}
		strands = append(strands, strand)
	}
	return strands, err
}

// Days implements figures.Reports with a series for each value and sender.
func (r *Reports) Days(ctx context.Context, q report.Query, _, _ report.Span, by []report.Dimension) ([]report.Daily, error) {
	var list []report.Daily
	for _, d := range by {
		rows, err := r.Top(ctx, q, d, 3)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			for _, sender := range []string{report.Person, report.Automation, ""} {
				if d == report.BySender && sender != row.Key {
					continue
				}
				of := q.Where(report.Filter{Dimension: report.BySender, Values: []string{sender}})
				if d != report.BySender {
					of = of.Where(report.Filter{Dimension: d, Values: []string{row.Key}})
				}
				points, _ := r.Series(ctx, of, report.Day) // Top has returned any error
				daily := report.Daily{Dimension: d, Key: row.Key, Sender: sender}
				for _, p := range points {
					daily.Counts = append(daily.Counts, p.Count)
				}
				list = append(list, daily)
			}
		}
	}
	return list, nil
}

// Breakdown implements figures.Reports.
func (r *Reports) Breakdown(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Part, error) {
	rows, err := r.Top(ctx, q, by, limit)
	var parts []report.Part
	for i, row := range rows {
		parts = append(parts, report.Part{
			Key: row.Key, Label: row.Label, Domain: strings.ToLower(strings.Fields(row.Key + " x")[0]) + ".example",
			Downloads: row.Count, Views: row.Count / 30, Unique: row.Unique, Packages: int64(1 + i%4),
			First: Now.AddDate(0, 0, []int{-280, -12, -200, -240, -290}[i%5]).Truncate(24 * time.Hour),
			Last:  Now.AddDate(0, 0, []int{0, -1, -35, -5, -100}[i%5]).Truncate(24 * time.Hour),
		})
	}
	return parts, err
}

// Pairs implements figures.Reports. Each value of the first dimension has three of the second.
func (r *Reports) Pairs(ctx context.Context, q report.Query, by [2]report.Dimension, limit int) ([]report.Pair, error) {
	first, err := r.Top(ctx, q, by[0], limit)
	second, _ := r.Top(ctx, q, by[1], limit)
	var pairs []report.Pair
	for i, a := range first {
		for j, b := range second[min(i, len(second)):min(i+3, len(second))] {
			if a.Key != "" && b.Key != "" {
				today := Now.Truncate(24 * time.Hour)
				pairs = append(pairs, report.Pair{Keys: [2]string{a.Key, b.Key}, Count: a.Count / int64(j+2), First: today.AddDate(0, 0, -20*(j+1)), Last: today.AddDate(0, 0, -i)})
			}
		}
	}
	return pairs, err
}

// Coverage implements figures.Reports.
func (r *Reports) Coverage(ctx context.Context, q report.Query) (report.Coverage, error) {
	t, err := r.Totals(ctx, q)
	return report.Coverage{Company: t.Downloads * 30 / 100, Hosting: t.Downloads * 44 / 100, ISP: t.Downloads * 21 / 100, Unknown: t.Downloads * 5 / 100}, err
}

// Networks implements figures.Reports. It knows only filters by company and by network.
func (r *Reports) Networks(ctx context.Context, q report.Query, limit int) ([]report.Network, error) {
	if _, err := r.Top(ctx, q, report.ByNetworkOwner, 1); err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(slices.Clone(r.Seen), func(n report.Network) bool {
		return !keeps(q, report.ByCompany, n.Company) || !keeps(q, report.ByNetworkOwner, n.Owner)
	})
	return found[:min(len(found), limit)], nil
}

// Installations implements figures.Reports: a tenth of the downloads, by version.
func (r *Reports) Installations(ctx context.Context, q report.Query, step report.Bucket) (found report.Installations, err error) {
	if step == "" {
		t, err := r.Totals(ctx, q)
		rows, _ := r.Top(ctx, q, report.ByVersion, 20)
		for _, row := range rows {
			found.Versions = append(found.Versions, report.InstalledVersion{Version: row.Key, Count: row.Count / 10})
		}
		found.Count = t.Downloads / 10
		return found, err
	}
	strands, err := r.Stack(ctx, q, step, report.ByVersion, 20)
	for _, s := range strands {
		v := report.InstalledVersion{Version: s.Key}
		for _, n := range s.Counts {
			v.Counts = append(v.Counts, n/10)
			v.Count = max(v.Count, n/10)
		}
		found.Count += v.Count
		found.Versions = append(found.Versions, v)
	}

	found.Points, _ = r.Series(ctx, q, step) // Stack has returned any error
	for i := range found.Points {
		found.Points[i].Count /= 10
	}
	if found.Count > 0 {
		month := report.Month.Start(q.To.Add(-1))
		found.End = report.PeriodEnd{From: month, To: q.To, Days: report.WholeDays(month, q.To)}
	}
	return found, err
}

// Backlog implements figures.Reports.
func (r *Reports) Backlog(context.Context, report.Query) (report.Backlog, error) {
	return r.Waiting, nil
}

// Preview implements figures.Reports with the totals of each of the last days.
func (r *Reports) Preview(ctx context.Context, s report.Selection) (preview report.Preview, err error) {
	const days = 300
	first := Now.Truncate(24*time.Hour).AddDate(0, 0, -days)
	for day := first; day.Before(Now); day = day.AddDate(0, 0, 1) {
		next := day.AddDate(0, 0, 1)
		if !next.After(s.From) || !s.To.IsZero() && !day.Before(s.To) {
			continue
		}

		t, err := r.Totals(ctx, report.Query{Owner: s.Owner, PackageID: s.PackageID, Filters: s.Filters, From: day, To: next})
		if err != nil {
			return report.Preview{}, err
		}
		if t.Downloads > 0 {
			preview.Days = append(preview.Days, report.PreviewDay{Day: day, Downloads: t.Downloads, Views: t.Views, Requests: 2*t.Downloads + t.Views})
		}
	}
	return preview, nil
}

// Failures implements figures.Reports.
func (r *Reports) Failures(context.Context, report.Query, int) ([]report.Failure, error) {
	return r.Failing, nil
}

// Events implements figures.Reports with an endless list of the latest events.
func (r *Reports) Events(ctx context.Context, q report.Query, columns []string, before report.Cursor, limit int) ([]report.Event, error) {
	latest, err := r.Latest(ctx, q, limit)
	var events []report.Event
	for _, e := range latest {
		if !before.Time.IsZero() && !e.Time.Before(before.Time) {
			continue
		}
		values := map[string]string{
			"type": e.Type, "owner": e.Owner, "package": e.Package, "package_id": e.PackageID, "version": e.Version, "platform": e.Platform,
			"client": e.Client, "country": e.Country, "domain": e.Domain, "path": e.Path, "status": fmt.Sprint(e.Status), "id": e.ID,
		}
		if !e.Counted {
			values["uncounted"] = r.Uncounted
		}
		event := report.Event{ID: e.ID, Time: e.Time, Counted: e.Counted}
		for _, name := range columns {
			event.Values = append(event.Values, values[name])
		}
		events = append(events, event)
	}
	return events, err
}

// sampleValue is a value of a dimension with its share of the downloads.
type sampleValue struct {
	key   string
	share float64
}

var dimensionSample = map[report.Dimension][]sampleValue{
	report.ByPackage:      {{"p-server", .46}, {"p-cli", .24}, {"p-agent", .16}, {"p-sdk", .09}, {"p-worker", .03}, {"p-site", .015}, {"p-telemetry", .005}},
	report.ByVersion:      {{"4.2.1", .31}, {"4.2.0", .22}, {"latest", .14}, {"4.1.9", .11}, {"4.1.8", .07}, {"3.9.22", .05}, {"3.9.21", .03}, {"4.3.0-rc.1", .02}, {"3.8.0", .01}, {"2.0.0", .01}, {"", .03}},
	report.ByMinorVersion: {{"4.2", .53}, {"4.1", .18}, {"latest", .14}, {"3.9", .08}, {"4.3", .02}, {"3.8", .01}, {"2.0", .01}, {"", .03}},
	report.ByMajorVersion: {{"4", .73}, {"latest", .14}, {"3", .09}, {"2", .01}, {"", .03}},
	report.ByPlatform:     {{"linux", .81}, {"darwin", .09}, {"windows", .06}, {"", .03}, {"freebsd", .01}},
	report.ByArch:         {{"amd64", .74}, {"arm64", .21}, {"", .04}, {"riscv64", .01}},
	report.ByClient:       {{"docker", .33}, {"containerd", .21}, {"pip", .17}, {"curl", .09}, {"podman", .06}, {"browser", .05}, {"uv", .03}, {"skopeo", .02}, {"crane", .02}, {"wget", .01}, {"", .01}},
	report.BySender:       {{"automation", .58}, {"person", .24}, {"", .18}},
	report.ByCountry:      {{"US", .37}, {"DE", .14}, {"CN", .1}, {"IN", .08}, {"FR", .055}, {"GB", .053}, {"NL", .044}, {"SG", .034}, {"JP", .03}, {"BR", .024}, {"CA", .02}, {"AU", .018}, {"", .02}},
	report.ByDomain:       {{"registry.acme.example", .46}, {"acme.gateway.tallygate.example", .41}, {"images.acme.example", .08}, {"get.orbit.example", .03}, {"orbit.docker.tallygate.example", .02}},
	report.ByCompany:      {{"Deutsche Bahn", .02}, {"CERN", .018}, {"Volvo Group", .016}, {"Stadt Oslo", .011}, {"ETH Zurich", .008}, {"", .7}},
	report.ByNetworkOwner: {{"Amazon", .21}, {"Microsoft", .12}, {"Hetzner Online", .08}, {"Deutsche Telekom", .06}},
	report.ByNetworkType:  {{"hosting", .44}, {"business", .25}, {"isp", .21}, {"education", .05}, {"other", .02}},
	report.ByRegion:       {{"eu-central", .6}, {"us-east", .4}},
	report.ByPage:         {{"https://acme.example/docs", .7}, {"https://acme.example/", .3}},
	report.ByVariable:     {{"platform", .7}, {"version", .6}, {"channel", .1}},
	report.ByType:         {{"manifest-fetch", .5}, {"binary-download", .3}, {"package-install", .2}},
}

// SampleReports returns reports with much traffic for the sample catalog.
func SampleReports() *Reports {
	return &Reports{OnTotals: sampleTotals, OnSeries: sampleSeries, OnTop: sampleTop, OnLatest: sampleLatest, Seen: sampleNetworks()}
}

func sampleNetworks() []report.Network {
	return []report.Network{
		{ASN: 64496, Owner: "Hetzner Online", Type: "hosting", Requests: 9000},
		{ASN: 64497, Owner: "CERN", Type: "education", Company: "CERN", Requests: 700},
		{ASN: 64498, Owner: "CERN-AS2 - CERN", Type: "government", Company: "CERN", Requests: 50, Fixed: 20},
		{ASN: 64499, Owner: "Deutsche Telekom", Type: "education", Company: "CERN", Requests: 30, Fixed: 30},
		{ASN: 64500, Owner: "Volvo Group", Type: "business", Company: "Volvo Group", Requests: 400},
	}
}

// share returns the share of all events that match the filters of a query.
func share(q report.Query) float64 {
	if q.PackageID != "" {
		q.Filters = append(slices.Clone(q.Filters), report.Filter{Dimension: report.ByPackage, Values: []string{q.PackageID}})
	}
	all := 1.0
	for _, f := range q.Filters {
		part := 0.0
		for _, v := range dimensionSample[f.Dimension] {
			if slices.Contains(f.Values, v.key) {
				part += v.share
			}
		}
		if f.Exclude {
			part = 1 - part
		}
		all *= part
	}
	if q.Owner == "orbit" {
		all *= 0.05
	}
	return all
}

// measureShares scale the measures against downloads.
var measureShares = map[report.Measure]float64{
	report.Downloads: 1, report.Views: .043, report.Events: .31, report.UniqueSources: .083, report.SourceDays: .083,
	report.DownloadSources: .083, report.DownloadSourceDays: .083,
}

// perHour returns the traffic of an hour. It depends on the time of day and the weekday, and grows
// over time.
func perHour(t time.Time, m report.Measure) float64 {
	h := fnv.New32a()
	_, _ = fmt.Fprint(h, t.Unix(), m)
	noise := 0.92 + 0.16*float64(h.Sum32()%1000)/1000
	day := 1 + 0.35*math.Sin(float64(t.UTC().Hour()-8)/24*2*math.Pi)
	week := 1.0
	if d := t.UTC().Weekday(); d == time.Saturday || d == time.Sunday {
		week = 0.46
	}
	growth := math.Exp(t.Sub(Now).Hours() / 24 / 190)
	return 3900 * noise * day * week * growth * measureShares[m]
}

// sums has the results of sum, since all tests ask for the same periods.
var sums sync.Map

// sum returns the traffic of a period, up to Now.
func sum(from, to time.Time, m report.Measure) float64 {
	if to.After(Now) {
		to = Now
	}
	key := struct {
		from, to int64
		measure  report.Measure
	}{from.Unix(), to.Unix(), m}
	if total, ok := sums.Load(key); ok {
		return total.(float64)
	}
	total := 0.0
	for t := from; t.Before(to); t = t.Add(time.Hour) {
		total += perHour(t, m)
	}
	sums.Store(key, total)
	return total
}

func sampleTotals(_ context.Context, q report.Query) (report.Totals, error) {
	n := func(m report.Measure) int64 { return int64(sum(q.From, q.To, m) * share(q)) }
	return report.Totals{
		Downloads:     n(report.Downloads),
		Views:         n(report.Views),
		Events:        n(report.Events),
		UniqueSources: n(report.UniqueSources),
		Approximate:   n(report.UniqueSources) > 10_000,
	}, nil
}

func sampleSeries(_ context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
	var points []report.Point
	s := share(q)
	if q.From.IsZero() {
		q.From = Now.AddDate(0, 0, -300)
	}
	for t := q.From; t.Before(q.To) && t.Before(Now); {
		next := t.AddDate(0, 0, 1)
		switch step {
		case report.Hour:
			next = t.Add(time.Hour)
		case report.Week:
			next = t.AddDate(0, 0, 7)
		case report.Month:
			next = t.AddDate(0, 1, 0)
		}
		points = append(points, report.Point{Time: t, Count: int64(sum(t, next, q.Measure) * s)})
		t = next
	}
	return points, nil
}

func sampleTop(_ context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
	if q.From.IsZero() {
		q.From, q.To = Now.AddDate(0, 0, -300), Now
	}
	total, kept := sum(q.From, q.To, q.Measure)*share(q), 0.0
	values := slices.DeleteFunc(slices.Clone(dimensionSample[by]), func(v sampleValue) bool { return !keeps(q, by, v.key) })
	for _, v := range values {
		kept += v.share
	}
	var rows []report.Row
	for _, v := range values[:min(limit, len(values))] {
		n := int64(total * v.share / kept)
		rows = append(rows, report.Row{Key: v.key, Label: v.key, Count: n, Unique: int64(float64(n) * .19)})
	}
	return rows, nil
}

func keeps(q report.Query, by report.Dimension, key string) bool {
	for _, f := range q.Filters {
		if f.Dimension == by && f.Contains != "" {
			return strings.Contains(strings.ToLower(key), strings.ToLower(f.Contains))
		}
		matches := func(v string) bool { return v == key || by == report.ByCompany && company.Key(v) == company.Key(key) }
		if f.Dimension == by && slices.ContainsFunc(f.Values, matches) == f.Exclude {
			return false
		}
	}
	orbit := key == "p-site" || key == "p-worker" || strings.Contains(key, "orbit")
	return q.Owner == "" || by != report.ByPackage && by != report.ByDomain || orbit == (q.Owner == "orbit")
}

// SampleEvent returns the i-th newest event of the sample.
func SampleEvent(i int) report.Latest {
	kinds := []report.Latest{
		{Type: "manifest-fetch", Owner: "acme", PackageID: "p-server", Package: "server", Version: "4.2.1", Platform: "linux", Client: "docker", Country: "DE", Domain: "registry.acme.example", Path: "/v2/server/manifests/4.2.1", Status: 200, Counted: true},
		{Type: "manifest-fetch", Owner: "acme", PackageID: "p-server", Package: "server", Version: "4.2.1", Platform: "linux", Client: "docker", Country: "DE", Domain: "registry.acme.example", Path: "/v2/server/manifests/sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08", Status: 200},
		{Type: "binary-download", Owner: "acme", PackageID: "p-agent", Package: "agent", Version: "1.18.0", Platform: "linux-amd64", Client: "curl", Country: "US", Domain: "acme.gateway.tallygate.example", Path: "/agent/1.18.0/agent-linux-amd64.tar.gz", Status: 302, Counted: true},
		{Type: "index-fetch", Owner: "acme", PackageID: "p-cli", Package: "acme-cli", Client: "pip", Platform: "linux", Country: "SG", Domain: "acme.gateway.tallygate.example", Path: "/simple/acme-cli/", Status: 200},
		{Type: "binary-download", Owner: "acme", PackageID: "p-cli", Package: "acme-cli", Version: "2.7.3", Platform: "linux", Client: "pip", Country: "SG", Domain: "acme.gateway.tallygate.example", Path: "/simple/acme-cli/acme_cli-2.7.3-py3-none-any.whl", Status: 302, Counted: true},
		{Type: "package-install", Owner: "acme", PackageID: "p-sdk", Package: "@acme/sdk", Version: "9.0.2", Platform: "darwin", Client: "npm", Country: "GB", Domain: "tallygate.example", Path: "/package-event/install", Status: 200, Counted: true},
		{Type: "event", Owner: "acme", PackageID: "p-telemetry", Package: "telemetry", Version: "4.2.1", Platform: "linux", Country: "FR", Domain: "acme.gateway.tallygate.example", Path: "/telemetry", Status: 200, Counted: true},
		{Type: "pixel-fetch", Owner: "acme", Client: "browser", Country: "JP", Domain: "static.tallygate.example", Path: "/a.png", Status: 200, Counted: true},
		{Type: "manifest-fetch", Owner: "orbit", PackageID: "p-worker", Package: "worker", Version: "latest", Platform: "linux", Client: "containerd", Country: "", Domain: "orbit.docker.tallygate.example", Path: "/v2/orbit/worker/manifests/latest", Status: 404},
	}
	e := kinds[i%len(kinds)]
	e.ID = fmt.Sprintf("0199-%04d", i)
	e.Time = Now.Add(-time.Duration(i) * 1370 * time.Millisecond)
	return e
}

func sampleLatest(_ context.Context, q report.Query, limit int) ([]report.Latest, error) {
	var rows []report.Latest
	for i := range 200 {
		e := SampleEvent(i)
		if q.Owner != "" && e.Owner != q.Owner || q.PackageID != "" && e.PackageID != q.PackageID {
			continue
		}
		if rows = append(rows, e); len(rows) == limit {
			break
		}
	}
	return rows, nil
}

// Live delivers events from Send to subscribers. The zero value is ready to use.
type Live struct {
	mu   sync.Mutex // guards subs
	subs map[chan report.Latest]bool
}

// Subscribe implements figures.Live.
func (l *Live) Subscribe() (<-chan report.Latest, func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.subs == nil {
		l.subs = map[chan report.Latest]bool{}
	}
	c := make(chan report.Latest, 16)
	l.subs[c] = true
	return c, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.subs, c)
	}
}

// Send sends an event to every subscriber whose channel isn't full.
func (l *Live) Send(e report.Latest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.subs {
		select {
		case c <- e:
		default:
		}
	}
}

// Subscribers returns the number of subscribers.
func (l *Live) Subscribers() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.subs)
}

// Close ends every subscription, like a shutdown.
func (l *Live) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.subs {
		close(c)
	}
	l.subs = nil
}
