package operate

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// polled is a page with a part that the browser reloads regularly.
type polled struct {
	page.Layout
	PollScript string
	Poll       string // URL of the part
}

func (s *handler) polled(r *http.Request, user *catalog.User, title string) polled {
	return polled{s.Layout(r, user, title, "cluster"), s.AssetURL("poll.js"), "/panel" + r.URL.EscapedPath()}
}

type clusterPage struct {
	polled
	State clusterState
}

func (s *handler) clusterPage(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	return s.Render(w, r, http.StatusOK, "cluster.gohtml", clusterPage{s.polled(r, user, "Cluster"), s.clusterState(r)})
}

func (s *handler) clusterPanel(w http.ResponseWriter, r *http.Request, _ *catalog.User) error {
	return s.Render(w, r, http.StatusOK, "_cluster.gohtml", s.clusterState(r))
}

// clusterState is the content of the cluster page.
type clusterState struct {
	Cluster
	At time.Time

	Quorum         bool // the catalog can be changed
	Tight          bool // one more failing voter would end the quorum
	Voters, Voting int  // all voters, and those that respond
	Alive, Present int  // nodes that respond, and all that haven't left
	States         string

	Slowest *memberRow // node with the oldest waiting events; nil: none
	Waiting int64

	Soonest expiry
	Skew    string // nodes by version, if the versions differ

	Rows []memberRow
}

// expiry describes the certificate that expires next.
type expiry struct {
	What string // empty: none
	At   time.Time
	Left time.Duration
	Soon bool // its renewal is overdue
}

// soon is the remaining lifetime below which a renewal is overdue. Node certificates live for a
// month, and all certificates are renewed in the last third of their life.
const soon = 7 * 24 * time.Hour

// memberRow is a member with its figures as the page shows them. They are zero if it has no report.
type memberRow struct {
	Member
	Uptime, Latency, ClockOffset time.Duration
	Waiting                      int64         // batches of events that no analytics node has stored yet
	IngestLag                    time.Duration // age of the oldest of them
	Full                         bool          // less than 10% of the disk is free
	Astray                       bool          // the clock is wrong
}

func (s *handler) clusterState(r *http.Request) clusterState {
	st := clusterState{Cluster: s.opts.Cluster.Cluster(r.Context()), At: s.Now()}
	states, versions := map[string][]string{}, map[string][]string{}
	for _, m := range st.Members {
		row := s.memberRow(m)
		st.Rows = append(st.Rows, row)
		if m.State == cluster.StateLeft {
			continue
		}
		st.Present++
		here := m.State == cluster.StateAlive || m.State == cluster.StateDraining
		if here {
			st.Alive++
		}
		if m.State != cluster.StateAlive {
			states[string(m.State)] = append(states[string(m.State)], m.Name)
		}
		if m.Role != cluster.RoleReplica {
			st.Voters++
			if here {
				st.Voting++
			}
		}
		if m.Version != "" && m.State.Present() {
			versions[m.Version] = append(versions[m.Version], m.Name)
		}
		if m.Report == nil {
			continue
		}
		st.Waiting += row.Waiting
		if row.Waiting > 0 && (st.Slowest == nil || row.IngestLag > st.Slowest.IngestLag) {
			st.Slowest = &row
		}
		st.Soonest.see(m.Name, m.Report.CertificateExpires, st.At)
	}
	for _, c := range st.Certificates {
		st.Soonest.see(c.Domain, c.Expires, st.At)
	}
	st.Quorum = st.Leader != "" && st.Voting > st.Voters/2
	st.Tight = st.Quorum && st.Voting < st.Voters && st.Voting-1 <= st.Voters/2
	st.States = grouped(states)
	if len(versions) > 1 {
		st.Skew = grouped(versions)
	}
	return st
}

func (e *expiry) see(what string, at, now time.Time) {
	if at.IsZero() || e.What != "" && !at.Before(e.At) {
		return
	}
	*e = expiry{What: what, At: at, Left: max(0, at.Sub(now)), Soon: at.Sub(now) < soon}
}

// grouped returns names by what they have in common: "dead: a, b; suspect: c".
func grouped(groups map[string][]string) string {
	var parts []string
	for what, names := range groups {
		parts = append(parts, what+": "+strings.Join(names, ", "))
	}
	slices.Sort(parts)
	return strings.Join(parts, "; ")
}

func (s *handler) memberRow(m Member) memberRow {
	row := memberRow{Member: m}
	if r := m.Report; r != nil {
		const ms = float64(time.Millisecond)
		row.Uptime, row.Latency, row.ClockOffset = max(0, s.Now().Sub(r.Started)), time.Duration(m.RoundTrip*ms), time.Duration(r.ClockOffset*ms)
		row.Waiting = int64(r.Vitals.Unshipped)
		if oldest := r.Vitals.OldestUnshipped; !oldest.IsZero() {
			row.IngestLag = max(0, r.Time.Sub(oldest))
		}
		row.Full = r.Vitals.DiskFree < r.Vitals.DiskTotal/10
		row.Astray = row.ClockOffset.Abs() > max(time.Second, row.Latency)
	}
	return row
}

