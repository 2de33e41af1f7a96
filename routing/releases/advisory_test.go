package releases

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// expectVerdict compares verdicts, and prints their names instead of their numbers.
func expectVerdict(t *testing.T, want, got Verdict, what string) {
	t.Helper()
	names := map[Verdict]string{NotAffected: "not affected", Unknown: "unknown", Affected: "affected"}
	assert.Equal(t, names[want], names[got], "%s: verdict", what)
}

func TestVersionsAreMatchedWithRanges(t *testing.T) {
	for _, tt := range []struct{ affected, fixed, yes, no, unknown string }{
		{
			affected: ">= 1.0, < 1.2", fixed: "1.2", yes: "1.0 v1.1.9 1.2.0-rc.1",
			no: "0.9 1.0.0-beta 1.2 1.2.0 1.10", unknown: "main (devel)",
		},
		{affected: "<= 6.0.0, >= 1.0.0", fixed: "6.0.1", yes: "1.0.0 6.0.0", no: "0.1 6.0.1"},
		{affected: ">=1.0 <1.2", yes: "1.1", no: "1.2"},
		{affected: ">= 1.0 && < 1.2 || >= 2.0 && < 2.0.3", fixed: "1.2, 2.0.3", yes: "1.1 2.0.2", no: "1.2 1.9 2.0.3"},
		{affected: ">= 1.0, < 1.2, >= 2.0, < 2.1", yes: "1.1 2.0", no: "0.1 1.5 2.1"},
		{affected: "< 1.2.5, < 2.0.3", fixed: "1.2.5, 2.0.3", yes: "1.0 1.2.4 2.0.1", no: "2.0.3", unknown: "1.2.6"},
		{affected: "<= 8", yes: "7.9 8 8.0.0", no: "9.0", unknown: "8.1"},
		{affected: "< 8", yes: "7.9", no: "8.0 8.1"},
		{affected: "< 1.2, >= 1.2, < 1.4", yes: "1.3", no: "1.4"},
		{affected: "< 1.2.5", fixed: "1.2.5, 3.0.1", no: "2.0"},
		{affected: "1.2.0, 1.2.1", fixed: "1.2.2", yes: "1.2.0 v1.2.1", no: "1.1 1.2.2"},
		{affected: "= 1.4.2", yes: "1.4.2", no: "1.4.1 1.4.3"},
		{affected: "1.x", fixed: "2.0", yes: "1.0 1.9.3", no: "0.9 2.0"},
		{affected: "1.0.0 - 1.3.0", fixed: "1.3.1", yes: "1.0.0 1.3.0", no: "0.9 1.3.1"},
		{affected: "v1.0.0-v1.3.0", yes: "1.2", no: "1.4"},
		{affected: ">= 2.0.0-beta.2, < 2.0.0-rc.10", yes: "2.0.0-beta.10 2.0.0-rc.9", no: "2.0.0-beta.1 2.0.0-rc.10 2.0.0"},
		{affected: "< 2.0rc1", yes: "1.9 2.0b3", no: "2.0rc1 2.0"},
		{affected: ">= 1.0", fixed: "1.5", yes: "1.4", no: "0.9", unknown: "1.5 2.0"}, // open although repaired
		{affected: "<= 5.0.7", fixed: "1.1.17, 5.0.8", yes: "1.1.16 1.2.0 2.0.0 5.0.7", no: "5.0.8", unknown: "1.1.17 1.1.18"},
		{affected: "<= 1.2.0", fixed: "1.3.0", yes: "1.2.0", no: "1.3.0", unknown: "1.2.5"},
		{affected: "< 1.2.5", fixed: "1.2.5, 2.0.3", yes: "1.2.4 2.0.1", no: "1.2.5 2.0.3"},
		{affected: ">= 2.0.0, < 2.0.3", fixed: "1.2.5, 2.0.3", yes: "1.2.4 2.0.1", no: "1.1 1.2.5"},
		{affected: ">= 1.2.3, < 1.2.5", fixed: "1.2.5", yes: "1.2.4", no: "1.2.1"},
		{affected: ">= 1.2.1", fixed: "1.2.1", no: "1.1", unknown: "1.2.0"},
		{affected: "< 2.0.0", fixed: "2.0.0", no: "2.0.0+7", unknown: "2.0.0-p3 v2.0.0-0.20261201000000-abcdef123456"},
		{affected: "<= 1.2.0", unknown: "1.2.0-1"},
		{affected: "< 1.2.0+fork.10", yes: "1.2.0+fork.9", no: "1.2.0+fork.10"},
		{affected: "*", yes: "0.1 99"},
		{affected: "none", no: "1.0"},
		{affected: "", fixed: "1.2", unknown: "1.0 1.3"},
		{affected: "before the fix in March", unknown: "1.0"},
		{affected: "< 4f2a9c1", fixed: "4f2a9c1", unknown: "1.0 5.0"},
		{affected: "<= 1234567", unknown: "1.0"},
		{affected: ">= 2026-01-15", unknown: "1.0"},
		{affected: "< 0.0.0-20260115", unknown: "1.0"},
		{affected: "< 1,5", unknown: "1.2"},
		{affected: "0", unknown: "1.2"},
		{affected: ">= 0, < 2026.1.15", yes: "2025.12", no: "2026.2"},
		{affected: "< 1.2", no: "8", unknown: "4f2a9c1 20260115 2026-01-15 v0.0.0-20260115-abcdef"},
		{affected: "^1.2.0", unknown: "1.2.0 1.3"},
		{affected: "< 1.2 on Windows", unknown: "1.0 1.3"},
	} {
		for want, versions := range map[Verdict]string{Affected: tt.yes, NotAffected: tt.no, Unknown: tt.unknown} {
			for version := range strings.FieldsSeq(versions) {
				got, _ := parseEntry(catalog.Advisory{Affected: tt.affected, Fixed: tt.fixed}).match(newCandidate(version))
				expectVerdict(t, want, got, fmt.Sprintf("%s in %q, fixed in %q", version, tt.affected, tt.fixed))
			}
		}
	}
}

