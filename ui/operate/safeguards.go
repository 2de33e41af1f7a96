package operate

import (
	"net/http"
	"net/url"
	"slices"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/ui/page"
)

// The safeguards are among the settings, and are also the last step of the setup.
const (
	safeguardsPath = "/safeguards"
	safeguardsAPI  = "/v1/safeguards"
)

func (s *handler) mountSafeguards(mux *http.ServeMux) {
	mux.Handle("GET "+safeguardsPath, s.operatorsOnly(catalog.ScopeRead, s.Show(s.safeguardsPage)))
	mux.Handle("POST "+safeguardsPath, s.operatorsOnly(catalog.ScopeCluster, s.Form(s.resumeSafeguards, s.safeguardsPage)))

	for _, kind := range safeguard.Kinds {
		for _, inSetup := range []bool{false, true} {
			f := safeguardForm{s, kind, inSetup}
			mux.Handle("GET "+f.path(), s.operatorsOnly(catalog.ScopeRead, s.Show(f.show)))
			mux.Handle("POST "+f.path(), s.operatorsOnly(catalog.ScopeCluster, s.Form(f.submit, f.show)))
		}
	}
}

// safeguardList is the state of all safeguards, and of the user's notifications about problems.
type safeguardList struct {
	Path    string // of the page
	InSetup bool
	Paused  bool
	Rows    []safeguardRow

	// Recipients are the user's subscriptions to cluster problems. Subscribe is the URL for adding one.
	Recipients []recipientRow
	Subscribe  string
}

type safeguardRow struct {
	safeguard.Summary
	Title, Purpose, Href string
}

// Trouble returns the setting's problem as a sentence, or "".
func (r safeguardRow) Trouble() string { return text.Sentence(r.Problem) }

// Host returns the host that the setting connects to, or "".
func (r safeguardRow) Host() string {
	if r.Kind == safeguard.KindHeartbeat { // the rest of its URL is secret
		return r.Target
	}
	return hostOf(r.Target)
}

// hostOf returns the host and port of a URL, or "".
func hostOf(target string) string {
	u, err := url.Parse(target)
	if err != nil {
		return ""
	}
	return u.Host
}

type recipientRow struct {
	Recipient string
	Obstacle  string // why the recipient gets no messages; may be empty
}

// ReachesUser reports whether a message about a problem can reach the user.
func (l safeguardList) ReachesUser() bool {
	return slices.ContainsFunc(l.Recipients, func(row recipientRow) bool { return row.Obstacle == "" })
}

var safeguardTexts = map[safeguard.Kind]struct{ title, purpose string }{
	safeguard.KindArchive:   {"Archive", "A continuous backup in a bucket, from which you can restore a lost server."},
	safeguard.KindMail:      {"Mail server", "Sends notifications by e-mail. Slack, Discord, Teams and webhooks don’t need it."},
	safeguard.KindHeartbeat: {"Heartbeat", "An outside monitor tells you when this server falls silent."},
}

func (s *handler) listSafeguards(r *http.Request, user *catalog.User, inSetup bool) (safeguardList, error) {
	list := safeguardList{Path: r.URL.Path, InSetup: inSetup, Recipients: s.problemRecipients(user), Subscribe: "/notifications"}
	list.Paused = s.Catalog().Setup().Paused
	for p := range s.Catalog().Packages() {
		list.Subscribe = display.URL("/notifications", [][2]string{{"owner", p.Owner}})
		break
	}

	for _, kind := range safeguard.Kinds {
		row, err := safeguardForm{s, kind, inSetup}.row(r)
		if err != nil {
			return list, err
		}
		list.Rows = append(list.Rows, row)
		list.Paused = list.Paused || row.Paused
	}
	return list, nil
}

func (s *handler) problemRecipients(user *catalog.User) (rows []recipientRow) {
	if s.opts.Notify == nil {
		return nil
	}

	for _, sub := range s.opts.Notify.Of(user.ID) {
		if !slices.Contains(sub.Kinds, notify.ClusterProblem) {
			continue
		}

		row := recipientRow{Recipient: sub.Recipient()}
		switch {
		case s.opts.Notify.IsPaused():
			row.Obstacle = "messages wait until this copy is resumed"
		case sub.Channel == notify.Email && !s.opts.Notify.SendsMail():
			row.Obstacle = "no mail server is in use"
		case sub.Channel == notify.Email && !sub.Confirmed:
			row.Obstacle = "the link in the first e-mail hasn’t been opened"
		case !sub.Confirmed:
			row.Obstacle = "the webhook is gone"
		case sub.Problem != "":
			row.Obstacle = "the last delivery failed"
		}
		rows = append(rows, row)
	}
	return rows
}

func (s *handler) safeguardsPage(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	list, err := s.listSafeguards(r, user, false)
	if err != nil {
		return err
	}

	data := struct {
		page.Layout
		Safeguards safeguardList
		Presence   page.Presence
		Refused    *page.Refused
	}{s.Layout(r, user, "Safeguards", "safeguards"), list, s.Presence(r), no}
	return s.Render(w, r, page.StatusOf(no), "safeguards.gohtml", data)
}

func (s *handler) resumeSafeguards(w http.ResponseWriter, r *http.Request, _ *catalog.User) (string, error) {
	const failureText = "Nothing was resumed."
	if err := s.opts.Confirm(w, r, failureText); err != nil {
		return "", err
	}

	err := s.Ask(r, http.MethodPost, safeguardsAPI+"/resume", nil, nil)
	return resultURL(safeguardsPath, "resumed", nil), safeguardRefused(err, failureText)
}
