package corrections

import (
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// rulesOf returns the rules of a catalog with the owner acme, its package p, and more.
func rulesOf(t *testing.T, more ...catalog.Op) *Rules {
	t.Helper()
	ops := []catalog.Op{
		{Organization: &catalog.Organization{ID: "o", Name: "acme", VariableOverrides: map[string]string{"build": "version", "system": "platform"}}},
		{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "beat", Type: catalog.Event, Routes: []catalog.Route{
			{ID: "1", IncomingPath: "/beat/{email}/{version}"},
			{ID: "2", IncomingPath: "/ping?to={email}"},
		}}},
	}
	store := catalog.NewStore()
	result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local"}, append(ops, more...)...))
	require.NoError(t, result.Err())
	return New(store.View())
}

func variablesOf(pairs ...string) (list []event.Variable) {
	for pair := range slices.Chunk(pairs, 2) {
		list = append(list, event.Variable{Name: pair[0], Value: pair[1]})
	}
	return list
}

func TestExclusionsHaveTheFiltersOfReports(t *testing.T) {
	if got, want := catalog.FilterNames, slicesx.Strings(report.Dimensions()); !slices.Equal(got, want) {
		t.Errorf("the catalog accepts %v, but reports have %v; see catalog.FilterNames and report.LabeledDimensions", got, want)
	}
}

func TestExclusions(t *testing.T) {
	noon := time.Date(2026, 12, 2, 12, 0, 0, 0, time.UTC)
	download := event.Event{
		Time: noon, PackageID: "p", ImportID: "i", Client: "curl", Country: "DE", Version: "v1.2.3", Variables: variablesOf("env", "test"),
	}
	for name, test := range map[string]struct {
		exclusion catalog.Exclusion
		want      string
	}{
		"one of several values":            {catalog.Exclusion{Query: "client=pip&client=CURL"}, event.ByQuery},
		"all filters must match":           {catalog.Exclusion{Query: "client=curl&country=FR"}, ""},
		"a country by its name":            {catalog.Exclusion{Query: "country=Germany"}, event.ByQuery},
		"all but a value":                  {catalog.Exclusion{Query: "client!=curl"}, ""},
		"an unknown value":                 {catalog.Exclusion{Query: "platform="}, event.ByQuery},
		"versions are case-sensitive":      {catalog.Exclusion{Query: "version=V1.2.3"}, ""},
		"a minor version":                  {catalog.Exclusion{Query: "minor_version=1.2"}, event.ByQuery},
		"a variable":                       {catalog.Exclusion{Query: "variable:env=test", PackageID: "p"}, event.ByQuery},
		"the last day is included":         {catalog.Exclusion{From: "2026-12-01", To: "2026-12-02"}, event.ByQuery},
		"the last time is not":             {catalog.Exclusion{To: "2026-12-02T13:00:00+01:00"}, ""},
		"a later day":                      {catalog.Exclusion{From: "2026-12-03"}, ""},
		"its import":                       {catalog.Exclusion{Import: "i"}, event.ByImport},
		"another import":                   {catalog.Exclusion{Import: "j"}, ""},
		"a range excludes no stored event": {catalog.Exclusion{CIDR: "0.0.0.0/0"}, ""},
	} {
		test.exclusion.ID, test.exclusion.Owner = "x", "acme"
		rules := rulesOf(t, catalog.Op{Exclusion: &test.exclusion})

		ours, theirs := download, download
		rules.Judge(&ours, "acme", "")
		rules.Judge(&theirs, "other", "")
		assert.Equal(t, test.want, ours.Exclusion, "%s: exclusion of the owner's event", name)
		assert.Empty(t, theirs.Exclusion, "%s: exclusion of another owner's event", name)
	}
}

