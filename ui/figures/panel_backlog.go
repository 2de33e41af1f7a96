package figures

import (
	"context"
	"net/http"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
)

// backlog has the notices about the days of the period whose totals aren't computed yet. Each may be empty.
type backlog struct {
	frame
	Text       string // about days without totals
	Correcting string // about days that are computed again
	Corrected  bool   // the correction is done, but the page still shows the earlier figures
}

// usualBacklog is the number of days that late events leave without totals in normal operation.
const usualBacklog = 2

// correctingParameter is in the panel's URL if the page was loaded during a correction.
const correctingParameter = "correcting"

const dayLayout = "2 Jan 2006"

func (s *handler) backlog(ctx context.Context, st state) *backlog {
	p := &backlog{ID: "backlog", URL: st.at("/panel/backlog")}
	b, err := s.opts.Reports.Backlog(ctx, st.query())
	p.Late, p.Failed = err != nil && ctx.Err() != nil, err != nil // the other panels show errors

	if b.Corrected.Days > 0 {
		p.Correcting = correctingText(b.Corrected)
		p.URL = st.at("/panel/backlog", [2]string{correctingParameter, "1"})
	} else if b.Days > usualBacklog {
		p.Text = "Totals for " + display.Number(int64(b.Days)) + " days from " + b.First.Format(dayLayout) + " to " + b.Last.Format(dayLayout) +
			" aren’t ready yet. All stored events are counted, but these days load more slowly."
	}
	return p
}

func correctingText(c report.Corrected) string {
	days := c.First.Format(dayLayout)
	if c.Days > 1 {
		days = display.Number(int64(c.Days)) + " days from " + days + " to " + c.Last.Format(dayLayout)
	}
	return "The figures for " + days + " are being recalculated after a correction, and may still change."
}

func (s *handler) backlogPanel(w http.ResponseWriter, r *http.Request, st state) error {
	return s.servePanel(w, r, st.viewer(), "backlog", func(ctx context.Context) panel {
		p := s.backlog(ctx, st)
		if r.URL.Query().Has(correctingParameter) && p.Correcting == "" && p.ready() {
			p.Corrected, p.Text = true, ""
		}
		return p
	})
}

// loadBacklog starts loading the notices for a page that has no other panels. The returned function waits for the notices.
func (s *handler) loadBacklog(ctx context.Context, st state) func() *backlog {
	loaded := make(chan *backlog, 1)
	go s.loadPanels(ctx, func(ctx context.Context) { loaded <- s.backlog(ctx, st) })
	return func() *backlog { return <-loaded }
}
