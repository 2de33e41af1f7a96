package releases

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestVersionsAreMatchedWithRanges(t *testing.T) {
	for _, tt := range []struct{ affected, fixed, yes, no, unknown string }{
		{">= 1.0, < 1.2", "1.2", "1.0 v1.1.9 1.2.0-rc.1", "0.9 1.0.0-beta 1.2 1.2.0 1.10", "main (devel)"},
		{"<= 6.0.0, >= 1.0.0", "6.0.1", "1.0.0 6.0.0", "0.1 6.0.1", ""},
		{">=1.0 <1.2", "", "1.1", "1.2", ""},
		{">= 1.0 && < 1.2 || >= 2.0 && < 2.0.3", "1.2, 2.0.3", "1.1 2.0.2", "1.2 1.9 2.0.3", ""},
		{">= 1.0, < 1.2, >= 2.0, < 2.1", "", "1.1 2.0", "0.1 1.5 2.1", ""},
		{"< 1.2.5, < 2.0.3", "1.2.5, 2.0.3", "1.0 1.2.4 2.0.1", "2.0.3", "1.2.6"},
		{"<= 8", "", "7.9 8 8.0.0", "9.0", "8.1"},
		{"< 8", "", "7.9", "8.0 8.1", ""},
		{"< 1.2, >= 1.2, < 1.4", "", "1.3", "1.4", ""},
		{"< 1.2.5", "1.2.5, 3.0.1", "", "2.0", ""},
		{"1.2.0, 1.2.1", "1.2.2", "1.2.0 v1.2.1", "1.1 1.2.2", ""},
		{"= 1.4.2", "", "1.4.2", "1.4.1 1.4.3", ""},
		{"1.x", "2.0", "1.0 1.9.3", "0.9 2.0", ""},
		{"1.0.0 - 1.3.0", "1.3.1", "1.0.0 1.3.0", "0.9 1.3.1", ""},
		{"v1.0.0-v1.3.0", "", "1.2", "1.4", ""},
		{">= 2.0.0-beta.2, < 2.0.0-rc.10", "", "2.0.0-beta.10 2.0.0-rc.9", "2.0.0-beta.1 2.0.0-rc.10 2.0.0", ""},
		{"< 2.0rc1", "", "1.9 2.0b3", "2.0rc1 2.0", ""},
		{">= 1.0", "1.5", "1.4", "0.9", "1.5 2.0"}, // open although repaired
		{"<= 5.0.7", "1.1.17, 5.0.8", "1.1.16 1.2.0 2.0.0 5.0.7", "5.0.8", "1.1.17 1.1.18"},
		{"<= 1.2.0", "1.3.0", "1.2.0", "1.3.0", "1.2.5"},
		{"< 1.2.5", "1.2.5, 2.0.3", "1.2.4 2.0.1", "1.2.5 2.0.3", ""},
		{">= 2.0.0, < 2.0.3", "1.2.5, 2.0.3", "1.2.4 2.0.1", "1.1 1.2.5", ""},
		{">= 1.2.3, < 1.2.5", "1.2.5", "1.2.4", "1.2.1", ""},
		{">= 1.2.1", "1.2.1", "", "1.1", "1.2.0"},
		{"< 2.0.0", "2.0.0", "", "2.0.0+7", "2.0.0-p3 v2.0.0-0.20261201000000-abcdef123456"},
		{"<= 1.2.0", "", "", "", "1.2.0-1"},
		{"< 1.2.0+fork.10", "", "1.2.0+fork.9", "1.2.0+fork.10", ""},
		{"*", "", "0.1 99", "", ""},
		{"none", "", "", "1.0", ""},
		{"", "1.2", "", "", "1.0 1.3"},
		{"before the fix in March", "", "", "", "1.0"},
		{"< 4f2a9c1", "4f2a9c1", "", "", "1.0 5.0"},
		{"<= 1234567", "", "", "", "1.0"},
		{">= 2026-01-15", "", "", "", "1.0"},
		{"< 0.0.0-20260115", "", "", "", "1.0"},
		{"< 1,5", "", "", "", "1.2"},
		{"0", "", "", "", "1.2"},
		{">= 0, < 2026.1.15", "", "2025.12", "2026.2", ""},
		{"< 1.2", "", "", "8", "4f2a9c1 20260115 2026-01-15 v0.0.0-20260115-abcdef"},
		{"^1.2.0", "", "", "", "1.2.0 1.3"},
		{"< 1.2 on Windows", "", "", "", "1.0 1.3"},
	} {
		for want, versions := range map[Verdict]string{Affected: tt.yes, NotAffected: tt.no, Unknown: tt.unknown} {
			for version := range strings.FieldsSeq(versions) {
				if got, _ := parseEntry(catalog.Advisory{Affected: tt.affected, Fixed: tt.fixed}).match(newCandidate(version)); got != want {
					t.Errorf("%s in %q, fixed in %q: got %d, want %d", version, tt.affected, tt.fixed, got, want)
				}
			}
		}
	}
}

