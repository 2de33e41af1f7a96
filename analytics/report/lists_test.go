package report_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

var byPlugins = report.OfVariable("plugins")

// withLists returns events whose lists come from JSON and from repeated keys. The first installation drops ldap later.
func withLists() []*event.Event {
	return []*event.Event{
		reported(1, noon, "", "plugins.0", "ldap", "plugins.1", "redis", "plugins.2", "redis"),
		reported(1, noon.Add(time.Hour), "", "plugins.0", "redis"),
		reported(2, noon, "", "plugins", "s3,gcs", "plugins.1", "redis"),
		reported(3, noon, "", "plugins", "ldap", "plugins.total", "1", "plugins.404", "x"),
		reported(4, noon, "", "tools.0.name", "git", "tools.1.name", "make"),
	}
}

func describeRows(rows []report.Row) string {
	return slicesx.Join(rows, " ", func(r report.Row) string { return fmt.Sprint(r.Key, "=", r.Count) })
}

func TestAnItemCountsOnceForEachUnit(t *testing.T) {
	r := reader(t, withLists()...)
	for per, want := range map[report.Unit]string{
		report.PerEvent:        "4 of 5: redis=3 ldap=2 s3,gcs=1",
		report.PerInstallation: "3 of 4: redis=2 ldap=1 s3,gcs=1",
		report.PerSource:       "3 of 4: redis=2 ldap=1 s3,gcs=1",
	} {
		found, err := r.ValuesOfEach(t.Context(), report.Query{}, []report.Dimension{byPlugins, report.ByVersion}, per, 9)
		require.NoError(t, err)

		v := found[byPlugins]
		assert.Equal(t, want, fmt.Sprintf("%d of %d: %s", v.Count, v.Count+v.Missing, describeRows(v.Results)), per)
	}
}

func TestTheMembersOfObjectsInAListAreOneVariable(t *testing.T) {
	found, err := reader(t, withLists()...).Values(t.Context(), report.Query{}, report.OfVariable("tools.name"), report.PerEvent, 9)
	require.NoError(t, err)
	assert.Equal(t, "git=1 make=1", describeRows(found.Results))
}

func TestAListHasOneNameAmongTheVariables(t *testing.T) {
	found, err := reader(t, withLists()...).Variables(t.Context(), report.Query{})
	require.NoError(t, err)

	names := slicesx.Join(found.Results, " ", func(v report.SentVariable) string { return fmt.Sprint(v.Name, "=", v.Events) })
	assert.Equal(t, "plugins=4 plugins.404=1 plugins.total=1 tools.name=1", names)
}

func TestTopListsTheItems(t *testing.T) {
	rows, err := reader(t, withLists()...).Top(t.Context(), report.Query{Measure: report.Events}, byPlugins, 9)
	require.NoError(t, err)
	assert.Equal(t, "redis=3 ldap=2 =1 s3,gcs=1", describeRows(rows))
}

func TestAChartHasOnlyTheChosenItems(t *testing.T) {
	q := report.Query{From: noon.Add(-time.Hour), To: noon.Add(2 * time.Hour), Measure: report.Events}
	q = q.Where(report.Filter{Dimension: byPlugins, Values: []string{"ldap"}})

	lines, err := reader(t, withLists()...).Stack(t.Context(), q, report.Day, byPlugins, 1)
	require.NoError(t, err)
	assert.Equal(t, []report.ValueSeries{{Key: "ldap", Counts: []int64{2}}}, lines)
}

func TestAFilterFindsAnItemWhereverItStands(t *testing.T) {
	events := withLists()
	r := reader(t, events...)

	for text, want := range map[string]int64{
		"plugins=redis": 3, "plugins!=redis": 2, "plugins=": 1, "plugins!=": 4, "plugins=s3": 0, "plugins=x": 0, "plugins.1=redis": 2,
		"first plugins=ldap": 1, "first plugins=": 3, "tools.name=make": 1,
	} {
		term, onlyFirst := strings.CutPrefix(text, "first ")
		key, value, _ := strings.Cut(term, "=")
		name, exclude := strings.CutSuffix(key, "!")
		filters := []report.Filter{{Dimension: report.OfVariable(name), Values: []string{value}, Exclude: exclude, OnlyFirst: onlyFirst}}

		totals, err := r.Totals(t.Context(), report.Query{Filters: filters})
		require.NoError(t, err)
		assert.Equal(t, want, totals.Events, "report with %s", text)

		selection := report.Selection{Filters: filters}
		selected := slices.DeleteFunc(slices.Clone(events), func(e *event.Event) bool { return !selection.Has(e) })
		assert.Len(t, selected, int(want), "exclusion with %s", text)
	}
}

func TestAFilterSelectsInstallationsByTheirLastList(t *testing.T) {
	q := report.Query{}.Where(report.Filter{Dimension: byPlugins, Values: []string{"ldap"}})
	found, err := reader(t, withLists()...).Values(t.Context(), q, byPlugins, report.PerInstallation, 9)
	require.NoError(t, err)
	assert.Equal(t, "ldap=1", describeRows(found.Results))
}

func TestAnEmptyListReplacesTheItemsOfAnInstallation(t *testing.T) {
	r := reader(t, append(withLists(), reported(4, noon.Add(time.Hour), "", "tools", "[]"), reported(1, noon.Add(2*time.Hour), "", "plugins", "[]"))...)
	for name, want := range map[string]string{"tools.name": "", "plugins": "ldap=1 redis=1 s3,gcs=1"} {
		found, err := r.Values(t.Context(), report.Query{}, report.OfVariable(name), report.PerInstallation, 9)
		require.NoError(t, err)
		assert.Equal(t, want, describeRows(found.Results), name)
	}
}
