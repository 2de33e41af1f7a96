package releases

import (
	"slices"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

func TestRank(t *testing.T) {
	daysAgo := func(version string, days int) Offer {
		return Offer{Version: version, Published: noon.AddDate(0, 0, -days)}
	}
	marked := func(o Offer) Offer { o.Marked = true; return o }
	stopped := func(o Offer) Offer { o.Stopped = true; return o }

	candidate := []Offer{marked(daysAgo("2.0-rc.1", 0)), daysAgo("1.9", 500)}
	backport := []Offer{marked(daysAgo("1.9.1", 0)), daysAgo("2.0", 30), daysAgo("1.9", 60)}
	for name, tt := range map[string]struct {
		offers     []Offer
		followHost bool
		want       string
		rule       Rule
	}{
		"no mark":                     {[]Offer{daysAgo("1.9", 0), daysAgo("2.0rc1", 1), daysAgo("1.10", 2)}, false, "1.10 1.9", Highest},
		"a backport":                  {backport, false, "2.0 1.9.1 1.9", NotGoingBack},
		"a backport that is followed": {backport, true, "1.9.1 1.9", HostsChoice},
		"a release that is held back": {[]Offer{daysAgo("2.0", 0), marked(daysAgo("1.9", 30))}, false, "1.9", HostsChoice},
		"a new way of numbering":      {[]Offer{marked(daysAgo("1.0", 0)), daysAgo("2019.4", 400)}, false, "1.0", HostsChoice},
		"a marked pre-release":        {candidate, false, "1.9", StableInstead},
		"a followed pre-release":      {candidate, true, "2.0-rc.1 1.9", HostsChoice},
		"only a pre-release":          {candidate[:1], false, "2.0-rc.1", HostsChoice},
		"a backport after a pre-release": {
			[]Offer{marked(daysAgo("1.9", 0)), daysAgo("2.0-rc.1", 3)}, false, "1.9", HostsChoice,
		},
		"a backport after a stopped release": {
			[]Offer{marked(daysAgo("1.9", 0)), stopped(daysAgo("2.0", 3))}, false, "1.9", HostsChoice,
		},
		"a backport while the newest is held back": {
			[]Offer{daysAgo("3.0", 0), marked(daysAgo("1.9", 1)), daysAgo("2.0", 3)}, false, "2.0 1.9", NotGoingBack,
		},
	} {
		order, rule := Rank(tt.offers, tt.followHost)
		got := slicesx.Map(order, func(i int) string { return tt.offers[i].Version })
		if !slices.Equal(got, strings.Fields(tt.want)) || rule != tt.rule {
			t.Errorf("%s: got %q by rule %d, want %s by rule %d", name, got, rule, tt.want, tt.rule)
		}
	}
}

func TestReleaseStaysHeldBackUntilItIsMarked(t *testing.T) {
	l := &List{Marked: "v1.9.0", Releases: []Release{{Tag: "v2.0.0", Published: noon.AddDate(0, 0, -1)}, {Tag: "v1.9.0", Published: noon.AddDate(0, 0, -2)}}}
	publish := func(tag string) string {
		l = l.clone()
		l.noteUnmarked(tag, noon)
		if l.Marked = tag; l.Release(tag) == nil {
			l.merge(slices.Insert(slices.Clone(l.Releases), 0, Release{Tag: tag, Published: noon}), true, noon)
		}
		return Known{Package: new(catalog.Package), Product: Product{Before: "v"}, List: l}.Latest(nil).Tag
	}

	for _, step := range [][2]string{{"v1.9.1", "v1.9.1"}, {"v1.9.2", "v1.9.2"}, {"v2.1.0-rc.1", "v1.9.2"}, {"v2.0.0", "v2.0.0"}, {"v1.9.3", "v2.0.0"}} {
		if got := publish(step[0]); got != step[1] {
			t.Errorf("after %s was marked: got %s, want %s", step[0], got, step[1])
		}
	}
}

func TestOtherProductsAreNotVersionsOfThisOne(t *testing.T) {
	for tags, want := range map[string]string{
		"chart-1.2 v1.2 nightly v1.1 chart-0.1": "v1.2 nightly v1.1",
		"v1.2 rocket-1.1":                       "v1.2 rocket-1.1",
		"rocket-1.2 rocket-1.1":                 "rocket-1.2 rocket-1.1",
	} {
		k := Known{List: &List{Releases: slicesx.Map(strings.Fields(tags), func(tag string) Release { return Release{Tag: tag} })}}

		got := slicesx.Join(k.OwnReleases(), " ", func(r *Release) string { return r.Tag })
		if got != want || k.Release("1.2") != k.OwnReleases()[0] {
			t.Errorf("%s: got %s, and %s for 1.2; want %s", tags, got, k.Release("1.2").Tag, want)
		}
	}
}

func TestGitHubWithWWWIsTheSameHost(t *testing.T) {
	const outgoing = "https://www.github.com/acme/rocket/releases/download/v{version}/{file}"
	product, _ := productOf(outgoing)
	if product.Project != "https://github.com/acme/rocket" || !product.Project.Contains(outgoing) {
		t.Errorf("got the project %s", product.Project)
	}

	route := &catalog.Route{IncomingPath: "/dl/{version}/{file}", OutgoingURL: new(outgoing)}
	if got := PathOf(route, product.Project.URL(&Release{Tag: "v1.2"}, &File{Name: "a.tgz"})); got != "/dl/1.2/a.tgz" {
		t.Errorf("got the path %q", got)
	}
}

func TestAPatchBetweenTwoCandidatesIsNotHeldBack(t *testing.T) {
	l := &List{Marked: "v2.0-rc.1", Releases: []Release{{Tag: "v1.9.1", Published: noon.Add(day)}, {Tag: "v2.0-rc.1", Published: noon}}}
	if l.noteUnmarked("v2.0-rc.2", noon.Add(7*day)); l.Releases[0].Unmarked {
		t.Error("1.9.1 is held back")
	}
}
