package explain_test

import (
	"math"
	"math/rand/v2"
	"regexp"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/explain"
)

// flow is the downloads of one package with one client from one network.
type flow struct{ sender, network, country, pkg, client string }

// story returns by how much a flow is multiplied on a day. Day 0 begins the last four weeks of the year.
type story func(f flow, day int) float64

func from(first int, factor float64, who func(flow) bool) story {
	return between(first, 28, factor, who)
}

func between(first, end int, factor float64, who func(flow) bool) story {
	return func(f flow, day int) float64 {
		if day >= first && day < end && who(f) {
			return factor
		}
		return 1
	}
}

// The expected sentences of these years were written from the package's comment, without knowing its code. N is any number.
func TestYearsWithAKnownCause(t *testing.T) {
	in := func(network string) func(flow) bool { return func(f flow) bool { return f.network == network } }
	machines := func(f flow) bool { return f.sender == explain.Automation }
	humans := func(f flow) bool { return !machines(f) }
	all := func(flow) bool { return true }
	const none, steadyPeople = "Downloads (fell|rose) by N%. No single cause.", " Downloads by people are steady."
	const fell, rose = "Downloads fell by N%, (all|most) of it ", "Downloads rose by N%, (all|most) of it "
	for _, year := range []struct {
		name    string
		stories []story
		release int // day of rocket 2.4.0; 0: none
		want    string
	}{
		{name: "nothing at all", want: "Downloads are steady."},
		{name: "a release changes nothing", release: 9, want: "Downloads are steady."},
		{
			name:    "a company leaves",
			stories: []story{from(0, 0, in("Acme"))},
			want:    fell + "automation. Automated downloads from Acme stopped." + steadyPeople,
		},
		{
			name:    "a company leaves a week before a release",
			stories: []story{from(6, 0, in("Acme"))},
			release: 14,
			want:    fell + "automation. Automated downloads from Acme fell by N%." + steadyPeople,
		},
		{
			name:    "a company arrives",
			stories: []story{between(-400, 3, 0, in("Acme"))},
			want:    rose + "automation. Automated downloads from Acme rose from 0 to N." + steadyPeople,
		},
		{
			name:    "one CI gets a cache",
			stories: []story{from(2, 0.2, in("GitHub"))},
			want:    fell + "automation. Automated downloads from GitHub fell by N%." + steadyPeople,
		},
		{name: "all CI gets a cache", stories: []story{from(0, 0.6, machines)}, want: fell + "automation." + steadyPeople},
		{
			name:    "a release breaks CI",
			stories: []story{from(10, 0.25, func(f flow) bool { return machines(f) && f.pkg == "rocket" })},
			release: 10,
			want:    fell + "automation. Automated downloads of rocket fell by N% when N came out on N Dec." + steadyPeople,
		},
		{
			name:    "another package falls at a release",
			stories: []story{from(10, 0.1, func(f flow) bool { return machines(f) && f.pkg == "skylark" })},
			release: 10,
			want:    fell + "automation. Automated downloads of skylark fell by N%." + steadyPeople,
		},
		{
			name:    "a release makes a package known",
			stories: []story{from(8, 3, func(f flow) bool { return humans(f) && f.pkg == "rocket" })},
			release: 8,
			want:    rose + "by people. Downloads of rocket by people rose by N% when N came out on N Dec.",
		},
		{
			name:    "a holiday in one country",
			stories: []story{between(7, 21, 0.1, func(f flow) bool { return f.country == "China" })},
			want:    fell + "by people. Downloads by people in China fell by N%.",
		},
		{name: "a holiday everywhere", stories: []story{between(18, 28, 0.5, all)}, want: none + " Downloads by people fell by N%."},
		{
			name:    "a holiday of people, at a release",
			stories: []story{between(10, 19, 0.3, humans)},
			release: 10,
			want:    fell + "by people.",
		},
		{
			name:    "a mirror takes over a country",
			stories: []story{from(0, 0.05, func(f flow) bool { return f.country == "Germany" })},
			want:    fell + "in Germany. Downloads in Germany fell by N%. Downloads by people fell by N%.",
		},
		{
			name:    "a mirror takes over a client",
			stories: []story{from(4, 0.15, func(f flow) bool { return f.client == "pip" })},
			want:    fell + "with pip. Downloads with pip fell by N%. Downloads by people fell by N%.",
		},
		{
			name:    "a package is given up",
			stories: []story{from(0, 0.1, func(f flow) bool { return f.pkg == "tools" })},
			want:    fell + "tools. Downloads of tools fell by N%. Downloads by people fell by N%.",
		},
		{
			name:    "a loop in one company's script",
			stories: []story{between(12, 15, 40, in("Globex"))},
			want:    rose + "automation. Automated downloads from Globex rose by N%." + steadyPeople,
		},
		{
			name:    "CI moves to another cloud",
			stories: []story{from(0, 0.6, in("GitHub")), from(0, 2, in("Amazon"))},
			want:    "Downloads are steady.",
		},
		{
			name:    "three companies change a little",
			stories: []story{from(0, 0.85, in("GitHub")), from(0, 0.65, in("Acme")), from(0, 0.6, in("Amazon"))},
			want:    fell + "automation." + steadyPeople,
		},
		{
			name:    "everything grows",
			stories: []story{func(_ flow, day int) float64 { return math.Pow(1.004, float64(day)) }},
			release: 12,
			want:    none + " Downloads by people rose by N%.",
		},
	} {
		t.Run(year.name, func(t *testing.T) {
			got := explain.Explain(madeUpYear(year.stories, year.release)).String()
			want := regexp.MustCompile(`\bN\b`).ReplaceAllString(year.want, `[0-9.,]+`)
			if !regexp.MustCompile("^" + want + "$").MatchString(got) {
				t.Errorf("got  %s\nwant %s", got, year.want)
			}
		})
	}
}

