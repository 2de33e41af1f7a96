package display

import (
	"fmt"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestNumbers(t *testing.T) {
	for n, want := range map[int64][2]string{
		0:             {"0", "0"},
		999:           {"999", "999"},
		1_000:         {"1,000", "1,000"},
		9_999:         {"9,999", "9,999"},
		10_000:        {"10,000", "10k"},
		12_345:        {"12,345", "12.3k"},
		999_999:       {"999,999", "1M"},
		999_499:       {"999,499", "999k"},
		11_795:        {"11,795", "11.8k"},
		11_250:        {"11,250", "11.3k"},
		99_950:        {"99,950", "100k"},
		1<<63 - 1:     {"9,223,372,036,854,775,807", "9.22E"},
		2_214_000:     {"2,214,000", "2.21M"},
		1_000_000_000: {"1,000,000,000", "1B"},
		-1_234_567:    {"−1,234,567", "-1.23M"},
	} {
		if got := [2]string{Number(n), Compact(n)}; got != want {
			t.Errorf("%d: %q, want %q", n, got, want)
		}
	}
}

func TestTexts(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 30, 0, 0, time.FixedZone("", 3600)) // 2025 in UTC
	for _, c := range [][2]string{
		{Duration(400 * time.Millisecond), "0.4 s"},
		{Duration(10 * time.Second), "10 s"},
		{Duration(119 * time.Second), "119 s"},
		{Duration(2 * time.Minute), "2 min"},
		{Duration(2 * time.Hour), "2 h"},
		{Duration(47 * time.Hour), "47 h"},
		{Duration(48 * time.Hour), "2 d"},
		{Bytes(9), "9 B"},
		{Bytes(1000), "1.0 kB"},
		{Bytes(12_400_000), "12 MB"},
		{Percent(0, 0), "0%"},
		{Percent(1, 101), "<1%"},
		{Percent(1, 100), "1%"},
		{Percent(2, 3), "67%"},
		{Percent(999, 1000), ">99%"},
		{Percent(7, 7), "100%"},
		{Plural(1, "day", "days"), "1 day"},
		{Plural(0, "day", "days"), "0 days"},
		{Plural(2000, "day", "days"), "2,000 days"},
		{Enumerate([]string{"a"}, "or"), "a"},
		{Enumerate([]string{"a", "b"}, "or"), "a or b"},
		{Enumerate([]string{"a", "b", "c"}, "and"), "a, b and c"},
		{CodeOf("country", "germany"), "DE"},
		{CodeOf("country", "de"), "DE"},
		{CodeOf("type", "Pull"), "manifest-fetch"},
		{CodeOf("type", "signup"), "signup"},
		{Name("type", "manifest-fetch"), "pull"},
		{fmt.Sprint(CodeColumns([]string{"bot", "country", "version", "sender"})), "[1 3]"},
		{PackagePath(&catalog.Package{Owner: "acme", Type: catalog.Docker, Name: "a/b?c"}), "/packages/acme/docker/a/b%3Fc"},
		{PackagePath(&catalog.Package{Owner: "acme", Type: catalog.File, Name: "a/../b"}), "/packages/acme/file/a%2F..%2Fb"},
		{PackagePath(&catalog.Package{Owner: "acme", Type: catalog.File, Name: "a/./b"}), "/packages/acme/file/a%2F.%2Fb"},
		{PackagePath(&catalog.Package{Owner: "acme", Type: catalog.File, Name: "a//b"}), "/packages/acme/file/a%2F%2Fb"},
		{ReleasesPath(&catalog.Package{ID: "p", Name: "rocket"}), "/releases?package=p"},
		{URL("/top", nil), "/top"},
		{URL("/top", [][2]string{{"client!", "a&b!"}, {"c d", ""}}), "/top?client!=a%26b%21&c+d="},
		{Capital(""), ""},
		{Capital("a b"), "A b"},
		{Day(now, now), "31 Dec"},
		{Day(now.Add(time.Hour), now), "1 Jan 2026"},
	} {
		if c[0] != c[1] {
			t.Errorf("text formatted for display: got %q, want %q", c[0], c[1])
		}
	}
	for i, kind := range PackageTypes {
		if got := HasReleases(&catalog.Package{Type: kind}); got != (i < 3) { // images, files and Python
			t.Errorf("%s has releases: %t", kind, got)
		}
	}
}

func TestCountryNames(t *testing.T) {
	for code, want := range map[string]string{"DE": "Germany", "CI": "Côte d’Ivoire", "HK": "Hong Kong", "ZZ": "ZZ", "": ""} {
		if got := Name("country", code); got != want {
			t.Errorf("%q: %q, want %q", code, got, want)
		}
	}
	if n := len(catalog.CountryNames()); n != 250 {
		t.Errorf("%d countries, want 250", n)
	}
}

func TestDecimals(t *testing.T) {
	for x, want := range map[float64]string{
		0: "0", 100: "100", 1234.5: "1,234.5", -1234.5678: "−1,234.568", 0.1: "0.1", 0.00012345: "0.000123", -0.05: "−0.05", 2.5e12: "2,500,000,000,000",
	} {
		if got := Decimal(x); got != want {
			t.Errorf("%v: got %s, want %s", x, got, want)
		}
	}
}
