package adoption

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

var now = time.Date(2026, 11, 24, 15, 0, 0, 0, time.UTC)

// takeover has 100 downloads a day. 2.3 came out 100 days ago, 2.4 came out 28 days ago, and they took these at once.
type takeover [2]int64

func (t takeover) reports() *report.Client {
	return report.New(nil).Override(report.StackKind, t.readStack)
}

func (t takeover) readStack(context.Context, report.Query, report.StackArgs) ([]report.ValueSeries, error) {
	list := []report.ValueSeries{{Key: "2.2"}, {Key: "2.3"}, {Key: "2.4"}}
	for ago := year; ago > 0; ago-- {
		counts := []int64{100, 0, 0}
		if ago <= 28 {
			counts = []int64{0, 100 - t[1], t[1]}
		} else if ago <= 100 {
			counts = []int64{100 - t[0], t[0], 0}
		}
		for i, n := range counts {
			list[i].Counts = append(list[i].Counts, n)
		}
	}
	return list, nil
}

func released(version string, ago int) withdraw.Release {
	return withdraw.Release{Version: version, Published: now.AddDate(0, 0, -ago)}
}

var dated = []withdraw.Release{released("3.0.0-rc.1", 2), released("2.4.1", 9), released("2.4.0", 28), released("2.3.0", 100), released("2.2.0", 500)}

func TestSpread(t *testing.T) {
	q := report.Query{From: report.DaysAfter(now, -90), To: report.DaysAfter(now, 0)}

	for name, tt := range map[string]struct {
		counts takeover
		listed []withdraw.Release
		want   string
	}{
		"equally fast":                      {takeover{64, 66}, dated, "In its first 4 weeks, 2.4 has spread as fast as 2.3 did."},
		"faster":                            {takeover{30, 66}, dated, "In its first 4 weeks, 2.4 has spread faster than 2.3 did."},
		"slower":                            {takeover{76, 66}, dated, "In its first 4 weeks, 2.4 has spread more slowly than 2.3 did."},
		"slower within chance":              {takeover{56, 50}, dated, ""},
		"faster within chance":              {takeover{50, 57}, dated, ""},
		"faster just beyond chance":         {takeover{50, 59}, dated, "In its first 4 weeks, 2.4 has spread faster than 2.3 did."},
		"releases without dates":            {takeover{30, 66}, []withdraw.Release{{Version: "2.4.0"}, {Version: "2.3.0"}}, "In its first 4 weeks, 2.4 has spread faster than 2.3 did."},
		"a single release":                  {takeover{30, 66}, []withdraw.Release{{Version: "2.2.0"}}, ""},
		"the earlier release has no date":   {takeover{30, 66}, []withdraw.Release{released("2.4.0", 28), {Version: "2.2.0"}}, ""},
		"the earlier release has no counts": {takeover{30, 66}, []withdraw.Release{released("2.4.0", 28), released("2.2.0", 500)}, ""},
		"the earlier release had less time": {takeover{30, 66}, []withdraw.Release{released("2.4.0", 28), released("2.3.0", 50)}, ""},
		"too few downloads to compare":      {takeover{30, 66}, []withdraw.Release{released("2.4.0", 0), released("2.3.0", 100)}, ""},
		"a prerelease":                      {takeover{30, 66}, []withdraw.Release{{Version: "2.4.0", Pre: true}, released("2.3.0", 200)}, ""},
		"no version number":                 {takeover{30, 66}, []withdraw.Release{{Version: "nightly"}}, ""},
	} {
		got, err := Spread(t.Context(), tt.counts.reports(), &catalog.Package{Type: catalog.File}, q, tt.listed, now)
		require.NoError(t, err, name)
		assert.Equal(t, tt.want, got, name)
	}
}

func TestHeadlineNamesTheNewestRelease(t *testing.T) {
	rows := []report.Row{{Key: "3.0.0-rc.1", Count: 10}, {Key: "2.4.1", Count: 30}, {Key: "2.4.0", Count: 60}}
	for want, s := range map[string]Shares{
		"2.4.1 has 30% of the downloads in the last seven days.":                 {IsCurrent: true, Total: 100, versions: rows},
		"2.4.0 has 100% of the downloads in the last seven days of this period.": {Total: 60, versions: rows[2:]},
		"": {Total: 19, versions: []report.Row{{Key: "2.4.1", Count: 19}}},
	} {
		if got := s.Headline(&catalog.Package{Type: catalog.File}, dated); got != want {
			t.Errorf("headline of the version shares: got %q, want %q", got, want)
		}
	}
}

