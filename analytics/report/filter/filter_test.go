package filter

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestNewQueriesAreTranslatedOrRefused(t *testing.T) {
	for query, want := range map[string]string{
		"client%21=a%20b&version=":        "client%21=a%20b&version=",
		"country=xk&major_version=v2":     "country=XK&major_version=2",
		"minor_version=nightly":           "minor_version=nightly",
		"type=Pull":                       "type=pull&type=manifest-fetch",
		"type=manifest-fetch&type=pull":   "type=manifest-fetch&type=pull",
		"platform=SunOS":                  "platform=sunos&platform=solaris&platform=illumos",
		"platform=solaris&platform=sunos": "platform=solaris&platform=illumos&platform=sunos",
		"platform=aarch64":                "filter by arch arm64",
		"platform!=Unknown":               "leave the value empty",
		"arch=none":                       "leave the value empty",
		"version=%ff":                     "encode it as UTF-8",
		"version=%zz":                     errSyntax.Error(),
		"version!=All+others":             errOthers.Error(),
	} {
		got, err := Reader{}.Exclusion(query)
		if got != want && !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("%s: got %q, %v, want %q", query, got, err, want)
		}
	}
}

func TestSynonymsAreNotShown(t *testing.T) {
	for query, want := range map[string][]string{
		"platform=sunos&platform=linux":   {"sunos", "linux"},
		"platform=solaris":                {"solaris"},
		"platform=illumos&platform=sunos": {"illumos"},
		"type=manifest-fetch&type=pull":   {"pull"},
	} {
		parameters, _ := url.ParseQuery(query)
		filters, _ := Reader{}.URL(parameters)
		assert.Equal(t, want, Shown(filters[0]), query)
	}
}

func TestSegmentsThatWouldLoseFiltersAreRefused(t *testing.T) {
	values, filters := url.Values{}, url.Values{}
	for i := range MaxValues + 1 {
		values.Add("version", fmt.Sprint(i))
		filters.Add(fmt.Sprint("variable:v", i), "1")
	}
	for _, query := range []string{values.Encode(), filters.Encode(), "client=uv&page=" + strings.Repeat("x", MaxBytes+1)} {
		if _, _, err := (Reader{}).Segment(query, false); !errors.Is(err, errTooLarge) {
			t.Errorf("%.40s: got %v, want %v", query, err, errTooLarge)
		}
	}
}

func TestOnlyValuesThatNeverMatchAreMistakes(t *testing.T) {
	for query, want := range map[string]int{
		"country=Norway&country=se&sender=PERSON&platform=Linux&type=pull": 0,
		"platform=solaris&platform=&package=gone&version=darwin":           0,
		"platform=osx&arch=x64&major_version=v1":                           3,
		"platform!=linux,macos&arch=386,arm&client=+uv&platform=imac21,1":  3,
		"sender!=robot&client=All+others":                                  2,
	} {
		if got := ExclusionMistakes(query); len(got) != want {
			t.Errorf("%s: got %v, want %d mistakes", query, got, want)
		}
	}
}

func TestPackagesInFilters(t *testing.T) {
	store := catalog.NewStore()
	for _, op := range []catalog.Op{
		{Organization: &catalog.Organization{ID: "acme", Name: "acme"}},
		{Package: &catalog.Package{ID: "p-file", Owner: "acme", Name: "kite", Type: catalog.File}},
		{Package: &catalog.Package{ID: "p-npm", Owner: "acme", Name: "kite", Type: catalog.NPM}},
		{Package: &catalog.Package{ID: "p-short", Owner: "acme", Name: "cli", Type: catalog.NPM}},
		{Package: &catalog.Package{ID: "p-long", Owner: "acme", Name: "npm/cli", Type: catalog.NPM}},
		{Package: &catalog.Package{ID: "p-like-hidden", Owner: "acme", Name: "npm/hidden", Type: catalog.NPM}},
		{Package: &catalog.Package{ID: "p-like-id", Owner: "acme", Name: "p-npm", Type: catalog.NPM}},
		{Package: &catalog.Package{ID: "p-hidden", Owner: "acme", Name: "hidden", Type: catalog.NPM}},
		{Package: &catalog.Package{ID: "p-gone", Owner: "acme", Name: "gone", Type: catalog.NPM}},
		{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "p-gone"}},
	} {
		result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, op))
		require.NoError(t, result.Err())
	}

	for _, c := range []struct{ owner, text, want string }{
		{"acme", "npm/kite", "p-npm"},
		{"", "file/kite", "p-file"},
		{"acme", "p-gone", "p-gone"},
		{"acme", "kite", ""},
		{"acme", "npm/cli", ""},
		{"acme", "cli", "p-short"},
		{"acme", "npm/npm/cli", "p-long"},
		{"acme", "npm/hidden", "p-like-hidden"},
		{"acme", "p-npm", "p-npm"}, // as a stored filter has it
		{"acme", "hidden", ""},
		{"acme", "p-hidden", ""},
		{"orbit", "p-npm", ""},
		{"orbit", "p-gone", ""},
	} {
		packages := &Packages{View: store.View(), Owner: c.owner, Visible: func(p *catalog.Package) bool { return p.ID != "p-hidden" }}
		got, err := packages.filterID(c.text)
		assert.Equal(t, c.want, got, "%s of %q", c.text, c.owner)
		if c.want == "" {
			assert.Error(t, err, "%s of %q", c.text, c.owner)
		} else {
			assert.NoError(t, err, "%s of %q", c.text, c.owner)
		}
	}
}

// An export has the translated query, and must mean the same on another cluster.
func FuzzTranslatingTwiceChangesNothing(f *testing.F) {
	f.Add("platform=Illumos&type!=View&country=uk&arch=armv7&minor_version=v1.2")
	f.Add("variable:x!!=1&&sender=people&city")
	f.Fuzz(func(t *testing.T, query string) {
		stored, err := Reader{}.Exclusion(query)
		if err != nil {
			return
		}
		again, err := Reader{}.Exclusion(stored)
		assert.Equal(t, stored, again, "second translation of %q (error: %v)", query, err)
		assert.Empty(t, ExclusionMistakes(stored), "mistakes in %q, the translation of %q", stored, query)
	})
}
