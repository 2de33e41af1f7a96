package figures

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/unmatched"
	"github.com/tallygate/tallygate/ui/page"
)

// failedPage is the view of Activity that lists failed requests.
type failedPage struct {
	page.Layout
	Bar   toolbar
	Views []activityView
	Frame frame
	Rows  []failedDownload
	More  bool // there are earlier rows

	ShowsNotFound bool
	NotFound      []notFoundRow
	LacksNodes    bool // a node hasn't sent its 404s
}

// activityView is a tab of Activity.
type activityView struct {
	page.Link
	Current bool
}

const failedPath = "/events/failed"

// activityViews returns the tabs of Activity, which keep the period and the filters.
func activityViews(st state) []activityView {
	current := st.list
	st.extra = nil

	var views []activityView
	for _, view := range []page.Link{{Label: "Recorded", Href: "/events"}, {Label: "Failed", Href: failedPath}} {
		st.list = view.Href
		views = append(views, activityView{page.Link{Label: view.Label, Href: st.href()}, view.Href == current})
	}
	return views
}

// failedDownload is a download that was refused or has failed.
type failedDownload struct {
	Time                    time.Time
	Address, Explain        string // Explain is the URL of the address's explanation
	Package, Reason, Client string
}

// notFoundRow is a pattern of requests that got 404.
type notFoundRow struct {
	unmatched.Row
	Explain string
}

var failedColumns = []string{"domain", "path", "owner", "package", "uncounted", "status", "origin_host", "version", "platform", "arch", "client"}

// maxNotFound limits the rows of 404s on the page.
const maxNotFound = 50

func (s *handler) failedRequests(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	st, err := s.guestState(r.Context(), r.URL.Query(), user)
	if err != nil {
		return err
	}
	st = st.untilNow()
	st.list = failedPath

	data := failedPage{
		Layout: s.Layout(r, st.user, "Failed requests", "events"), Bar: s.guestToolbar(st),
		Views: activityViews(st), Frame: frame{ID: "failed"},
	}

	var list []report.Event
	s.loadPanel(r, &data.Frame, func(ctx context.Context) (err error) {
		q := st.query()
		q.OnlyFailed = true
		list, err = s.opts.Reports.Events(ctx, q, failedColumns, report.Cursor{}, eventsPerPage+1)
		return err
	})
	data.More = len(list) > eventsPerPage
	for _, e := range list[:min(len(list), eventsPerPage)] {
		data.Rows = append(data.Rows, s.newFailedDownload(st, e))
	}

	s.addNotFound(r.Context(), st, &data)
	return s.Render(w, r, http.StatusOK, "failed.gohtml", data)
}

// newFailedDownload returns the row of a download that was refused or has failed.
func (s *handler) newFailedDownload(st state, e report.Event) failedDownload {
	value := map[string]string{}
	for i, v := range e.Values {
		value[failedColumns[i]] = v
	}

	row := failedDownload{
		Time:    e.Time.In(st.period.Zone),
		Address: value["domain"] + value["path"],
		Package: value["owner"] + "/" + value["package"],
		Client:  display.Name("client", value["client"]),
	}
	row.Explain = s.explainURL(row.Address)

	switch value["uncounted"] {
	case event.Withdrawn:
		row.Reason = "Refused: " + cmp.Or(value["version"], "the version") + " is withdrawn"
	case event.Missing:
		row.Reason = "No such file at " + value["origin_host"]
		if value["origin_host"] == "" {
			row.Reason = "The installer found no file of " + cmp.Or(value["version"], "the latest release") + " for " +
				cmp.Or(strings.Trim(value["platform"]+"/"+value["arch"], "/"), "this system")
		}
	case event.Failed:
		row.Reason = "Failed with " + value["status"] + " at " + cmp.Or(value["origin_host"], "its origin")
	}
	return row
}

// addNotFound adds the 404s of the shown owner's hosts. They belong to no package and may contain what people have typed, so
// only operators and the admins of a host's owner see them.
func (s *handler) addNotFound(ctx context.Context, st state, data *failedPage) {
	administers := func(owner string) bool {
		return st.user.Operator || s.Catalog().Role(st.user.ID, owner).Includes(catalog.RoleAdmin)
	}

	q := st.query()
	data.ShowsNotFound = s.opts.NotFound != nil && (administers(st.owner) || slices.ContainsFunc(q.Reach.Owners, administers))
	if !data.ShowsNotFound {
		return
	}

	rows, complete := s.opts.NotFound(ctx)
	data.LacksNodes = !complete
	for _, row := range rows {
		owner := s.opts.HostOwner(row.Host)
		isShown := s.Catalog().HasOwner(owner) && q.Covers(owner, "") && administers(owner)
		if isShown && len(data.NotFound) < maxNotFound {
			row.Last = row.Last.In(st.period.Zone)
			data.NotFound = append(data.NotFound, notFoundRow{row, s.explainURL(row.Host + row.Path)})
		}
	}
}

// explainURL returns the URL of the page that explains an address without a scheme.
func (s *handler) explainURL(address string) string {
	return display.URL("/explain", [][2]string{{"url", s.Gateway.URLScheme() + "://" + address}})
}