type nodePage struct {
	polled
	nodeState
	Quorum bool

	MayChange bool
	Done      string // message about the last change; may be empty
	Message   string // error message
	Typed     string
	Loses     bool // the removal needs confirmation, since events would be lost
	Drain     page.Command
	Remove    page.Command
}

// nodeState is the part of a node's page that the browser reloads.
type nodeState struct {
	Node memberRow
	At   time.Time
	Gone bool // the node was removed after the page was opened
}

// findNode returns a node by its name or ID. One that has left is the last choice, because its name may
// have been reused.
func (s *handler) findNode(r *http.Request) (row memberRow, found bool) {
	name := r.PathValue("node")
	for _, m := range s.opts.Cluster.Cluster(r.Context()).Members {
		if (m.Name == name || m.ID == name) && (!found || row.State == cluster.StateLeft && m.State != cluster.StateLeft) {
			row, found = s.memberRow(m), true
		}
	}
	return row, found
}

func (s *handler) nodePage(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	return s.showNode(w, r, user, http.StatusOK, nodePage{Done: nodeDone[r.URL.Query().Get("done")]})
}

var nodeDone = map[string]string{
	"drained": "The node is draining. It still answers requests, but gets no new clients.",
	"back":    "The node accepts new clients again.",
}

func (s *handler) showNode(w http.ResponseWriter, r *http.Request, user *catalog.User, status int, data nodePage) error {
	node, ok := s.findNode(r)
	if !ok {
		return &page.Error{Status: http.StatusNotFound, Title: "Node not found", Detail: "It may have been removed. The Cluster page lists all nodes."}
	}
	data.polled = s.polled(r, user, node.Name)
	data.Poll = "/panel" + nodePath(node.Name)
	data.Path = nodePath(node.Name)
	data.nodeState = nodeState{Node: node, At: s.Now()}
	data.MayChange = s.Access.May(s.Session(r), catalog.ScopeCluster)
	data.Drain = page.Command{ID: "drain-command", Label: "Or run this on the node", Text: "tallygate drain"}
	if node.State == cluster.StateDraining {
		data.Drain.Text += " --off"
	}
	data.Remove = page.Command{ID: "remove-command", Label: "Or run this on any other node", Text: "tallygate remove " + page.Quote(node.Name)}
	return s.Render(w, r, status, "node.gohtml", data)
}

func (s *handler) nodePanel(w http.ResponseWriter, r *http.Request, _ *catalog.User) error {
	node, ok := s.findNode(r)
	return s.Render(w, r, http.StatusOK, "_node.gohtml", nodeState{Node: node, At: s.Now(), Gone: !ok})
}

// Path returns the path of the node's page.
func (m memberRow) Path() string { return nodePath(m.Name) }

func nodePath(name string) string { return "/cluster/" + url.PathEscape(name) }

func (s *handler) drainNode(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	r.Body = http.MaxBytesReader(w, r.Body, page.MaxForm)
	node, ok := s.findNode(r)
	if !ok {
		return page.ErrNotFound
	}
	on, done := r.PostFormValue("on") != "no", "drained"
	if !on {
		done = "back"
	}
	if err := s.opts.Cluster.Drain(r.Context(), node.ID, on); err != nil {
		return s.refuseNode(w, r, user, err, "")
	}
	http.Redirect(w, r, nodePath(node.Name)+"?done="+done, http.StatusSeeOther)
	return nil
}

func (s *handler) removeNode(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	r.Body = http.MaxBytesReader(w, r.Body, page.MaxForm)
	node, ok := s.findNode(r)
	if !ok {
		return page.ErrNotFound
	}
	typed := strings.TrimSpace(r.PostFormValue("name"))
	if typed != node.Name {
		return s.refuseNode(w, r, user, &cluster.Refusal{Reason: "The node was not removed. Type its name, " + node.Name + ", to confirm."}, typed)
	}
	if err := s.opts.Cluster.Remove(r.Context(), node.ID, r.PostFormValue("force") == "yes"); err != nil {
		return s.refuseNode(w, r, user, err, typed)
	}
	http.Redirect(w, r, "/cluster", http.StatusSeeOther)
	return nil
}

// refuseNode shows a node's page with the reason why a change was refused.
func (s *handler) refuseNode(w http.ResponseWriter, r *http.Request, user *catalog.User, err error, typed string) error {
	reason := err.Error()
	refused, ok := errors.AsType[*cluster.Refusal](err)
	switch {
	case ok:
		reason = refused.Reason
	case errors.Is(err, cluster.ErrUnknownMember):
		return page.ErrNotFound
	case !errors.Is(err, cluster.ErrNoLeader) && !errors.Is(err, cluster.ErrLate):
		return err
	}
	return s.showNode(w, r, user, http.StatusConflict, nodePage{Message: page.Sentence("", reason), Typed: typed, Loses: errors.As(err, new(cluster.LosesEvents))})
}