// madeUpYear has about 10,000 downloads on a weekday. Each network has good and bad days.
func madeUpYear(stories []story, release int) explain.Input {
	const days, zero = 364, 364 - 28
	first := time.Date(2025, 12, 29, 0, 0, 0, 0, time.UTC)
	date := func(day int) time.Time { return first.AddDate(0, 0, zero+day) }
	in := explain.Input{First: first, Before: report.Span{From: date(-28), To: date(0)}, Period: report.Span{From: date(0), To: date(28)}}
	if release > 0 {
		in.Releases = []explain.Release{{Package: "rocket", Version: "2.3.0", Time: date(-70)}, {Package: "rocket", Version: "2.4.0", Time: date(release).Add(9 * time.Hour)}}
	}
	counts := map[[3]string][]int64{}
	add := func(d report.Dimension, key, sender string, day int, n int64) {
		id := [3]string{string(d), key, sender}
		if counts[id] == nil {
			counts[id] = make([]int64, days)
			in.Series = append(in.Series, explain.Series{Dimension: d, Key: key, Sender: sender, Counts: counts[id]})
		}
		counts[id][day] += n
	}
	random := rand.New(rand.NewPCG(1, 2))
	const person, machine = explain.People, explain.Automation
	for _, net := range []struct {
		sender, name, country string
		daily                 float64
	}{
		{person, "Telekom", "Germany", 300},
		{person, "Vodafone", "Germany", 250},
		{person, "Unitymedia", "Germany", 200},
		{person, "Comcast", "USA", 400},
		{person, "AT&T", "USA", 300},
		{person, "NTT", "Japan", 250},
		{person, "", "France", 400},
		{person, "ChinaNet", "China", 350},
		{person, "Unicom", "China", 300},
		{person, "China Mobile", "China", 250},
		{machine, "GitHub", "USA", 3000},
		{machine, "Amazon", "Ireland", 1200},
		{machine, "Acme", "USA", 1500},
		{machine, "Hetzner", "Germany", 500},
		{machine, "IONOS", "Germany", 400},
		{machine, "Globex", "Sweden", 400},
	} {
		for day := range days {
			level := net.daily * (1 + 0.05*random.NormFloat64())
			if day%7 >= 5 {
				level *= map[string]float64{person: 0.4, machine: 0.7}[net.sender]
			}
			for i := range 9 {
				f := flow{net.sender, net.name, net.country, []string{"rocket", "skylark", "tools"}[i/3], []string{"docker", "curl", "pip"}[i%3]}
				mean := level * []float64{0.5, 0.3, 0.2}[i/3] * []float64{0.45, 0.3, 0.25}[i%3]
				for _, s := range stories {
					mean *= s(f, day-zero)
				}
				n := int64(max(0, math.Round(mean+math.Sqrt(mean)*random.NormFloat64())))
				add(explain.Sender, f.sender, f.sender, day, n)
				add(explain.Package, f.pkg, f.sender, day, n)
				add(explain.Network, f.network, f.sender, day, n)
				add(explain.Country, f.country, f.sender, day, n)
				add(explain.Client, f.client, f.sender, day, n)
			}
		}
	}
	return in
}
