package api

import (
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/trend"
)

func TestSummaryHasThePeriodsOfThePages(t *testing.T) {
	env := newTestEnv(t)
	env.api.opts.Now = func() time.Time { return time.Date(2026, 11, 24, 15, 30, 0, 0, time.UTC) }
	days := func(p Period) string {
		return p.From.Format("01-02") + " to " + p.To.Add(-time.Hour).Format("01-02")
	}

	for query, want := range map[string]struct{ period, previous string }{
		"":                                 {"10-27 to 11-23", "09-29 to 10-26"},
		"?tz=Asia/Tokyo":                   {"10-28 to 11-24", "09-30 to 10-27"},
		"?days=3":                          {"11-21 to 11-23", "11-14 to 11-16"},
		"?from=2026-10-01&to=2026-10-31":   {"10-01 to 10-31", "09-01 to 09-30"},
		"?from=2026-02-01&to=2026-02-28":   {"02-01 to 02-28", "01-01 to 01-31"},
		"?to=2026-02-28":                   {"02-01 to 02-28", "01-04 to 01-31"},
		"?period=7d":                       {"11-17 to 11-23", "11-10 to 11-16"},
		"?period=last-month":               {"10-01 to 10-31", "09-01 to 09-30"},
		"?period=this-month":               {"11-01 to 11-23", "10-04 to 10-26"},
		"?period=this-month&tz=Asia/Tokyo": {"11-01 to 11-24", "10-04 to 10-27"},
		"?period=this-quarter":             {"10-01 to 11-23", "07-02 to 08-24"},
		"?from=2026-11-24":                 {"11-24 to 11-24", "11-17 to 11-17"},
	} {
		t.Run("summary"+query, func(t *testing.T) {
			var s SummaryReport
			answer := env.as("ann", "GET", "/v1/reports/acme/summary"+query, "").expect(t, http.StatusOK)
			require.NoError(t, json.Unmarshal(answer.Body.Bytes(), &s))

			assert.Equal(t, want.period, days(s.Period), "period")
			require.NotNil(t, s.Previous, "previous period")
			assert.Equal(t, want.previous, days(s.Previous.Period), "previous period")
			assert.NotEmpty(t, s.Change, "change between the periods")
		})
	}
	env.as("ann", "GET", "/v1/reports/acme/summary?from=yesterday", "").expect(t, http.StatusUnprocessableEntity)
}

func TestSummaryRefusesOtherPeriods(t *testing.T) {
	env := newTestEnv(t)
	for query, want := range map[string]string{
		"period=24h":                      "must be a period of whole days: 7d, 28d,",
		"period=last-month&to=2026-10-09": "must not be combined",
	} {
		env.as("ann", "GET", "/v1/reports/acme/summary?"+query, "").expect(t, http.StatusUnprocessableEntity, want)
	}
}

func TestSummaryDocumentsAllPeriods(t *testing.T) {
	field, _ := reflect.TypeFor[SummaryQuery]().FieldByName("Period")
	assert.Contains(t, strings.Replace(field.Tag.Get("doc"), " or ", ", ", 1), strings.Join(trend.PresetKeys(), ", "))
}

func TestSummaryMentionsDowntime(t *testing.T) {
	env := newTestEnv(t)
	from := env.api.opts.Now().AddDate(0, 0, -10)
	env.api.opts.Outages = func() []report.Span { return []report.Span{{From: from, To: from.Add(30 * time.Hour)}} }

	env.as("ann", "GET", "/v1/reports/acme/summary", "").expect(t, http.StatusOK, "The gateway was down for 30 hours in this period.")
}

func TestCompaniesNameTheirEstimatedFields(t *testing.T) {
	newTestEnv(t).as("cid", "GET", "/v1/reports/acme/companies", "").expect(t, http.StatusOK, `"domain":"wegmans.com"`,
		`"industry":"Retail and wholesale","size":"10000+","country":"US","estimated":["domain","industry","size","country"]`)
}

func TestCompaniesAreListedAsRequested(t *testing.T) {
	env := newTestEnv(t)
	env.as("cid", "GET", "/v1/reports/acme/companies?stage=growing&q=acm&sort=-name&offset=40&limit=20", "").
		expect(t, http.StatusOK, `"name":"ACME"`, `"change":"up 50%"`, `"previous":{`, `"definition":"Companies seen before`)

	const want = `growing "acm" "-name" 40 20`
	if !slices.Contains(env.reports.asked, want) {
		t.Errorf("asked for %q, want %s", env.reports.asked, want)
	}
}

func TestGuestsGetNoDomainsOfOtherPackages(t *testing.T) {
	env := newTestEnv(t)
	for user, want := range map[string]bool{"joe": true, "cid": false} {
		env.as(user, "GET", "/v1/reports/joe/companies?package=joes", "").expect(t, http.StatusOK)
		if env.reports.seesOwner != want {
			t.Errorf("%s sees the owner: got %t, want %t", user, !want, want)
		}
	}
}
