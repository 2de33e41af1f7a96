package display

import (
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
		999_999:       {"999,999", "999k"}, // rounded down
		2_214_000:     {"2,214,000", "2.21M"},
		1_000_000_000: {"1,000,000,000", "1B"},
		-1_234_567:    {"−1,234,567", "-1.23M"},
	} {
		if got := [2]string{Number(n), Compact(n)}; got != want {
			t.Errorf("%d: %q, want %q", n, got, want)
		}
	}
}

func TestDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{
		400 * time.Millisecond: "0.4 s",
		42 * time.Second:       "42 s",
		5 * time.Minute:        "5 min",
		30 * time.Hour:         "30 h",
		12 * 24 * time.Hour:    "12 d",
	} {
		if got := Duration(d); got != want {
			t.Errorf("%s: %q, want %q", d, got, want)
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
