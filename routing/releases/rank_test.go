package releases

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
		"no mark":                     {offers: []Offer{daysAgo("1.9", 0), daysAgo("2.0rc1", 1), daysAgo("1.10", 2)}, want: "1.10 1.9", rule: Highest},
		"a backport":                  {offers: backport, want: "2.0 1.9.1 1.9", rule: NotGoingBack},
		"a backport that is followed": {offers: backport, followHost: true, want: "1.9.1 1.9", rule: HostsChoice},
		"a release that is held back": {offers: []Offer{daysAgo("2.0", 0), marked(daysAgo("1.9", 30))}, want: "1.9", rule: HostsChoice},
		"a new way of numbering":      {offers: []Offer{marked(daysAgo("1.0", 0)), daysAgo("2019.4", 400)}, want: "1.0", rule: HostsChoice},
		"a marked pre-release":        {offers: candidate, want: "1.9", rule: StableInstead},
		"a followed pre-release":      {offers: candidate, followHost: true, want: "2.0-rc.1 1.9", rule: HostsChoice},
		"only a pre-release":          {offers: candidate[:1], want: "2.0-rc.1", rule: HostsChoice},
		"a backport after a pre-release": {
			offers: []Offer{marked(daysAgo("1.9", 0)), daysAgo("2.0-rc.1", 3)}, want: "1.9", rule: HostsChoice,
		},
		"a backport after a stopped release": {
			offers: []Offer{marked(daysAgo("1.9", 0)), stopped(daysAgo("2.0", 3))}, want: "1.9", rule: HostsChoice,
		},
		"a backport while the newest is held back": {
			offers: []Offer{daysAgo("3.0", 0), marked(daysAgo("1.9", 1)), daysAgo("2.0", 3)}, want: "2.0 1.9", rule: NotGoingBack,
		},
	} {
		order, rule := Rank(tt.offers, tt.followHost)
		got := slicesx.Map(order, func(i int) string { return tt.offers[i].Version })
		assert.Equal(t, strings.Fields(tt.want), got, "%s: ranked versions", name)
		assert.Equal(t, tt.rule, rule, "%s: deciding rule", name)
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
		return Known{Package: new(catalog.Package), Before: "v", List: l}.Latest(nil).Tag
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
		require.Equal(t, want, got, "%s: own releases", tags)
		assert.Same(t, k.OwnReleases()[0], k.Release("1.2"), "%s: release of version 1.2", tags)
	}
}

func TestGitHubWithWWWIsTheSameHost(t *testing.T) {
	const outgoing = "https://www.github.com/acme/rocket/releases/download/v{version}/{file}"
	product, _ := productOf(outgoing)
	assert.EqualValues(t, "https://github.com/acme/rocket", product.Project, "Project")
	assert.True(t, product.Project.Contains(outgoing), "the project must contain %s", outgoing)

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
