package figures

import (
	"bytes"
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// latest is the list of the newest events.
type latest struct {
	frame
	Live          string // URL of the event stream; empty: no live updates
	Limit         int
	Inside        bool // on a package's page, which needs no column for the package
	Rows          []eventRow
	All           string // URL of the page with all events
	NotStreamable bool   // a filter doesn't apply to arriving events
}

type eventRow struct {
	report.Latest
	Href    string // URL of the package's page; empty: deleted, or not visible to the user
	Inside  bool
	Earlier bool // not from today, so the row also shows the date
}

// Name returns the package or pixel of the event with its owner, or "".
func (r eventRow) Name() string {
	if name := cmp.Or(r.Package, r.Pixel); name != "" {
		return r.Owner + "/" + name
	}
	return ""
}

// latestLimit is the length of the list.
const latestLimit = 25

func (s *handler) latest(ctx context.Context, st state) *latest {
	st = st.untilNow()
	p := &latest{
		ID: "latest", URL: st.at("/panel/latest"),
		Limit:  latestLimit,
		Inside: st.pkg != nil,
		All:    st.at("/events"),
	}
	rows, err := s.opts.Reports.Latest(ctx, st.query(), latestLimit)
	s.settle(ctx, &p.frame, err)
	if st.period.current(st.now) {
		if streamable(st.filters) {
			p.Live = st.at("/live", [2]string{seenParameter, settled(rows, st.now)})
		} else {
			p.NotStreamable = true
		}
	}
	cat := s.Catalog()
	for _, e := range rows {
		p.Rows = append(p.Rows, newEventRow(cat, st, e))
	}
	return p
}

func newEventRow(cat *catalog.View, st state, e report.Latest) eventRow {
	row := eventRow{Latest: e, Inside: st.pkg != nil, Earlier: e.Time.Before(st.now.UTC().Truncate(24 * time.Hour))}
	if p := cat.Package(e.PackageID); p != nil && cat.MaySee(st.user, p) {
		row.Href = st.inside(p).href()
	}
	return row
}

const (
	// heartbeat keeps proxies from closing a quiet stream.
	heartbeat = 15 * time.Second

	// sessionCheck is how often a stream checks that the session is valid and the user may still
	// see the events.
	sessionCheck = time.Second

	// sendLimit is the time in which a browser must read one event.
	sendLimit = 10 * time.Second
)

// seenParameter is the URL parameter with the newest event that all panels of the page include.
const seenParameter = "seen"

// settling is the time after which all panels of a new page include an event, even on a busy
// node. If it is too short, totals can miss an event in the list; if it is too long, panels
// refresh once without need.
const settling = 30 * time.Second

// settled returns the newest event that is older than settling. The totals may not include
// younger ones yet.
func settled(rows []report.Latest, now time.Time) string {
	for _, e := range rows {
		if now.Sub(e.Time) > settling {
			return e.ID
		}
	}
	return "none"
}

// missed returns the events, oldest first, that arrived after the last one that the browser has,
// because the stream wasn't open yet or was interrupted.
func (s *handler) missed(r *http.Request, st state) []report.Latest {
	seen := cmp.Or(r.Header.Get("Last-Event-ID"), r.URL.Query().Get(seenParameter))
	if seen == "" {
		return nil
	}
	rows, err := s.opts.Reports.Latest(r.Context(), st.untilNow().query(), latestLimit)
	if err != nil {
		s.Logger.Warn("cannot read the events that a browser missed", "err", err)
		return nil
	}
	if i := slices.IndexFunc(rows, func(e report.Latest) bool { return e.ID == seen }); i >= 0 {
		rows = rows[:i]
	}
	slices.Reverse(rows)
	return rows
}

// live streams arriving events as server-sent events (HTML Standard, section 9.2). Each is a
// table row. An event may be sent twice.
func (s *handler) live(w http.ResponseWriter, r *http.Request, st state) error {
	id, ok := s.Access.Session(s.CookieSession(r))
	if !ok {
		s.AskToSignIn(w, r)
		return nil
	}
	arriving, cancel := s.opts.Live.Subscribe()
	defer cancel()

	out := http.NewResponseController(w)
	send := func(text string) bool {
		// Test recorders don't support deadlines.
		_ = out.SetWriteDeadline(time.Now().Add(sendLimit))
		_, err := w.Write([]byte(text))
		if err == nil {
			err = out.Flush()
		}
		// HTTP/2 closes a stream when its deadline passes, even if nothing is being written.
		_ = out.SetWriteDeadline(time.Time{})
		return err == nil
	}
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("X-Accel-Buffering", "no") // nginx would hold events back
	if !send(": here come events\n\n") {
		return nil
	}

	sendEvent := func(e report.Latest) bool {
		row, err := s.Execute("_event.gohtml", newEventRow(s.Catalog(), st, e))
		if err != nil {
			s.Logger.Error("cannot show an event", "err", err)
			return true
		}
		id := ""
		if !strings.ContainsAny(e.ID, "\r\n\x00") {
			id = "id: " + e.ID + "\n"
		}
		return send("event: latest\n" + id + data(row))
	}
	for _, e := range s.missed(r, st) {
		if !sendEvent(e) {
			return nil
		}
	}

	beat, check := time.NewTicker(heartbeat), time.NewTicker(sessionCheck)
	defer beat.Stop()
	defer check.Stop()
	for {
		select {
		case <-r.Context().Done():
			return nil
		case <-check.C:
			user, ok := s.Access.Alive(id.Session.ID) // the session outlives the secret in the cookie
			if !ok || !st.visibleTo(s.Catalog(), user) {
				send("event: end\ndata: access ended\n\n")
				return nil
			}
			st.user = user // links depend on the current rights
		case <-beat.C:
			if !send(": still here\n\n") {
				return nil
			}
		case e, open := <-arriving:
			if !open {
				return nil // the node shuts down, and the browser reconnects
			}
			if st.arrives(&e) && !sendEvent(e) {
				return nil
			}
		}
	}
}

// visibleTo reports whether a user may see the page. Open pages check it again, because roles
// and owners can change.
func (st state) visibleTo(cat *catalog.View, user *catalog.User) bool {
	if st.pkg != nil {
		p := cat.Package(st.pkg.ID)
		return p != nil && p.Owner == st.owner && cat.MaySee(user, p)
	}
	if st.owner == catalog.AllMine {
		reach := access.Identity{User: user}.Reach(cat)
		return slices.Equal(reach.Owners, st.reach.Owners) && slices.Equal(reach.Packages, st.reach.Packages)
	}
	return page.ChosenOwner(cat, user, st.owner) == st.owner
}

// arrives reports whether an event belongs on the page.
func (st state) arrives(e *report.Latest) bool {
	ofOtherOwner := !st.query().Covers(e.Owner, e.PackageID)
	ofOtherPackage := st.pkg != nil && e.PackageID != st.pkg.ID
	isHiddenBot := e.Bot && !st.bots
	if ofOtherOwner || ofOtherPackage || isHiddenBot {
		return false
	}
	return matches(st.ranges.Apply(st.filters), e)
}

// data returns text as the data lines of a server-sent event.
func data(b *bytes.Buffer) string {
	var out strings.Builder
	// A single carriage return also ends a line.
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(b.String())
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			out.WriteString("data: " + line + "\n")
		}
	}
	return out.String() + "\n"
}
