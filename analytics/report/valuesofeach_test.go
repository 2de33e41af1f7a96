package report_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

// builds returns events of two months, each with a job of its own. Other variables are sometimes empty or missing.
func builds(n int) (events []*event.Event) {
	dice := rand.New(rand.NewPCG(3, 4))
	pick := func(values ...string) string { return values[dice.IntN(len(values))] }
	for i := range n {
		e := reported(byte(dice.IntN(200)), noon.Add(time.Duration(i)*(30*24*time.Hour/time.Duration(n))), pick("2.0", "2.1", ""),
			"cores", pick("1", "2", "2.0", "8", "many", ""), "it's ?", pick("a", "b", ""),
			"job", fmt.Sprint(float64(i)/4), "result", pick("passed", "passed", "broken", "skipped", ""))
		e.Variables = e.Variables[dice.IntN(3):]
		events = append(events, e)
	}
	return events
}

func TestValuesOfEachEqualThoseOfOne(t *testing.T) {
	r := reader(t, builds(10_500)...) // more jobs than fit into a list
	by := []report.Dimension{report.ByVersion, "variable:cores", "variable:job", "variable:result"}
	broken := only("variable:result", "broken", "skipped")

	for name, test := range map[string]struct {
		filters []report.Filter
		share   report.Dimension
	}{
		"all events":               {},
		"no events":                {only("variable:result", "lost"), report.AllFilters},
		"the share of one filter":  {slices.Concat(broken, except("variable:cores", "8")), "variable:result"},
		"the share of all filters": {slices.Concat(broken, only(report.ByVersion, "2.1")), report.AllFilters},
		"a share with long lists":  {except("variable:result", "lost"), "variable:result"},
	} {
		for _, per := range []report.Unit{report.PerEvent, report.PerInstallation} {
			q := report.Query{Filters: test.filters}
			found, err := report.ValuesOfEachWithShares(t.Context(), r, q, by, per, test.share, 3)

			for _, d := range by {
				share := test.share
				if !q.HasShare(d, share) {
					share = ""
				}
				want, wantErr := report.ValuesWithShares(t.Context(), r, q, d, per, share, 3)
				compareResults(t, fmt.Sprintf("%s: %s per %s", name, d, per), found[d], want, err, wantErr)
			}
		}
	}
}

func TestValuesOfEachReadFilesAndCheckDimensions(t *testing.T) {
	s := openStore(t, 0)
	writeEvents(t, s, 1, builds(100))
	read := func(by ...report.Dimension) (map[report.Dimension]report.Values, error) {
		return report.New(s).ValuesOfEach(t.Context(), report.Query{}, by, report.PerEvent, 3)
	}

	want, wantErr := read("variable:cores", "variable:it's ?")
	moveToFiles(t, s)
	got, err := read("variable:it's ?", "variable:cores", "variable:cores")
	compareResults(t, "from files", got, want, err, wantErr)

	if _, err := read("variable:cores", "color"); !errors.Is(err, report.ErrQuery) {
		t.Errorf("an unknown dimension: got %v", err)
	}
}

// refuseAlone refuses to read a single variable.
func refuseAlone(context.Context, report.Query, report.ValuesArgs) (report.Values, error) {
	return report.Values{}, errors.New("read a variable alone")
}

func TestSharesOfInstallationsCountTheirLastValues(t *testing.T) {
	r := reader(t,
		reported(1, noon, "2.0", "shell", "bash"),
		reported(2, noon, "2.1", "shell", "bash"),
		reported(3, noon, "2.1", "shell", "bash"), reported(3, noon.Add(time.Hour), "2.1", "shell", "fish"),
	)
	q := report.Query{Filters: only(report.ByVersion, "2.0")}

	one, err := report.ValuesWithShares(t.Context(), r, q, "variable:shell", report.PerInstallation, report.ByVersion, 1)
	compareResults(t, "installations with bash", one.Results[0].Total, int64(2), err)

	by := []report.Dimension{"variable:shell", "variable:editor"}
	each, err := report.ValuesOfEachWithShares(t.Context(), r.Override(report.ValuesKind, refuseAlone), q, by, report.PerInstallation, report.ByVersion, 1)
	compareResults(t, "together", each["variable:shell"], one, err)
}

func TestValuesOfOwnersAreRefusedAsAWrongQuery(t *testing.T) {
	_, err := reader(t).Values(t.Context(), report.Query{}, report.ByOwner, report.PerEvent, 1)
	assert.ErrorIs(t, err, report.ErrQuery)
}
