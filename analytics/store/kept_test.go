package store

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

func TestListOfAVariableCoversTheKeptDays(t *testing.T) {
	s := storeWithPulls(t)
	expireAllRows(t, s)

	kept := pullOfTag("3.1.0", "first")
	firstKeptDay := report.DaysAfter(kept.Time, 1)
	kept.Time, kept.Variables = time.Now().UTC(), []event.Variable{{Name: "ci", Value: "true"}}
	mustWrite(t, s, message(3, kept))

	rows, from, err := report.TopWithinRetention(t.Context(), report.New(s), report.Query{}, report.OfVariable("ci"), 10)
	require.NoError(t, err)
	require.Len(t, rows, 1, "values of the variable: only the kept download counts")
	assert.Equal(t, "true", rows[0].Key, "value of the variable")

	if !from.Equal(firstKeptDay) {
		t.Errorf("the list begins on %v, want %v", from, firstKeptDay)
	}
}
