package company

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// shownNames has recorded names and what is shown for them. An empty text is the recorded name.
var shownNames = map[string]string{
	// Handles and trade names.
	"AS64500 - EXAMPLE PERU S.A.C.":             "EXAMPLE PERU",
	"EXMPL-AS-AP - Example Foods Pty Ltd":       "Example Foods",
	"Example-Net-AS Example Foods SARL":         "Example Foods",
	"Example Foods Ltd - Example Foods Ltd":     "Example Foods",
	"EXAMPLE-AS":                                "EXAMPLE",
	"Kim Sample trading as Example Foods":       "Example Foods",
	"AS64500":                                   "",
	"U-NEXT Example":                            "",
	"EXAMPLE - Galenski Laboratorij":            "",
	"Ministry of Examples - Department of Data": "",

	// Legal forms.
	"Example, Inc.":                        "Example",
	"Example Co.,Ltd.":                     "Example",
	"Example GmbH & Co. KG":                "Example",
	"Example (Pty) Ltd":                    "Example",
	"Example Sp. z o.o.":                   "Example",
	"Example Spółka Akcyjna":               "Example",
	"Example Société Anonyme":              "Example",
	"Example d. d.":                        "Example",
	"Example A/S":                          "Example",
	"EXAMPLE S.A. DE C.V.":                 "EXAMPLE",
	"EXAMPLE LTDA - ME":                    "EXAMPLE",
	"S.C. Example S.R.L.":                  "Example",
	"PT. Bank Example Tbk.":                "Bank Example",
	"Smith & Co., Inc.":                    "Smith",
	`Public Joint-Stock Company "Example"`: "Example",
	`LLC "Asset fund "Example"`:            "Asset fund Example",
	"ООО «Пример»":                         "Пример",

	// Words that look like forms, and names that need theirs.
	"Bank of SA":                          "",
	"Example Resort & Spa":                "",
	"City of Example, CO":                 "",
	"Example U.S.A., Inc.":                "Example U.S.A.",
	"example.se":                          "",
	"AB Example":                          "",
	"SC Example":                          "",
	"The Limited":                         "",
	"The Aerospace Corporation":           "",
	"Australian Broadcasting Corporation": "",
	"Southern Company":                    "",
	"X Corp.":                             "",
	"LLC":                                 "",
	"...":                                 "",

	// Groups.
	"SIEMENS LTD. CHINA":                          "Siemens",
	"SIEMENS HEALTHCARE PTE.LTD":                  "Siemens Healthineers",
	"FMR-AS4 - FMR LLC":                           "Fidelity Investments",
	"The Goldman Sachs Group, Inc.":               "Goldman Sachs",
	"Bayerische Motoren Werke Aktiengesellschaft": "BMW",
	"BMWCHI":         "",
	"Epic Den Bosch": "",
}

func TestName(t *testing.T) {
	for recorded, want := range shownNames {
		if want == "" {
			want = recorded
		}
		if got := Name(recorded); got != want {
			t.Errorf("%s: got %q, want %q", recorded, got, want)
		}
	}
}

func TestKey(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		same bool
	}{
		{"EXAMPLE FOODS LIMITED", "Example-Foods, Inc.", true},
		{"The Example Company", "Example Co.", true},
		{"Müller & Söhne AG", "Muller and Sohne", true},
		{"Facebook, Inc.", "Meta Platforms Ireland Ltd", true},
		{"Example Foods", "Example Bank", false},
		{"Siemens AG", "Siemens Energy AG", false},
		{"...", "???", false},
	} {
		if a, b := Key(tt.a), Key(tt.b); (a == b) != tt.same {
			t.Errorf("%s has the key %q, and %s has %q", tt.a, a, tt.b, b)
		}
	}
}

func TestOnlyGroupsHaveADomain(t *testing.T) {
	for name, want := range map[string]string{"Robert Bosch GmbH": "bosch.com", "Bosch": "bosch.com", "Epic Den Bosch": "", "": ""} {
		if got := Domain(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestMixedCaseIsBetter(t *testing.T) {
	assert.True(t, Better("Example", "EXAMPLE"), "mixed case must be better than capitals")
	assert.False(t, Better("EXAMPLE", "Example"), "capitals must not be better than mixed case")
	assert.False(t, Better("Example", "Example"), "a name must not be better than itself")
}

func TestGroupsFile(t *testing.T) {
	domain := regexp.MustCompile(`^[a-z0-9-]+(\.[a-z]+)+$`)
	previous := ""
	for line := range strings.Lines(groupsFile) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		require.GreaterOrEqual(t, len(fields), 2, "%q needs a name, a tab and a domain", line)
		require.Regexp(t, domain, fields[1], "%q needs a name, a tab and a domain", line)

		name := fields[0]
		if strings.ToLower(name) <= previous {
			t.Errorf("%s must come before %s", name, previous)
		}
		previous = strings.ToLower(name)

		for _, spelling := range append(fields[2:], name) {
			if beginning, ok := strings.CutSuffix(spelling, " *"); ok {
				spelling = beginning + " Example Ltd"
			}
			assert.Equal(t, name, Name(spelling), "shown name of %q", spelling)
			assert.Equal(t, fields[1], Domain(spelling), "domain of %q", spelling)
		}
	}
}

// Links and saved filters have the name that is shown, and must find the recorded one.
func FuzzShownNameKeepsItsKey(f *testing.F) {
	for recorded := range shownNames {
		f.Add(recorded)
	}
	f.Fuzz(func(t *testing.T, recorded string) {
		name := Name(recorded)
		assert.Equal(t, Key(recorded), Key(name), "key of %q, which is shown as %q", recorded, name)
		assert.Equal(t, name, Name(name), "%q is shown as %q, which must be shown unchanged", recorded, name)

		if name == "" && strings.TrimSpace(recorded) != "" {
			t.Errorf("nothing is left of %q", recorded)
		}
	})
}
