package exports

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

// downloadBy returns a company's download of acme's package p1, some days after day.
func downloadBy(days int, name, domain string) *event.Event {
	e := download(day.AddDate(0, 0, days), "acme", "p1")
	e.NetworkType, e.Company, e.CompanyDomain = "business", name, domain
	return e
}

// expectFields compares some fields of an NDJSON export. want has a text for each line, with "|" between the fields.
func expectFields(t *testing.T, s *store.Store, q Query, fields string, want ...string) {
	t.Helper()
	q.Format = NDJSON

	var got []string
	for line := range strings.Lines(write(t, exporter(s, 0), q)) {
		var object map[string]any
		require.NoError(t, json.Unmarshal([]byte(line), &object))

		var values []string
		for field := range strings.FieldsSeq(fields) {
			values = append(values, fmt.Sprint(object[field]))
		}
		got = append(got, strings.Join(values, "|"))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s %s: got %q, want %q", q.Kind, q.Company, got, want)
	}
}

func eventsOf(domain string) Query { return Query{Kind: Events, Owner: "acme", Company: domain} }

var (
	acmeCompanies  = Query{Kind: Companies, Owner: "acme"}
	acmeAggregates = Query{Kind: Aggregates, Owner: "acme", Rollups: []Rollup{Yearly}, Breakdowns: []Breakdown{ByCompany, ByEducation}}
)

func TestRowsWithoutADomainTakeTheLatestOne(t *testing.T) {
	events := []*event.Event{
		downloadBy(0, "Kiln Labs", "old.test"), downloadBy(1, "Kiln Labs", "kiln.test"), downloadBy(2, "KILN LABS, INC.", ""),
		downloadBy(0, "Hill College", ""), downloadBy(1, "Hill College", "hill.test"),
	}
	events[3].NetworkType, events[4].NetworkType = "education", "education"
	s := open(t, events)

	expectFields(t, s, acmeCompanies, "company_domain total_downloads unique_sources package_totals",
		"hill.test|2|1|name+of+p1=2", "kiln.test|2|1|name+of+p1=2", "old.test|1|1|name+of+p1=1")
	expectFields(t, s, acmeAggregates, "company_domain total total_unique", "kiln.test|2|1", "old.test|1|1", "hill.test|2|1")
	expectFields(t, s, eventsOf("KILN.test"), "origin_domain", "kiln.test", "<nil>")
	expectFields(t, s, eventsOf("old.test"), "origin_domain", "old.test")
}

func TestDomainsOfOtherOwnersAndExcludedEventsAreNotTaken(t *testing.T) {
	foreign, excluded := downloadBy(0, "Kiln Labs", "foreign.test"), downloadBy(0, "Kiln Labs", "excluded.test")
	foreign.Owner, foreign.PackageID = "other", "p2"
	excluded.Exclusion = event.ByCIDR
	s := open(t, []*event.Event{foreign, excluded, downloadBy(1, "Kiln Labs", "")})

	check := func() {
		expectFields(t, s, acmeCompanies, "company_domain total_downloads", "|1")
		expectFields(t, s, eventsOf("foreign.test"), "origin_domain")
	}
	check()
	finish(t, s.Roll, time.Now())
	check()
}

// finish repeats a step of the store's maintenance until it has nothing to do.
func finish(t *testing.T, step func(context.Context, time.Time) (bool, error), now time.Time) {
	t.Helper()
	for {
		more, err := step(t.Context(), now)
		require.NoError(t, err)
		if !more {
			return
		}
	}
}

