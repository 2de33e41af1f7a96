package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
)

func TestFailingDomains(t *testing.T) {
	t.Parallel()
	n := startTestNode(t, noStore)
	n.propose(
		catalog.Op{Organization: &catalog.Organization{ID: "acme", Name: "acme"}},
		catalog.Op{Domain: &catalog.Domain{ID: "gone", Owner: "acme", Name: "get.acme.test", State: catalog.Failing}},
		catalog.Op{Domain: &catalog.Domain{ID: "fine", Owner: "acme", Name: "dl.acme.test", State: catalog.Verified}},
		catalog.Op{Package: &catalog.Package{ID: "rocket", Owner: "acme", Name: "rocket", Type: catalog.File, Domains: []catalog.PackageDomain{{ID: "d", Name: "dl.acme.test"}}}})
	list := (failures{n.problems}).ofDomains("acme", "")
	require.Len(t, list, 1, "failing domains")
	assert.Equal(t, "get.acme.test", list[0].Key, "failing domain")
	assert.Contains(t, list[0].Detail, "Fix the records", "detail of the failure")

	if list := (failures{n.problems}).ofDomains("acme", "rocket"); len(list) != 0 {
		t.Errorf("package with another domain: got %+v, want none", list)
	}
}

func TestFailuresAreThoseOfTheSubject(t *testing.T) {
	t.Parallel()
	n := startTestNode(t)
	// A leader that checks no files sets the results only once.
	awaitText(t, "false", func() string { return fmt.Sprint(n.origins.FileChecks().Changed.IsZero()) })
	refusal := func(id, host string) origin.Refusal {
		return origin.Refusal{PackageID: id, Origin: host, Status: http.StatusTooManyRequests, Answer: "answered 429", Since: time.Now()}
	}
	n.propose(
		catalog.Op{Organization: &catalog.Organization{ID: "acme", Name: "acme"}},
		catalog.Op{Organization: &catalog.Organization{ID: "orbit", Name: "orbit"}},
		catalog.Op{Package: &catalog.Package{ID: "rocket", Owner: "acme", Name: "rocket", Type: catalog.File}},
		catalog.Op{Package: &catalog.Package{ID: "agent", Owner: "acme", Name: "agent", Type: catalog.File}},
		catalog.Op{Package: &catalog.Package{ID: "moon", Owner: "orbit", Name: "moon", Type: catalog.File}})
	n.origins.SetFileChecks(origin.FileChecks{Changed: time.Now(), Refusals: []origin.Refusal{
		refusal("rocket", "a.example"), refusal("agent", "b.example"), refusal("moon", "c.example"), refusal("deleted", "d.example"),
	}})
	of, err := (failures{n.problems}).ofOrigins(t.Context())
	require.NoError(t, err)
	for subject, want := range map[[2]string]string{
		{"acme", ""}: "a.example b.example", {"acme", "rocket"}: "a.example", {"orbit", ""}: "c.example", {"orbit", "rocket"}: "",
	} {
		list, err := of(subject[0], subject[1])
		var got []string
		for _, f := range list {
			got = append(got, f.Key)
		}
		require.NoError(t, err, "%v", subject)
		assert.Equal(t, want, strings.Join(got, " "), "failures of %v", subject)
	}

	refused := refusal("agent", "b.example")
	refused.Failover, refused.Retry = true, refused.Since.Add(time.Hour)
	n.origins.SetFileChecks(origin.FileChecks{Changed: time.Now(), Refusals: []origin.Refusal{refused}})
	want := report.Failure{PackageID: "agent", Origin: "b.example", Status: refused.Status, Since: refused.Since, Answer: refused.Answer, Retry: refused.Retry, Failover: true}
	for subject, count := range map[[2]string]int{{"acme", "agent"}: 1, {"acme", "rocket"}: 0, {"orbit", ""}: 0} {
		list, err := n.reportsWithRefusals().Failures(t.Context(), report.Query{Owner: subject[0], PackageID: subject[1], From: time.Now().Add(-time.Hour), To: time.Now()}, 10)
		require.NoError(t, err, "%v", subject)
		require.Len(t, list, count, "reported failures of %v", subject)
		if count == 1 {
			want.Last = list[0].Last
			assert.Equal(t, want, list[0], "reported failure of %v", subject)
		}
	}
}

func TestOnlyLastingProblemsCauseMessages(t *testing.T) {
	since := time.Now()
	for silent, list := range map[bool]problems.List{false: {{Notify: true, Since: since}}, true: {{Notify: true}, {Since: since}}} {
		for _, p := range list {
			got := failureOf(p)
			assert.Equal(t, silent, got.Silent, "%+v: Silent", p)
			assert.WithinDuration(t, p.Since, got.Since, 0, "%+v: Since", p)
		}
	}
}