func TestSecurityOfAVersion(t *testing.T) {
	entry := func(id, name, affected, fixed string) Advisory {
		return Advisory{catalog.Advisory{ID: id, Affected: affected, Fixed: fixed}, name}
	}
	read := func(list ...Advisory) *List { return &List{Advisories: list, AdvisoriesRead: true} }
	for name, tt := range map[string]struct {
		list *List
		own  []catalog.Advisory

		verdict Verdict
		ids     string // of the advisories that affect the version
		fixed   string
	}{
		"nothing was read":       {verdict: Unknown},
		"only releases are read": {list: new(List), verdict: Unknown},
		"no advisories":          {list: read(), verdict: NotAffected},
		"the last repair": {
			list:    read(entry("A", "", "< 1.2", ""), entry("B", "", "<= 1.3", "1.3.1"), entry("C", "", "< 1.0", "")),
			verdict: Affected, ids: "B A", fixed: "1.3.1",
		},
		"an earlier repair":  {list: read(entry("A", "", "< 1.4", ""), entry("B", "", "< 1.2", "")), verdict: Affected, ids: "A B", fixed: "1.4"},
		"the nearest repair": {list: read(entry("A", "", "< 1.2", "2.0.1, 1.2")), verdict: Affected, ids: "A", fixed: "1.2"},
		"a line that has it again": {
			list:    read(entry("A", "", "<= 3.1.0", "3.1.1, 1.1.7"), entry("B", "", "< 3.0.0", "3.0.0")),
			verdict: Affected, ids: "B A", fixed: "3.1.1",
		},
		"two ranges of one":     {list: read(entry("A", "", "< 1.2", ""), entry("A", "", "1.1", "")), verdict: Affected, ids: "A", fixed: "1.2"},
		"added, none were read": {list: new(List), own: []catalog.Advisory{{ID: "X", Affected: "1.0"}}, verdict: Unknown},
		"one of several products": {
			list:    &List{Advisories: []Advisory{entry("A", "sdk", "< 2", "")}, AdvisoriesRead: true, Releases: []Release{{Tag: "sdk@1.0"}}},
			verdict: Unknown,
		},
		"one isn't repaired": {
			list: read(entry("A", "", "< 1.2", ""), entry("B", "", ">= 1", ""), entry("C", "", "< 2", "")), verdict: Affected, ids: "B A C",
		},
		"one is unclear":         {list: read(entry("A", "", "< 1.0", ""), entry("B", "", "some", "")), verdict: Unknown},
		"a module path":          {list: read(entry("A", "github.com/acme/rocket/v2", "< 1.0", ""), entry("A", "@acme/sdk", "< 9", "")), verdict: NotAffected},
		"other packages only":    {list: read(entry("A", "sdk", "< 1.0", ""), entry("A", "ui", "< 9", "")), verdict: Unknown},
		"another name":           {list: read(entry("A", "Rocket Server", "< 2", "")), verdict: Affected, ids: "A", fixed: "2"},
		"corrected":              {list: read(entry("A", "", "< 2", "")), own: []catalog.Advisory{{ID: "A", Affected: "none"}}, verdict: NotAffected},
		"added before a reading": {own: []catalog.Advisory{{ID: "X", Affected: "1.1", Fixed: "1.1.1"}}, verdict: Affected, ids: "X", fixed: "1.1.1"},
	} {
		k := Known{Package: &catalog.Package{Name: "rocket", Advisories: tt.own}, Project: "https://github.com/acme/rocket", Before: "v", List: tt.list}
		s := k.Matcher().Security("1.1")
		ids := []string{}
		for _, a := range s.Advisories {
			ids = append(ids, a.ID)
		}

		expectVerdict(t, tt.verdict, s.Verdict, name)
		assert.Equal(t, tt.ids, strings.Join(ids, " "), "%s: advisories", name)
		assert.Equal(t, tt.fixed, s.Fixed, "%s: recommended version", name)
	}

	for name, tt := range map[string]struct {
		k    Known
		want Verdict
	}{
		"own advisories at a host without any": {Known{Package: &catalog.Package{Advisories: []catalog.Advisory{{ID: "X", Affected: "1.0"}}}, Project: "https://tea.test/a/r", List: new(List)}, NotAffected},
		"none at such a host":                  {Known{Package: new(catalog.Package), Project: "https://tea.test/a/r", List: new(List)}, Unknown},
		"no project":                           {Known{Package: new(catalog.Package)}, Unknown},
		"named as the product":                 {Known{Package: &catalog.Package{Name: "tools"}, Project: gitHub + "a/r", Before: "cli@", List: read(entry("A", "r", "< 1", ""), entry("A", "cli", "< 2", ""))}, Affected},
		"named as the repository":              {Known{Package: &catalog.Package{Name: "tools"}, Project: gitHub + "a/r", List: read(entry("A", "r", "< 1", ""), entry("A", "cli", "< 2", ""))}, NotAffected},
	} {
		if got := tt.k.Matcher().Security("1.1").Verdict; got != tt.want {
			t.Errorf("%s: got %d, want %d", name, got, tt.want)
		}
	}
}

func FuzzMatch(f *testing.F) {
	f.Add(">= 1.0, < 1.2 || 2.x", "1.2", "1.1")
	f.Fuzz(func(_ *testing.T, affected, fixed, version string) {
		parseEntry(catalog.Advisory{Affected: affected, Fixed: fixed}).match(newCandidate(version))
	})
}

func TestWithdrawnRepairIsNotRecommended(t *testing.T) {
	p := &catalog.Package{
		Advisories: []catalog.Advisory{{ID: "A-1", Affected: "< 1.2.1", Fixed: "1.2.1"}},
		Withdrawn:  []catalog.Withdrawal{{Version: "1.2.1"}},
	}
	list := &List{Releases: []Release{{Tag: "v1.3.0"}, {Tag: "v1.2.2"}, {Tag: "v1.2.1"}, {Tag: "v1.2.0"}}}

	got := (Known{Package: p, Before: "v", List: list}).Matcher().Security("1.2.0")
	expectVerdict(t, Affected, got.Verdict, "1.2.0")
	assert.Equal(t, "1.2.2", got.Fixed, "recommended version")
}
