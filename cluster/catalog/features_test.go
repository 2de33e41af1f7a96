package catalog

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// featureExamples has operations for each of [features], by its name, and their format. A released format must not change.
var featureExamples = map[string]struct {
	format int
	ops    []Op
}{
	"notes of an organization": {2, []Op{{Organization: &Organization{Notes: []Note{{}}}}}},
	"hidden front page":        {2, []Op{{Organization: &Organization{HideFrontPage: true}}}},
	"notes of a package":       {2, []Op{{Package: &Package{Notes: []Note{{}}}}}},

	"public counts":             {3, []Op{{Package: &Package{PublicCounts: []string{""}}}}},
	"hidden public counts":      {3, []Op{{Package: &Package{HiddenPublicCounts: []string{""}}}}},
	"update checks":             {3, []Op{withRoute(Route{Kind: CheckRoute})}},
	"counts of a route":         {3, []Op{withRoute(Route{Counts: new(false)})}},
	"latest version of a route": {3, []Op{withRoute(Route{LatestVersion: "1"})}},
	"mirrors": {3, []Op{
		withRoute(Route{Mirrors: []Mirror{{}}}),
		{Package: &Package{Image: &Image{Mirrors: []Mirror{{}}}}},
		{Package: &Package{Index: &PythonProject{Mirrors: []Mirror{{}}}}},
	}},
	"data from other services": {3, []Op{
		{Secret: &Secret{Name: PublicCounts}},
		{Secret: &Secret{Name: ReleaseLists}},
		{Secret: &Secret{Name: Apt.Indexes()}},
	}},

	"upload times": {4, []Op{{Package: &Package{Index: &PythonProject{Files: []PythonFile{{}, {UploadTime: "x"}}}}}}},

	"records of the past":           {9, []Op{remove(KindDeletion, "x"), remove(KindFormerOwner, "x")}},
	"safeguards":                    {10, []Op{{Secret: &Secret{Name: Safeguards + "mail"}}}},
	"tests of safeguards":           {10, []Op{{Setup: &Setup{Tested: map[string]time.Time{"mail": {}}}}}},
	"setup":                         {9, []Op{{Setup: &Setup{}}, remove(KindSetup, SetupObject)}},
	"address":                       {6, []Op{{Address: &Address{}}, remove(KindAddress, AddressObject)}},
	"approval":                      {6, []Op{{Approve: &Approval{}}}},
	"rpm keys":                      {9, []Op{{RPMKeys: &RepositoryKeys{}}}},
	"rpm repository":                {9, []Op{{Package: &Package{RPM: true}}}},
	"apt keys":                      {6, []Op{{AptKeys: &RepositoryKeys{}}}},
	"permission in an organization": {6, []Op{{Permission: &Permission{OrganizationID: "x"}}}},
	"permission by invitation":      {6, []Op{{Permission: &Permission{InvitationID: "x"}}}},
	"invitation to a package":       {6, []Op{{Invitation: &Invitation{PackageID: "x"}}}},
	"installer":                     {6, []Op{{Package: &Package{Installer: &Installer{}}}}},
	"apt repository":                {6, []Op{{Package: &Package{Apt: true}}}},
	"advisories":                    {6, []Op{{Package: &Package{Advisories: []Advisory{{}}}}}},
	"withdrawals":                   {6, []Op{withWithdrawals(1), withWithdrawals(MaxWithdrawals)}},
	"confirmed files":               {6, []Op{{Package: &Package{Confirmed: []ConfirmedFile{{}}}}}},

	"exclusion":             {7, []Op{{Exclusion: &Exclusion{}}, remove(KindExclusion, "x")}},
	"erasure":               {7, []Op{{Erasure: &Erasure{}}, remove(KindErasure, "x")}},
	"network of type other": {7, []Op{{Network: &Network{Type: Other}}}},
	"latest of the host":    {7, []Op{{Package: &Package{LatestOfHost: true}}}},
	"telemetry":             {7, []Op{{Package: &Package{Telemetry: &Telemetry{}}}}},
	"many withdrawals":      {7, []Op{withWithdrawals(MaxWithdrawals + 1)}},

	"erasure from a deleted package": {8, []Op{{Erasure: &Erasure{LastOwner: "x"}}}},
	"further programs":               {9, []Op{{Package: &Package{Installer: &Installer{Programs: []string{"x"}}}}}},
	"erasure from a pixel":           {9, []Op{{Erasure: &Erasure{PixelID: "x"}}}},
	"ready domain":                   {8, []Op{{Domain: &Domain{State: Ready}}}},
	"link to all packages":           {8, []Op{{Share: &Share{AllPackages: true}}}},
	"link with installations":        {8, []Op{{Share: &Share{Installations: true}}}},
	"discarded notes":                {10, []Op{{DiscardNotes: true}}},
	"listed default host":            {11, []Op{{Package: &Package{ListsDefaultHost: true}}}},
	"token of one package":           {12, []Op{{Token: &Token{PackageID: "p"}}}},
	"exclusion by items":             {12, []Op{{Exclusion: &Exclusion{QueryFormat: ListsFormat}}}},
	"segment by items or path":       {12, []Op{{Segment: &Segment{QueryFormat: ListsFormat}}}},
	"first match":                    {8, []Op{{Package: &Package{FirstMatch: true}}}},
	"proxied route":                  {8, []Op{withRoute(Route{AlwaysProxy: true})}},
	"version of a route":             {8, []Op{withRoute(Route{Version: LatestVersion})}},
	"platform URLs":                  {8, []Op{withRoute(Route{PlatformURLs: map[string]string{"linux": "x"}})}},
}

func withRoute(r Route) Op { return Op{Package: &Package{Routes: []Route{{}, r}}} }

func withWithdrawals(n int) Op { return Op{Package: &Package{Withdrawn: make([]Withdrawal, n)}} }

func TestFormatOfEachFeature(t *testing.T) {
	if got := FormatOf(everything()); got != 1 {
		t.Errorf("operations without features have format %d, want 1", got)
	}
	assert.Equal(t, len(features), len(featureExamples), "want one entry of featureExamples for each feature")

	for _, f := range features {
		example := featureExamples[f.name]
		if len(example.ops) == 0 {
			t.Errorf("%s: no example", f.name)
		}

		for i, op := range example.ops {
			if !f.usedBy(&op) {
				t.Errorf("%s: example %d doesn't use the feature", f.name, i)
			}
			if got := FormatOf([]Op{org("before"), op, org("after")}); got != example.format {
				t.Errorf("%s: example %d has format %d, want %d", f.name, i, got, example.format)
			}
		}
	}
}

func TestAPackageWithTwoFeaturesHasTheNewerFormat(t *testing.T) {
	for olderName, older := range featureExamples {
		for newerName, newer := range featureExamples {
			a, b := older.ops[0].Package, newer.ops[0].Package
			if a == nil || b == nil || older.format >= newer.format {
				continue
			}

			if got := FormatOf([]Op{{Package: overlay(a, b)}}); got != newer.format {
				t.Errorf("%s and %s have format %d, want %d", olderName, newerName, got, newer.format)
			}
		}
	}
}

// overlay returns a copy of base with the fields that are set in top.
func overlay(base, top *Package) *Package {
	both := clone(base)
	from, to := reflect.ValueOf(top).Elem(), reflect.ValueOf(both).Elem()
	for i := range from.NumField() {
		if !from.Field(i).IsZero() {
			to.Field(i).Set(from.Field(i))
		}
	}
	return both
}
