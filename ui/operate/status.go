package operate

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/ui/page"
)

// Service is the public state of the cluster, by region.
type Service struct {
	At      time.Time
	Regions []ServiceRegion // by name
}

// ServiceRegion is one region.
type ServiceRegion struct {
	Name  string
	Known bool      // the region has been checked
	Up    bool      // at least one gateway responds
	Since time.Time // of Up
	Days  []ServiceDay
}

// ServiceDay has the minutes of a day in which a region was up or down. The rest of the day was
// not measured. The last day is today.
type ServiceDay struct {
	Date     time.Time // its beginning, UTC
	Up, Down int
}

// StatusOptions configures the public status page.
type StatusOptions struct {
	Name func() string // of the site: the base domain

	// Service returns the current state, or nil if it is unknown. The page is rendered once per
	// returned pointer.
	Service func(ctx context.Context) *Service

	Logger *slog.Logger // nil: slog.Default
}

// statusPages serves the public status page.
type statusPages struct {
	*page.Site
	status StatusOptions
	made   atomic.Pointer[renderedStatus]
}

// renderedStatus is the rendered page for one state.
type renderedStatus struct {
	service *Service
	*page.Static
}

// RegisterStatus registers the public status page and its assets on the base domain's mux.
func RegisterStatus(mux *http.ServeMux, s *page.Site, opts StatusOptions) {
	p := &statusPages{Site: s, status: opts}
	mux.Handle("GET /{$}", page.WithHeaders(p.Handler(p.show)))
	mux.Handle("GET /status", page.WithHeaders(p.Handler(p.show)))
	mux.Handle("GET /assets/{name}", page.WithHeaders(http.HandlerFunc(p.ServeAsset)))
}

type statusPage struct {
	page.Layout
	Name     string
	Service  *Service
	Troubled []string // regions that are down
	Regions  []regionRow
	Table    []dayRow // newest first
}

type regionRow struct {
	ServiceRegion
	Share string // availability in the measured time
	Gap   string // time without data; may be empty
	Bars  []dayBar
}

type dayBar struct {
	X     int
	Class string
	Title string
}

type dayRow struct {
	Date  time.Time
	Cells []string
}

func (p *statusPages) show(w http.ResponseWriter, r *http.Request) error {
	service := p.status.Service(r.Context())
	made := p.made.Load()
	if made == nil || made.service != service {
		var err error
		if made, err = p.make(r, service); err != nil {
			return err
		}
		p.made.Store(made)
	}
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Cache-Control", "public, max-age=10")
	made.Send(w, r)
	return nil
}

func (p *statusPages) make(r *http.Request, service *Service) (*renderedStatus, error) {
	data := statusPage{Layout: p.Layout(r, nil, "Status", ""), Name: p.status.Name(), Service: service}
	data.Theme = "" // the page is the same for everyone
	if service != nil {
		for _, region := range service.Regions {
			if region.Known && !region.Up {
				data.Troubled = append(data.Troubled, region.Name)
			}
			data.Regions = append(data.Regions, newRegionRow(region, service.At))
		}
		data.Table = dayRows(service)
	}
	body, err := p.Execute("status.gohtml", data)
	if err != nil {
		return nil, err
	}
	return &renderedStatus{service, page.NewStatic(body.Bytes())}, nil
}

func newRegionRow(region ServiceRegion, now time.Time) regionRow {
	row := regionRow{ServiceRegion: region}
	up, down, missing, begun := 0, 0, 0, false
	for i, day := range region.Days {
		up, down = up+day.Up, down+day.Down
		begun = begun || day.Up+day.Down > 0 // don't count the days before the region existed
		if begun {
			missing += day.missing(now)
		}
		row.Bars = append(row.Bars, dayBar{X: i * 10, Class: day.class(), Title: day.Date.Format("2 Jan") + ": " + day.text(now)})
	}
	row.Share = share(up, down)
	if missing >= 5 { // shorter gaps are restarts
		row.Gap = display.Duration(time.Duration(missing) * time.Minute)
	}
	return row
}

// missing returns the minutes of a day that were not measured.
func (d ServiceDay) missing(now time.Time) int {
	over := min(now.Sub(d.Date), 24*time.Hour)
	return max(0, int(over/time.Minute)-d.Up-d.Down)
}

func (d ServiceDay) class() string {
	switch {
	case d.Up+d.Down == 0:
		return "day-unknown"
	case d.Down == 0:
		return "day-good"
	case d.Down*100 < d.Up+d.Down:
		return "day-troubled"
	}
	return "day-bad"
}

func (d ServiceDay) text(now time.Time) string {
	if d.Up+d.Down == 0 {
		return "no data"
	}
	text := share(d.Up, d.Down)
	if d.Down > 0 {
		text += ", " + display.Plural(int64(d.Down), "minute", "minutes") + " down"
	}
	if m := d.missing(now); m >= 5 {
		text += ", " + display.Duration(time.Duration(m)*time.Minute) + " without data"
	}
	return text
}

// share returns a percentage, rounded down: 100% means no downtime.
func share(up, down int) string {
	if up+down == 0 {
		return "–"
	}
	hundredths := up * 10_000 / (up + down)
	return strings.TrimSuffix(fmt.Sprintf("%d.%02d", hundredths/100, hundredths%100), ".00") + "%"
}

func dayRows(service *Service) (rows []dayRow) {
	if len(service.Regions) == 0 {
		return nil
	}
	for i, day := range slices.Backward(service.Regions[0].Days) {
		row := dayRow{Date: day.Date}
		known := false
		for _, region := range service.Regions {
			row.Cells = append(row.Cells, region.Days[i].text(service.At))
			known = known || region.Days[i].class() != "day-unknown"
		}
		if known {
			rows = append(rows, row)
		}
	}
	return rows
}
