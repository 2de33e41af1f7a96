package figures

import (
	"cmp"
	"context"
	"net/url"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// readZone notes the time zone of the URL, and moves a period with expired days to the same dates in UTC. Panels and files get
// the requested zone in their URLs, and come to the same result. The check may exceed the page's budget, because all panels
// depend on it.
func (s *handler) readZone(ctx context.Context, st *state, v url.Values) {
	if v.Get("tz") == st.period.Zone.String() {
		st.zone = st.period.Zone
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*s.opts.Budget)
	defer cancel()
	q, ok := report.NeedsUTC(ctx, s.opts.Reports, st.query(), st.now)
	if !ok {
		return
	}

	p := &st.period
	if !p.ended.IsZero() {
		p.ended = report.StartOfDay(p.ended.Year(), p.ended.Month(), p.ended.Day(), time.UTC)
	}
	p.From, p.To, p.Zone = q.From, q.To, q.Zone
}

// ownZone returns the time zone that the user asked for, even if the period is in UTC instead.
func (st state) ownZone() *time.Location { return cmp.Or(st.zone, st.period.Zone) }

// movedToUTC reports whether the period is in UTC because it has expired days.
func (st state) movedToUTC() bool { return st.period.Zone != st.ownZone() }

// linkingHours returns the state for links whose periods begin or end within a day. Unlike dates, such times must be read in the
// zone in which the page shows them.
func (st state) linkingHours() state {
	if st.movedToUTC() {
		st.zone = time.UTC
	}
	return st
}

// zoomURL returns the URL to which a chart adds the bounds of the buckets that the user has selected.
func (st state) zoomURL() string {
	if st.period.Step == report.Hour {
		st = st.linkingHours()
	}
	return st.withPeriod(period{Key: defaultPeriod, Zone: st.period.Zone}).href()
}

// zonePairs returns the URL parameter for the zone where [period.values] has none. Without it, a link would lose the user's
// zone on a page that was moved to UTC, or change from UTC to the remembered zone.
func (st state) zonePairs() [][2]string {
	if st.zone == nil || st.period.Zone != time.UTC {
		return nil
	}
	return [][2]string{{"tz", st.zone.String()}}
}