func TestSecurityOfAVersion(t *testing.T) {
	entry := func(id, name, affected, fixed string) Advisory {
		return Advisory{catalog.Advisory{ID: id, Affected: affected, Fixed: fixed}, name}
	}
	read := func(list ...Advisory) *List { return &List{Advisories: list, AdvisoriesRead: true} }
	const unknown, safe = "1 [] ", "0 [] "
	for name, tt := range map[string]struct {
		list *List
		own  []catalog.Advisory
		want string
	}{
		"nothing was read":         {nil, nil, unknown},
		"only releases are read":   {new(List), nil, unknown},
		"there are none":           {read(), nil, safe},
		"the last repair":          {read(entry("A", "", "< 1.2", ""), entry("B", "", "<= 1.3", "1.3.1"), entry("C", "", "< 1.0", "")), nil, "2 [B A] 1.3.1"},
		"an earlier repair":        {read(entry("A", "", "< 1.4", ""), entry("B", "", "< 1.2", "")), nil, "2 [A B] 1.4"},
		"the nearest repair":       {read(entry("A", "", "< 1.2", "2.0.1, 1.2")), nil, "2 [A] 1.2"},
		"a line that has it again": {read(entry("A", "", "<= 3.1.0", "3.1.1, 1.1.7"), entry("B", "", "< 3.0.0", "3.0.0")), nil, "2 [B A] 3.1.1"},
		"two ranges of one":        {read(entry("A", "", "< 1.2", ""), entry("A", "", "1.1", "")), nil, "2 [A] 1.2"},
		"added, none were read":    {new(List), []catalog.Advisory{{ID: "X", Affected: "1.0"}}, unknown},
		"one of several products":  {&List{Advisories: []Advisory{entry("A", "sdk", "< 2", "")}, AdvisoriesRead: true, Releases: []Release{{Tag: "sdk@1.0"}}}, nil, unknown},
		"one isn't repaired":       {read(entry("A", "", "< 1.2", ""), entry("B", "", ">= 1", ""), entry("C", "", "< 2", "")), nil, "2 [B A C] "},
		"one is unclear":           {read(entry("A", "", "< 1.0", ""), entry("B", "", "some", "")), nil, unknown},
		"a module path":            {read(entry("A", "github.com/acme/rocket/v2", "< 1.0", ""), entry("A", "@acme/sdk", "< 9", "")), nil, safe},
		"other packages only":      {read(entry("A", "sdk", "< 1.0", ""), entry("A", "ui", "< 9", "")), nil, unknown},
		"another name":             {read(entry("A", "Rocket Server", "< 2", "")), nil, "2 [A] 2"},
		"corrected":                {read(entry("A", "", "< 2", "")), []catalog.Advisory{{ID: "A", Affected: "none"}}, safe},
		"added before a reading":   {nil, []catalog.Advisory{{ID: "X", Affected: "1.1", Fixed: "1.1.1"}}, "2 [X] 1.1.1"},
	} {
		k := Known{Package: &catalog.Package{Name: "rocket", Advisories: tt.own}, Product: Product{Project: "https://github.com/acme/rocket", Before: "v"}, List: tt.list}
		s := k.Matcher().Security("1.1")
		ids := []string{}
		for _, a := range s.Advisories {
			ids = append(ids, a.ID)
		}
		if got := fmt.Sprint(s.Verdict, " ", ids, " ", s.Fixed); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
	for name, tt := range map[string]struct {
		k    Known
		want Verdict
	}{
		"own advisories at a host without any": {Known{Package: &catalog.Package{Advisories: []catalog.Advisory{{ID: "X", Affected: "1.0"}}}, Product: Product{Project: "https://tea.test/a/r"}, List: new(List)}, NotAffected},
		"none at such a host":                  {Known{Package: new(catalog.Package), Product: Product{Project: "https://tea.test/a/r"}, List: new(List)}, Unknown},
		"no project":                           {Known{Package: new(catalog.Package)}, Unknown},
		"named as the product":                 {Known{Package: &catalog.Package{Name: "tools"}, Product: Product{Project: gitHub + "a/r", Before: "cli@"}, List: read(entry("A", "r", "< 1", ""), entry("A", "cli", "< 2", ""))}, Affected},
		"named as the repository":              {Known{Package: &catalog.Package{Name: "tools"}, Product: Product{Project: gitHub + "a/r"}, List: read(entry("A", "r", "< 1", ""), entry("A", "cli", "< 2", ""))}, NotAffected},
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

	if got := (Known{Package: p, Product: Product{Before: "v"}, List: list}).Matcher().Security("1.2.0"); got.Verdict != Affected || got.Fixed != "1.2.2" {
		t.Errorf("got %+v", got)
	}
}
