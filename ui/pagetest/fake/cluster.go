package fake

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/recorder"
	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/unmatched"
	"github.com/tallygate/tallygate/ui/figures/firststeps"
	"github.com/tallygate/tallygate/ui/operate"
)

// Operations is the state of a cluster's nodes.
type Operations struct {
	State   operate.Cluster
	Fail    error             // of every change, if set
	Refusal string            // why nothing can be removed; empty: it can
	Loses   string            // the events that are lost with any node; empty: none
	First   []firststeps.Step // returned by Steps

	Faults  map[string][]problems.Fault // by the name of the node
	Origins map[string][]origin.Health

	mu sync.Mutex // guards State and First once they are served
}

// Steps implements figures.Setup.
func (o *Operations) Steps(context.Context) []firststeps.Step {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.First)
}

// Step implements operate.Steps. A step that isn't among First is done.
func (o *Operations) Step(ctx context.Context, name string) firststeps.Step {
	for _, step := range o.Steps(ctx) {
		if step.Name == name {
			return step
		}
	}
	return firststeps.Step{Name: name, Done: true, Detail: "This step is done."}
}

// FetchNetworks implements operate.Steps.
func (o *Operations) FetchNetworks(context.Context) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, s := range o.First {
		if s.Name == "networks" {
			o.First[i].Busy, o.First[i].Todo = true, ""
			o.First[i].Detail = "gw-fra-1 is downloading country.mmdb, 1.2 of 4.1 MB."
		}
	}
}

// SampleSteps returns the steps of a gateway that has a domain and HTTPS.
func SampleSteps() []firststeps.Step {
	return []firststeps.Step{
		{Name: "domain", Title: "Domain", Done: true, Detail: "get.acme.example points to this gateway."},
		{Name: "https", Title: "HTTPS", Done: true, Detail: "get.acme.example has a valid certificate."},
		{Name: "networks", Title: "Network databases", Detail: "Without them, the country and company of a download stay unknown forever, because addresses aren’t stored. gw-fra-1 has no country.mmdb or asn.mmdb.", Todo: "Download them on the Overview page, or with `tallygate geo update`."},
		{Name: "package", Title: "First package", Detail: "The catalog has no packages.", Todo: "Create one on the Overview page, or with `tallygate apply`."},
		{Name: "download", Title: "First download", Detail: "No downloads have been counted.", Todo: "Run the install command that a package’s page shows."},
		{Name: "backup", Title: "Backup", Detail: "There is no backup yet."},
	}
}

// Cluster implements operate.Operations.
func (o *Operations) Cluster(context.Context) operate.Cluster {
	o.mu.Lock()
	defer o.mu.Unlock()
	c := o.State
	c.Members = slices.Clone(c.Members)
	return c
}

// nodes returns the state for the list of problems.
func (o *Operations) nodes(ctx context.Context) (c problems.Cluster) {
	state := o.Cluster(ctx)
	if state.Leader == "" {
		c.Leaderless = remedy.Add(member.ErrNoLeader, "try again in a moment")
	}
	for _, m := range state.Members {
		c.Nodes = append(c.Nodes, problems.Node{
			Member: m.Member, Gateway: m.Probe.Err, GatewaySince: m.Probe.Since, Faults: o.Faults[m.Name], Origins: o.Origins[m.Name],
		})
	}
	return c
}

// Drain implements operate.Operations.
func (o *Operations) Drain(_ context.Context, nodeID string, on bool) error {
	return o.change(nodeID, func(i int) error {
		o.State.Members[i].State = "alive"
		if on {
			o.State.Members[i].State = "draining"
		}
		return nil
	})
}

// Remove implements operate.Operations.
func (o *Operations) Remove(_ context.Context, nodeID string, force bool) error {
	return o.change(nodeID, func(i int) error {
		if o.Refusal != "" {
			return &member.Refusal{Reason: o.Refusal}
		}
		if o.Loses != "" && !force {
			return member.LosesEvents{Refusal: &member.Refusal{Reason: o.Loses}}
		}
		o.State.Members = slices.Delete(slices.Clone(o.State.Members), i, i+1)
		return nil
	})
}