func TestEstablished(t *testing.T) {
	if got := Established(dated, nil, now); got != "2.3.0" {
		t.Errorf("by dates: %q, want 2.3.0", got)
	}
	if got := Established([]withdraw.Release{released("3.0.0-rc.1", 99), released("2.4.0", 89), released("2.3.0", 91)}, nil, now); got != "2.3.0" {
		t.Errorf("around 90 days: %q, want 2.3.0", got)
	}
	weeks := []report.ValueSeries{{Key: "2.4.0", Counts: []int64{0, 9}}, {Key: "v2.3.0", Counts: []int64{9, 1}}}
	if got := Established([]withdraw.Release{{Version: "2.4.0"}, {Version: "2.3.0", Tags: []string{"v2.3.0"}}}, weeks, now); got != "2.3.0" {
		t.Errorf("by downloads: %q, want 2.3.0", got)
	}
}

func TestUsersShowTheirGravestVersion(t *testing.T) {
	pairs := []report.Pair{{Keys: [2]string{"A", "1.0"}, Count: 9}, {Keys: [2]string{"B", "1.0"}, Count: 8, Last: now}, {Keys: [2]string{"B", "1.1"}, Count: 2}, {Keys: [2]string{"B", "0.9"}, Count: 1}}
	var got string
	for _, u := range Users(pairs, func(v string) Concern {
		return map[string]Concern{"1.0": Replaced, "1.1": Vulnerable, "0.9": Vulnerable}[v]
	}) {
		got += fmt.Sprintln(u.Company, u.Version, u.Others, u.Downloads, u.Last.Day())
	}
	if want := "B 1.1 2 11 24\nA 1.0 0 9 1\n"; got != want {
		t.Errorf("users (company, gravest version, other versions, downloads, day last seen): got %q, want %q", got, want)
	}
}

func TestChartsShowTheNewestVersions(t *testing.T) {
	downloads := []report.Row{{Key: "1.7", Count: 4000}, {Key: "latest", Count: 900}, {Key: "1.9", Count: 300}, {Key: "1.10", Count: 200}, {Key: "99.0", Count: 1}}
	if got, want := fmt.Sprint(Notable(downloads, 2)), "[1.10 1.9 1.7 latest 99.0]"; got != want {
		t.Errorf("order of the chart's versions: got %s, want %s", got, want)
	}
}

func TestLinesAreMinorVersionsIfThereIsOneMajor(t *testing.T) {
	downloads := []report.Row{{Key: "v1.9.2", Count: 5}, {Key: "latest", Count: 4}, {Key: "1.10.0", Count: 3}, {Key: "1.9.1", Count: 2}, {Key: "2.0.0"}}
	for count, want := range []string{"[1.10 1.9] 1.9", "[2 1] 1"} {
		downloads[4].Count = int64(count)
		if lines, of := Lines(downloads); fmt.Sprint(lines, " ", of("1.9.7")) != want {
			t.Errorf("got %v and %s, want %s", lines, of("1.9.7"), want)
		}
	}
}

func TestACompanyHasMovedAfterAWeekWithoutItsOldVersions(t *testing.T) {
	december := func(day int) time.Time { return time.Date(2026, 12, day, 0, 0, 0, 0, time.UTC) }
	pairs := []report.Pair{
		{Keys: [2]string{"Hooli", "2.0.0"}, Last: december(20)},
		{Keys: [2]string{"Hooli", "2.1.0"}, Last: december(28)},
		{Keys: [2]string{"Hooli", "latest"}, Last: december(30)},
		{Keys: [2]string{"Globex", "2.2.0"}, Last: december(30)},
	}
	for day, want := range map[int]string{1: "2.1.0", 21: "2.1.0", 22: ""} {
		if got := (User{Company: "Hooli", Last: december(day)}).MovedTo(pairs); got != want {
			t.Errorf("last on December %d: got %q, want %q", day, got, want)
		}
	}
}
