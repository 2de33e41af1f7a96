package figures

import (
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report/explain"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

func TestASlideKeepsAutomationAsTheCauseButNoCompany(t *testing.T) {
	s := &handler{Site: &page.Site{Options: page.Options{Catalog: catalog.NewStore().View}}}
	st := state{owner: "acme", measure: measures[0], now: time.Date(2026, 11, 24, 15, 0, 0, 0, time.UTC)}
	st.period, _ = parsePeriod(nil, st.now)

	for _, tt := range []struct{ sender, headline, want string }{
		{explain.Automation, "Downloads rose, most of it automation.", "Downloads rose, most of it automation"},
		{"", "Downloads rose, most of it from Initech.", "Downloads rose"},
	} {
		change := explain.Result{
			Sender: tt.sender, Dimension: explain.Network,
			Headline: explain.Text{{Words: tt.headline}}, Overall: explain.Text{{Words: "Downloads rose."}},
		}
		if got := s.picture(st, "Downloads per day", 10, change).Title; got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}