func (o *Operations) change(nodeID string, do func(i int) error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	i := slices.IndexFunc(o.State.Members, func(m operate.Member) bool { return m.ID == nodeID })
	if i < 0 {
		return member.ErrUnknownMember
	}
	if o.Fail != nil {
		return o.Fail
	}
	return do(i)
}

// SampleCluster returns a cluster of four nodes. One lags behind, and one is down.
func SampleCluster() operate.Cluster {
	up := operate.Probe{Checked: Now, Up: true, Since: Now.AddDate(0, 0, -3)}
	readers := []status.SpoolReader{{Node: "gw-fra-1"}, {Node: "gw-iad-1", Behind: 3}}
	recording := func(recorded, dropped int64, bytes uint64, readers []status.SpoolReader) *operate.Recording {
		return &operate.Recording{Recorder: recorder.Stats{Recorded: recorded, Dropped: dropped}, Spool: status.Spool{Bytes: bytes, Readers: readers}}
	}
	return operate.Cluster{
		Leader: "gw-fra-1", Term: 14, CatalogVersion: 182_441,
		Members: []operate.Member{
			{
				Probe: up, Recording: recording(48_204_113, 0, 4_812_000_000, readers),
				ID: "n1", Name: "gw-fra-1", Region: "eu-central", Role: "leader", State: "alive", Since: new(Now.AddDate(0, 0, -12)), ObservedBy: "gw-fra-1",
				Version: "0.1.0", Analytics: true, Self: true, CatalogVersion: 182_441, Gateway: "192.0.2.10:80", Cluster: "192.0.2.10:7947",
				Report: &member.Report{
					Started: Now.AddDate(0, 0, -12), CertificateExpires: Now.AddDate(0, 0, 61), Vitals: member.Vitals{Ready: true, DiskFree: 412e9, DiskTotal: 512e9},
				},
			},
			{
				Probe: up, Recording: recording(9_112_870, 0, 1_200_000_000, readers),
				ID: "n2", Name: "gw-iad-1", Region: "us-east", Role: "voter", State: "draining", Since: new(Now.Add(-time.Hour)), ObservedBy: "gw-fra-1",
				Version: "0.1.0", Analytics: true, CatalogVersion: 182_441, RoundTrip: 88,
				Report: &member.Report{
					Time: Now, Started: Now.Add(-30 * time.Hour), ClockOffset: -1.3, CertificateExpires: Now.AddDate(0, 0, 89),
					Vitals: member.Vitals{Ready: true, DiskFree: 91e9, DiskTotal: 512e9, Unshipped: 3, OldestUnshipped: Now.Add(-600 * time.Millisecond)},
				},
			},
			{
				Probe:     operate.Probe{Checked: Now, Since: Now.Add(-4 * time.Minute), Err: errors.New("the gateway answered 503 Service Unavailable")},
				Recording: recording(3_300_410, 12, 612_000_000, readers[:1]),
				ID:        "n3", Name: "gw-sin-1", Region: "ap-southeast", Role: "replica", State: "alive", Since: new(Now.Add(-5 * time.Hour)), ObservedBy: "gw-iad-1",
				Version: "0.0.9", CatalogVersion: 182_437, CatalogLag: 4, RoundTrip: 182,
				Report: &member.Report{
					Time: Now, Started: Now.Add(-5 * time.Hour), ClockOffset: 2300, CertificateExpires: Now.AddDate(0, 0, 6),
					Vitals: member.Vitals{DiskFree: 12e9, DiskTotal: 256e9, Unshipped: 4_210, OldestUnshipped: Now.Add(-12 * time.Second)},
				},
			},
			{
				Probe: operate.Probe{Checked: Now, Since: Now.Add(-3 * time.Minute), Err: errors.New("the node is away")},
				ID:    "n4", Name: "gw-fra-2", Region: "eu-central", Role: "voter", State: "dead", Since: new(Now.Add(-3 * time.Minute)), ObservedBy: "gw-iad-1", Version: "0.1.0", CatalogVersion: 182_440,
			},
		},
		Unmatched: []unmatched.Row{
			{Host: "get.acme.org", Path: "/install.sh", Count: 4_120, Last: Now.Add(-time.Second)},
			{Host: "acme.docker.tallygate.example", Path: "/v2/rokcet/manifests/latest", Count: 310, Last: Now.Add(-time.Minute)},
			{Host: "", Path: "/" + strings.Repeat("very-", 8) + "long", Count: 2, Last: Now.Add(-50 * time.Hour)},
		},
	}
}

