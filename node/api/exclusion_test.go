package api

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

const acmeExclusions = "/v1/owners/acme/exclusions"

func TestExclusionsAreCreatedListedAndDeleted(t *testing.T) {
	env := newTestEnv(t)
	const body = `{"query":"client=curl","package":"rocket","from":"2026-12-01","to":"2026-12-02","reason":"Load test"}`
	id := env.as("bob", "POST", acmeExclusions, body).
		expect(t, 201, `"query":"client=curl","package_id":"file","package":"rocket","from":"2026-12-01","to":"2026-12-02","reason":"Load test"`).field(t, "id")
	env.as("bob", "POST", acmeExclusions, body).expect(t, 422, id, "already excludes")
	env.as("cid", "GET", acmeExclusions, "").expect(t, 200, id)
	env.as("gil", "GET", "/v1/owners/globex/exclusions", "").expect(t, 200, "!"+id)

	env.as("bob", "DELETE", acme+"/file", "").expect(t, 204)
	env.as("cid", "GET", acmeExclusions+"/"+id, "").expect(t, 200, `"package":"file"`)

	env.as("bob", "DELETE", acmeExclusions+"/"+id, "").expect(t, 204)
	env.as("cid", "GET", acmeExclusions+"/"+id, "").expect(t, 404)
}

func TestExclusionQueriesGetTheValuesOfEvents(t *testing.T) {
	const deleted = "package=11111111-1111-4111-8111-111111111111"
	for query, want := range map[string]string{
		"version=1&package!=rocket&package!=npm": "version=1&package!=file&package!=npm",
		"platform=Darwin&country=Germany":        "platform=macos&country=DE",
		"variable:env=a%26b&version=":            "variable:env=a%26b&version=",
		deleted:                                  deleted,
	} {
		got := newTestEnv(t).as("bob", "POST", acmeExclusions, `{"query":"`+query+`"}`).expect(t, 201).field(t, "query")
		if got != want {
			t.Errorf("%s became %s, want %s", query, got, want)
		}
	}
}

func TestPreviewRefusesWhatCreatingRefuses(t *testing.T) {
	env := newTestEnv(t)
	for body, message := range map[string]string{
		`{"reason":"Spam"}`:                           "select the events to exclude",
		`{"query":"vresion=1"}`:                       "is not a filter",
		`{"query":"version=1&compare=true"}`:          "is not a filter",
		`{"query":"version"}`:                         "is not a URL query",
		`{"query":"version=%zz"}`:                     "is not a URL query",
		`{"query":"sender!=human"}`:                   "use one of person, automation",
		`{"query":"package!=private"}`:                "acme has no package",
		`{"package":"private"}`:                       "acme has no package",
		`{"cidr":"192.0.2"}`:                          "is not an IP address range",
		`{"cidr":"192.0.2.0/24","query":"version=1"}`: "set only one",
		`{"from":"yesterday"}`:                        "is not a date",
		`{"from":"2026-12-02","to":"2026-11-01"}`:     "is not after from",
	} {
		env.as("bob", "POST", acmeExclusions, body).expect(t, 422, message)
		env.as("bob", "POST", acmeExclusions+"/preview", body).expect(t, 422, message)
	}
	if len(env.reports.selections) > 0 {
		t.Errorf("events were read for %+v", env.reports.selections)
	}
}

func TestPreviewCountsAndStoresNothing(t *testing.T) {
	env := newTestEnv(t)
	before, day := env.catalog.View().Version(), time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	env.reports.preview = report.Preview{KeptFrom: day, Days: []report.PreviewDay{
		{Day: day, Downloads: 1, Views: 2, Events: 3, UpdateChecks: 4, Requests: 11}, {Day: day.AddDate(0, 0, 1), Downloads: 5, Requests: 5},
	}}

	env.as("bob", "POST", acmeExclusions+"/preview", `{"query":"client=curl","package":"rocket"}`).expect(t, 200,
		`{"day":"2026-12-02","downloads":5,`, `"total":{"downloads":6,"views":2,"events":3,"update_checks":4,"requests":16}`,
		`"kept_from":"2026-12-01"`, "Days before 2026-12-01 have only totals")
	env.as("bob", "POST", acmeExclusions+"/preview", `{"cidr":"192.0.2.0/24"}`).expect(t, 200, `"days":[]`, "only to new events")

	asked := env.reports.selections
	require.Len(t, asked, 1, "selections that were counted")
	assert.Equal(t, "acme", asked[0].Owner, "selected owner")
	assert.Equal(t, "file", asked[0].PackageID, "selected package")
	assert.Equal(t, []report.Filter{{Dimension: "client", Values: []string{"curl"}}}, asked[0].Filters, "filters of the selection")

	if env.catalog.View().Version() != before {
		t.Error("a preview changed the catalog")
	}

	env.reports.err = errors.New("no node answers")
	env.as("bob", "POST", acmeExclusions+"/preview", `{"query":"client=curl"}`).expect(t, 503, "no-figures")
}

func TestExclusionOfAnImportHasTheIDOfItsEvents(t *testing.T) {
	env := newTestEnv(t)
	env.api.opts.RecordedAs = func(_ context.Context, owner, id string) (string, error) {
		if owner != "acme" || id != "second" {
			return "", invalid(catalog.CodeNotFound, "import", "no such import")
		}
		return "first", nil
	}
	env.as("bob", "POST", acmeExclusions, `{"import":"second"}`).expect(t, 201, `"import":"first"`)
	env.as("bob", "POST", acmeExclusions, `{"import":"third"}`).expect(t, 422, "no such import")
}
