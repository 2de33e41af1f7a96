package effects

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// lookupFunc returns reports that answer [report.Client.Packages] with a function.
func lookupFunc(packages func(context.Context, report.Selection) ([]string, error)) *report.Client {
	return report.New(nil).Override(report.PackagesKind, func(ctx context.Context, _ report.Query, args report.SelectionArgs) ([]string, error) {
		return packages(ctx, args.Selection)
	})
}

func lostAddresses() List {
	return List{
		{Text: "kite", loser: &catalog.Package{ID: "kite", Owner: "wind"}},
		{Text: "sail", loser: &catalog.Package{ID: "sail", Owner: "wind"}},
		{Text: "docs", loser: &catalog.Pixel{ID: "docs", Owner: "wind"}},
		{Text: "blog", loser: &catalog.Pixel{ID: "blog", Owner: "wind"}},
		{Text: "images", loser: &catalog.Collection{ID: "images", Owner: "wind"}},
	}
}

func TestOnlyWhatHadRequestsInSevenDaysIsInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queries := 0
		c := Change{Reports: lookupFunc(func(_ context.Context, s report.Selection) ([]string, error) {
			queries++
			assert.Equal(t, time.Now().AddDate(0, 0, -7), s.From, "start of the period")
			return map[string][]string{"": {"", "kite"}, "docs": {""}}[s.PixelID], nil
		})}

		list := lostAddresses()
		assert.Empty(t, c.markUsed(t.Context(), list), "further effects")
		assert.Equal(t, []string{"kite", "docs"}, list.Breaking().Texts())
		assert.Equal(t, 3, queries, "queries: one for the owner's packages, and one for each pixel")
	})
}

func TestStatisticsThatHangRefuseNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		isLocked := true
		check := &DestinationCheck{Unlock: func() func() { isLocked = false; return nil }}
		c := Change{Destinations: check, Reports: lookupFunc(func(ctx context.Context, _ report.Selection) ([]string, error) {
			assert.False(t, isLocked, "other changes wait too")
			<-ctx.Done()
			return nil, ctx.Err()
		})}

		list, start := lostAddresses(), time.Now()
		assert.Len(t, c.markUsed(t.Context(), list).Only(UnknownUse), 1, "effects that say so")
		assert.Empty(t, list.Breaking(), "breaking effects")
		assert.Equal(t, checkTimeout, time.Since(start), "simulated wait")
	})
}