// SampleService returns the availability of three regions. The newest has a short history, and
// another one was down for half an hour.
func SampleService() *operate.Service {
	s := &operate.Service{At: Now}
	today := Now.UTC().Truncate(24 * time.Hour)
	for _, name := range []string{"ap-southeast", "eu-central", "us-east"} {
		r := operate.ServiceRegion{Name: name, Known: true, Up: true, Since: Now.AddDate(0, 0, -3)}
		for i := range 90 {
			day := operate.ServiceDay{Date: today.AddDate(0, 0, i-89), Up: 24 * 60}
			switch {
			case i == 89:
				day.Up = int(Now.Sub(today) / time.Minute)
			case name == "ap-southeast" && i < 40:
				day.Up = 0
			case name == "us-east" && i == 61:
				day.Up, day.Down = 24*60-30, 30
			case name == "us-east" && i == 62:
				day.Up, day.Down = 24*60-5, 5
			case name == "eu-central" && i == 20:
				day.Up = 600 // a gap in the measurement
			}
			r.Days = append(r.Days, day)
		}
		s.Regions = append(s.Regions, r)
	}
	return s
}

// Statements supports a few queries: those with "wrong" fail at that word, those with "one" return
// a single number, and all others return 28 days.
type Statements struct{}

// Schema implements operate.Statements.
func (Statements) Schema() []sql.View {
	return []sql.View{
		{Name: "events", Doc: "One row for each request served or event collected.", Example: "SELECT * FROM events LIMIT 10", Columns: []sql.Column{
			{Name: "time", Type: "TIMESTAMP", Doc: "when it happened, UTC"}, {Name: "package", Type: "VARCHAR", Doc: "its current name"}, {Name: "counted", Type: "BOOLEAN"},
		}},
		{Name: "daily", Doc: "Figures of whole days.", Columns: []sql.Column{{Name: "day", Type: "DATE"}}},
	}
}

// Page implements operate.Statements.
func (Statements) Page(_ context.Context, _ sql.Scope, query string, limit int) (*sql.Page, error) {
	if err := wrongAt(query); err != nil {
		return nil, err
	}
	text := func(v any) *string {
		s := fmt.Sprint(v)
		return &s
	}
	if strings.Contains(query, "one") {
		return &sql.Page{Columns: []sql.Column{{Name: "one", Type: "INTEGER"}}, Rows: [][]*string{{text(1)}}, Elapsed: time.Millisecond}, nil
	}
	a := &sql.Page{
		Columns:   []sql.Column{{Name: "day", Type: "DATE"}, {Name: "downloads", Type: "BIGINT"}, {Name: "note", Type: "VARCHAR"}},
		Truncated: strings.Contains(query, "many"), Elapsed: 38 * time.Millisecond,
	}
	for i := range min(limit, 28) {
		day := Now.AddDate(0, 0, i-27)
		a.Rows = append(a.Rows, []*string{text(day.Format(time.DateOnly)), text(int64(90_000 + 500*i + 4000*(i%7))), nil})
	}
	return a, nil
}

// Write implements operate.Statements.
func (Statements) Write(_ context.Context, w io.Writer, _ sql.Scope, query string, format sql.Format) (sql.Result, error) {
	if err := wrongAt(query); err != nil {
		return sql.Result{}, err
	}
	_, err := fmt.Fprintf(w, "%s of %s", format, query)
	return sql.Result{}, err
}

func wrongAt(query string) error {
	before, _, found := strings.Cut(query, "wrong")
	if !found {
		return nil
	}
	lines := strings.Split(before, "\n")
	head := fmt.Sprintf("LINE %d: ", len(lines))
	last := lines[len(lines)-1]
	return &sql.Failed{Err: errors.New("Binder Error: Referenced column \"wrong\" not found in FROM clause!\n\n" + head + last + "wrong...\n" + strings.Repeat(" ", len(head)+len(last)) + "^")}
}
