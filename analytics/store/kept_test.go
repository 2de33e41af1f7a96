package store

import (
	"testing"
	"time"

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

	rows, from, err := report.TopOfKept(t.Context(), report.New(s), report.Query{}, report.OfVariable("ci"), 10)
	succeed(t, err)
	if len(rows) != 1 || rows[0].Key != "true" {
		t.Errorf("got %+v, want only the kept download", rows)
	}
	if !from.Equal(firstKeptDay) {
		t.Errorf("the list begins on %v, want %v", from, firstKeptDay)
	}
}
