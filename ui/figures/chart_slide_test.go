package figures

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/explain"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

func TestASlideKeepsAutomationAsTheCauseButNoCompany(t *testing.T) {
	s := &handler{Site: &page.Site{Catalog: catalog.NewStore().View}}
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
			t.Errorf("title of the slide: got %q, want %q", got, tt.want)
		}
	}
}

func TestASlideNamesCustomersOnlyOnRequest(t *testing.T) {
	s := &handler{Site: &page.Site{Catalog: catalog.NewStore().View}}
	st := state{owner: "acme", measure: measures[0], now: time.Date(2026, 11, 24, 15, 0, 0, 0, time.UTC)}
	st.period, _ = parsePeriod(nil, st.now)

	for dimension, isPrivate := range map[report.Dimension]bool{report.ByCompany: true, report.ByNetworkOwner: true, report.ByVersion: false} {
		for _, exclude := range []bool{false, true} {
			st.split.By = dimension
			st.filters = []report.Filter{{Dimension: dimension, Values: []string{"Initech"}, Exclude: exclude}}

			p := s.picture(st, "Downloads per day", 10, explain.Result{})
			assert.Equal(t, !isPrivate, strings.Contains(p.Detail, "Initech"), "%s: whether the slide names Initech in %q", dimension, p.Detail)
			assert.Contains(t, p.PrivateDetail, "Initech", "%s: the slide's text on request", dimension)

			if p.HasPrivateLines != isPrivate {
				t.Errorf("%s: the lines are private: %t, want %t", dimension, p.HasPrivateLines, isPrivate)
			}
		}
	}
}