func TestDomainIsFoundInAnyPeriodAndPackage(t *testing.T) {
	now := time.Now().Add(48 * time.Hour) // days can expire one day after their rollup
	var retention time.Duration
	s, err := store.Open(store.Options{Dir: t.TempDir(), Threads: 1, MemoryLimit: 256 << 20, CurrentRetention: func() time.Duration { return retention }})
	require.NoError(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })

	imported := downloadBy(-200, "Kiln Labs", "kiln.test")
	imported.PackageID = "p2"
	events := []*event.Event{imported, downloadBy(-100, "Kiln Labs Ltd", ""), downloadBy(1, "Kiln Labs, Inc.", "")}
	_, err = s.Write(t.Context(), []store.Message{{Node: "n", Incarnation: [16]byte{1}, Sequence: 1, Events: events}})
	require.NoError(t, err)

	since := func(days int, q Query) Query {
		q.From, q.PackageIDs = day.AddDate(0, 0, days), []string{"p1"}
		q.Kept, q.SeesOwner = true, true
		return q
	}
	check := func(t *testing.T) {
		expectFields(t, s, since(-150, acmeCompanies), "company_domain total_downloads", "kiln.test|2")
		expectFields(t, s, since(-150, acmeAggregates), "company_domain total", "kiln.test|2")
		expectFields(t, s, since(0, eventsOf("kiln.test")), "origin_company", "Kiln Labs, Inc.")

		ofGuest := since(-150, acmeCompanies)
		ofGuest.SeesOwner = false
		expectFields(t, s, ofGuest, "company_domain total_downloads", "|2")
	}
	t.Run("in rows", check)

	finish(t, s.Roll, now)
	finish(t, s.MoveMonth, now)
	if len(s.MonthFiles()) == 0 {
		t.Fatal("no month has moved to a file")
	}
	t.Run("in month files", check)

	retention = now.Sub(day)
	finish(t, func(ctx context.Context, now time.Time) (bool, error) {
		days, err := s.Expire(ctx, now)
		return days > 0, err
	}, now)
	expectFields(t, s, eventsOf("kiln.test"), "origin_company", "Kiln Labs, Inc.")
	t.Run("expired", check)
}

func TestEstimatesOnlyDescribe(t *testing.T) {
	const (
		name      = "Wegmans Food Markets, Inc."
		fields    = "total_downloads company_domain company_industry company_size company_country"
		estimates = "|Retail and wholesale|10000+|US"
	)
	for _, c := range []struct {
		name          string
		other         *event.Event // besides a download without a domain
		rows, domains []string     // of the roll-up, and of the events that the estimated domain finds
	}{
		{"no recorded domain", downloadBy(0, name, ""), []string{"2|wegmans.com" + estimates}, []string{"<nil>", "<nil>"}},
		{"the same domain", downloadBy(0, name, "Wegmans.com"), []string{"2|Wegmans.com" + estimates}, []string{"Wegmans.com", "<nil>"}},
		{"another domain", downloadBy(0, name, "grocer.test"), []string{"2|grocer.test|||"}, nil},
		{
			"another company with that domain", downloadBy(0, "Kiln Labs", "wegmans.com"),
			[]string{"1|wegmans.com" + estimates, "1|wegmans.com|||"},
			[]string{"wegmans.com", "<nil>"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := open(t, []*event.Event{c.other, downloadBy(1, name, "")})
			expectFields(t, s, acmeCompanies, fields, c.rows...)
			expectFields(t, s, eventsOf("wegmans.com"), "origin_domain", c.domains...)
		})
	}
}

func TestEstimatesFillTheColumnsOfCSV(t *testing.T) {
	s := open(t, []*event.Event{downloadBy(0, "3M Company", "")})
	row := parse(t, write(t, exporter(s, 0), Query{Kind: Companies, Format: CSV, Owner: "acme"}))[1]

	got := row[slices.Index(companyColumns, "company_industry"):][:3]
	assert.Equal(t, []string{"Manufacturing", "10000+", "US"}, got, "industry, size and country in %q", row)
}

func TestGroupWithAnotherRecordedDomainHasNoEstimates(t *testing.T) {
	for recorded, want := range map[string]string{"": "adp.com|Services", "airports.test": "adp.com|"} {
		s := open(t, []*event.Event{downloadBy(0, "ADP", recorded), downloadBy(1, "ADP", "")})
		expectFields(t, s, acmeCompanies, "company_domain company_industry", want)
	}
}

func TestDomainFindsEventsWithOrWithoutWWW(t *testing.T) {
	for _, recorded := range []string{"kiln.test", "WWW.Kiln.test"} {
		s := open(t, []*event.Event{downloadBy(0, "Kiln Labs", recorded), downloadBy(1, "Kiln Labs", ""), downloadBy(1, "Hill Labs", "")})
		expectFields(t, s, eventsOf("kiln.test"), "origin_domain", recorded, "<nil>")
		expectFields(t, s, eventsOf("www.kiln.test"), "origin_domain", recorded, "<nil>")
		expectFields(t, s, eventsOf("www."), "origin_domain")
	}
}