func TestAddressesStayExcluded(t *testing.T) {
	rules := rulesOf(t, catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", CIDR: "192.0.2.7/24", To: "2026-12-31"}})
	for _, test := range []struct {
		owner, address string
		year           int
		want           string
	}{
		{owner: "acme", address: "192.0.2.200", year: 2026, want: event.ByCIDR},
		{owner: "acme", address: "192.0.3.1", year: 2026, want: ""},
		{owner: "acme", address: "192.0.2.200", year: 2027, want: ""},
		{owner: "other", address: "192.0.2.200", year: 2026, want: ""},
	} {
		e := &event.Event{Owner: test.owner, Time: time.Date(test.year, 6, 1, 0, 0, 0, 0, time.UTC)}
		rules.ExcludeAddress(e, netip.MustParseAddr(test.address))
		rulesOf(t).Judge(e, test.owner, "")
		assert.Equal(t, test.want, e.Exclusion, "exclusion of %s for %s in %d", test.address, test.owner, test.year)
	}
}

func TestNetworksFollowTheirASN(t *testing.T) {
	const cloud, unlisted = 16509, 64500
	entry := catalog.Op{Network: &catalog.Network{ID: "n", Number: cloud, Type: catalog.Business}}
	var (
		none    = judged{}
		hosting = judged{NetworkType: "hosting", Sender: event.Automation}
		holder  = judged{NetworkType: "business", Company: "Holder", Confidence: "high"}
		bought  = judged{NetworkType: "business", Company: "Bought", Confidence: "high"}
		listed  = judged{NetworkType: "education", Company: "Listed", Confidence: "medium"}
	)
	for name, test := range map[string]struct {
		asn               uint32
		source            string
		recorded          judged
		byList, withEntry judged
	}{
		"labelled by the list":               {asn: cloud, source: event.FromList, recorded: listed, byList: hosting, withEntry: holder},
		"labelled by a deleted entry":        {asn: unlisted, source: event.FromCatalog, recorded: bought, byList: none, withEntry: none},
		"labelled by a database":             {asn: cloud, source: event.FromDatabase, recorded: bought, byList: bought, withEntry: bought},
		"labelled by a range":                {asn: cloud, source: event.FromRange, recorded: bought, byList: bought, withEntry: bought},
		"labelled by an import":              {asn: cloud, source: event.FromImport, recorded: bought, byList: bought, withEntry: bought},
		"of an earlier release, no type":     {asn: cloud, recorded: none, byList: hosting, withEntry: holder},
		"of an earlier release, by the list": {asn: unlisted, recorded: listed, byList: none, withEntry: none},
		"of an earlier release, otherwise":   {asn: cloud, recorded: bought, byList: bought, withEntry: holder},
		"a sender that doesn't follow stays": {
			asn: cloud, source: "",
			recorded:  judged{Sender: event.Person},
			byList:    judged{NetworkType: "hosting", Sender: event.Person},
			withEntry: judged{NetworkType: "business", Company: "Holder", Confidence: "high", Sender: event.Person},
		},
	} {
		e := &event.Event{ASN: test.asn, NetworkOwner: "Holder", NetworkSource: test.source, ClientClass: "client"}
		test.recorded.set(e)

		recorded := rulesOf(t, entry).Judge(e, "acme", "")
		if got := judgedOf(e); got != test.withEntry {
			t.Errorf("%s, with an entry: got %+v, want %+v", name, got, test.withEntry)
		}
		rulesOf(t).Judge(e, "acme", recorded)
		if got := judgedOf(e); got != test.byList {
			t.Errorf("%s, after the entry was deleted: got %+v, want %+v", name, got, test.byList)
		}
	}
}

func TestCorrectedEntryTakesItsDomainAlong(t *testing.T) {
	e := &event.Event{ASN: 64500, NetworkOwner: "Holder", NetworkSource: event.FromCatalog, Company: "Wrong", CompanyDomain: "wrong.example"}
	rulesOf(t, catalog.Op{Network: &catalog.Network{ID: "n", Number: 64500, Type: catalog.Business}}).Judge(e, "acme", "")
	assert.Equal(t, "Holder", e.Company, "Company")
	assert.Empty(t, e.CompanyDomain, "CompanyDomain")
}

func TestOverridesFillOnlyEmptyVersionsOutsideOfPulls(t *testing.T) {
	for _, test := range []struct{ kind, version, want string }{
		{event.Custom, "", "7"},
		{event.Custom, "1.0", "1.0"},
		{event.ManifestFetch, "", ""},
	} {
		e := &event.Event{Type: test.kind, Version: test.version, Variables: variablesOf("build", "7")}
		rulesOf(t).Judge(e, "acme", "")
		assert.Equal(t, test.want, e.Version, "version of a %s event that was recorded with %q", test.kind, test.version)
	}
}

func TestErasures(t *testing.T) {
	for name, test := range map[string]struct {
		variable     string
		before, want event.Event
	}{
		"a path becomes its template": {
			variable: "email",
			before:   event.Event{Path: "/beat/a%40b.example/1.0", Version: "1.0", Variables: variablesOf("email", "a@b.example", "version", "1.0")},
			want:     event.Event{Path: "/beat/{email}/{version}", Version: "1.0", Variables: variablesOf("version", "1.0")},
		},
		"the path of a deleted route loses the value": {
			variable: "email",
			before:   event.Event{Path: "/old/a%40b.example", Page: "a@b.example", Variables: variablesOf("email", "a@b.example")},
			want:     event.Event{Path: "/old/{email}", Variables: []event.Variable{}},
		},
		"a part of a segment is a coincidence": {
			variable: "email",
			before:   event.Event{Path: "/ping", Variables: variablesOf("email", "p")},
			want:     event.Event{Path: "/ping", Variables: []event.Variable{}},
		},
		"an equal version from the file's name stays": {
			variable: "from",
			before:   event.Event{Path: "/rocket-1.2.0.tgz", Version: "1.2.0", Variables: variablesOf("from", "1.2.0")},
			want:     event.Event{Path: "/rocket-1.2.0.tgz", Version: "1.2.0", Variables: []event.Variable{}},
		},
		"the referring page loses the value": {
			variable: "email",
			before:   event.Event{Referer: "https://a.example/?to=a%40b.example&l=de", Page: "/?to=a@b.example", Variables: variablesOf("email", "a@b.example")},
			want:     event.Event{Referer: "https://a.example/?l=de", Page: "/", Variables: []event.Variable{}},
		},
		"a version from the variable is cleared": {
			variable: "build",
			before:   event.Event{Version: "7", Variables: variablesOf("build", "7")},
			want:     event.Event{Variables: []event.Variable{}},
		},
		"an equal version from the usual variable stays": {
			variable: "build",
			before:   event.Event{Version: "7", Variables: variablesOf("build", "7", "version", "7")},
			want:     event.Event{Version: "7", Variables: variablesOf("version", "7")},
		},
		"a platform from the variable is cleared": {
			variable: "system",
			before:   event.Event{Platform: "linux", Arch: "arm64", Variables: variablesOf("system", "linux-aarch64")},
			want:     event.Event{Variables: []event.Variable{}},
		},
		"so is one from os": {
			variable: "os",
			before:   event.Event{Platform: "macos", Variables: variablesOf("os", "Darwin")},
			want:     event.Event{Variables: []event.Variable{}},
		},
		"an equal platform from elsewhere stays": {
			variable: "note",
			before:   event.Event{Platform: "linux", Variables: variablesOf("note", "linux")},
			want:     event.Event{Platform: "linux", Variables: []event.Variable{}},
		},
	} {
		rules := rulesOf(t, catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: test.variable}})
		ours, theirs := test.before, test.before
		ours.PackageID, test.want.PackageID = "p", "p"

		recorded := rules.Judge(&ours, "acme", "")
		assert.Empty(t, recorded, "%s: recorded labels", name)
		assert.Equal(t, test.want, ours, "%s: event after the erasure", name)

		if rules.Erase(&theirs); !reflect.DeepEqual(theirs, test.before) {
			t.Errorf("%s: another package's event became %+v", name, theirs)
		}
	}
}
