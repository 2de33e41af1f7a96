package operate

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/shell"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/member"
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
	Done  string // message about the last change; may be empty

	AddNode page.Command
}

func (s *handler) clusterPage(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	state := s.clusterState(r)
	data := clusterPage{s.polled(r, user, state.Terms.Cluster), state, done[r.URL.Query().Get("done")], s.addNodeCommand()}
	data.ProblemCount, data.Critical = len(state.Attention.List), state.Attention.Critical()
	return s.Render(w, r, http.StatusOK, "cluster.gohtml", data)
}

func (s *handler) clusterPanel(w http.ResponseWriter, r *http.Request, _ *catalog.User) error {
	return s.Render(w, r, http.StatusOK, "_cluster.gohtml", s.clusterState(r))
}

// checksWait is how long the page waits for the checks. It reloads itself, so slow ones appear later.
const checksWait = 2 * time.Second

// clusterState is the content of the cluster page.
type clusterState struct {
	Cluster
	Rows      []memberRow
	Attention page.Attention
	Checks    []problems.Summary
	Complete  bool      // all checks have ended
	Checked   time.Time // zero: never

	Terms      page.Terms
	Absence    string // names the nodes that are absent, but aren't reported as a problem yet
	Lead       string
	Notes      []string
	Versions   string
	HasRegions bool // there are at least two
}

// memberRow is a member with its figures as the page shows them. They are zero if it has no report.
type memberRow struct {
	Member
	Uptime, Latency, ClockOffset time.Duration
	Waiting                      int64         // batches of events that no analytics node has stored yet
	IngestLag                    time.Duration // age of the oldest of them
}

func (s *handler) clusterState(r *http.Request) (st clusterState) {
	var asking sync.WaitGroup
	asking.Go(func() { st.Cluster = s.opts.Cluster.Cluster(r.Context()) })
	ctx, cancel := context.WithTimeout(r.Context(), checksWait)
	defer cancel()
	found := s.opts.Problems.Find(ctx, problems.Recent)
	list, _ := found.List(ctx, problems.Scope{Cluster: true}) // List can only fail if the scope names an owner
	asking.Wait()
	st.Attention, st.Checks, st.Complete, st.Checked = page.Attention{List: list, All: true}, found.Summaries(list), found.Complete, found.At

	var nodes int64
	regions, versions := map[string]bool{}, map[string][]string{}
	for _, m := range st.Members {
		if st.Rows = append(st.Rows, s.memberRow(m)); m.State != member.StateLeft {
			nodes, regions[m.Region] = nodes+1, true
		}
		if m.Version != "" && m.State.Present() {
			versions[m.Version] = append(versions[m.Version], m.Name)
		}
	}

	// The heading uses the same members as the rows, since the findings may be some seconds older.
	members := slicesx.Map(st.Members, func(m Member) member.Member { return m.Member })
	st.Absence = problems.AbsenceOf(members, list).Title()

	st.Terms = page.TermsOf(s.Catalog())
	st.HasRegions = len(regions) > 1
	switch {
	case len(list) > 0:
		st.Lead = list.Effect()
	case st.Absence != "":
		st.Lead = problems.GraceNote
	case st.Terms.Single:
		st.Lead = "The gateway runs on one server."
	case st.HasRegions:
		st.Lead = display.Plural(nodes, "node", "nodes") + " in " + display.Number(int64(len(regions))) + " regions."
	default:
		st.Lead = display.Plural(nodes, "node", "nodes") + "."
	}
	st.Notes = problems.Notes(s.Catalog())
	st.Versions = describeVersions(versions)
	return st
}

// describeVersions returns which nodes run which version.
func describeVersions(nodes map[string][]string) string {
	var parts []string
	for _, version := range slices.Sorted(maps.Keys(nodes)) {
		if len(nodes) == 1 && len(nodes[version]) == 1 {
			return "Version " + version
		}
		if len(nodes) == 1 {
			return "All on version " + version
		}
		parts = append(parts, version+" on "+display.Plural(int64(len(nodes[version])), "node", "nodes"))
	}
	return strings.Join(parts, ", ")
}

// StateName returns the node's state in the words of the page.
func (m memberRow) StateName() string {
	switch m.State {
	case member.StateAlive:
		return "up"
	case member.StateDead, member.StateSuspect:
		return "not responding"
	}
	return string(m.State)
}

func (s *handler) memberRow(m Member) memberRow {
	row := memberRow{Member: m}
	if r := m.Report; r != nil {
		const ms = float64(time.Millisecond)
		row.Uptime, row.Latency, row.ClockOffset = max(0, s.Now().Sub(r.Started)), time.Duration(m.RoundTrip*ms), time.Duration(r.ClockOffset*ms)
		row.Waiting, row.IngestLag = int64(r.Vitals.Unshipped), problems.EventDelay(r)
	}
	return row
}

type nodePage struct {
	polled
	nodeState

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
	Terms     page.Terms
	Node      memberRow
	Attention page.Attention
	At        time.Time
	Gone      bool // the node was removed after the page was opened
}

// findNode returns the node whose name or ID is in the URL. It prefers a current member to a node that has left,
// because names can be reused.
func (s *handler) findNode(r *http.Request) (row memberRow, found bool) {
	name := r.PathValue("node")
	for _, m := range s.opts.Cluster.Cluster(r.Context()).Members {
		if m.Name != name && m.ID != name {
			continue
		}

		replacesFormerNode := found && row.State == member.StateLeft && m.State != member.StateLeft
		if !found || replacesFormerNode {
			row, found = s.memberRow(m), true
		}
	}
	return row, found
}

func (s *handler) nodePage(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	return s.showNode(w, r, user, http.StatusOK, nodePage{Done: done[r.URL.Query().Get("done")]})
}

var done = map[string]string{
	"password": "Password saved. The next pull uses it.",
	"drained":  "The server is draining. It still answers requests, but gets no new clients.",
	"back":     "The server accepts new clients again.",
}

var errNoNode = &page.Error{Status: http.StatusNotFound, Title: "Node not found", Detail: "It may have been removed. The Cluster page lists all nodes."}

// nodeState returns the state of a node with its problems.
func (s *handler) nodeState(r *http.Request, node memberRow) nodeState {
	ctx, cancel := context.WithTimeout(r.Context(), checksWait)
	defer cancel()
	list, _ := s.opts.Problems.List(ctx, problems.Scope{Cluster: true}, problems.Recent)
	list = slices.DeleteFunc(list, func(p problems.Problem) bool { return !slices.Contains(p.Nodes, node.Name) })
	for i := range list {
		if a := &list[i].Action; a.Path == node.Path() {
			*a = problems.Action{Text: a.Text}
		}
	}
	return nodeState{Terms: page.TermsOf(s.Catalog()), Node: node, Attention: page.Attention{List: list, All: true}, At: s.Now()}
}

func (s *handler) showNode(w http.ResponseWriter, r *http.Request, user *catalog.User, status int, data nodePage) error {
	node, ok := s.findNode(r)
	if !ok {
		return errNoNode
	}
	data.polled = s.polled(r, user, node.Name)
	data.Poll = "/panel" + problems.NodePath(node.Name)
	data.Path = problems.NodePath(node.Name)
	data.nodeState = s.nodeState(r, node)
	data.MayChange = s.Access.May(s.Session(r), catalog.ScopeCluster)
	data.Drain = page.Command{ID: "drain-command", Label: "Or run this on the " + data.Terms.Node, Text: "tallygate drain"}
	if node.State == member.StateDraining {
		data.Drain.Text += " --off"
	}
	data.Remove = page.Command{ID: "remove-command", Label: "Or run this on any other node", Text: "tallygate remove " + shell.Quote(node.Name)}
	return s.Render(w, r, status, "node.gohtml", data)
}

func (s *handler) nodePanel(w http.ResponseWriter, r *http.Request, _ *catalog.User) error {
	node, ok := s.findNode(r)
	state := s.nodeState(r, node)
	state.Gone = !ok
	return s.Render(w, r, http.StatusOK, "_node.gohtml", state)
}

// Path returns the path of the node's page.
func (m memberRow) Path() string { return problems.NodePath(m.Name) }

func (s *handler) drainNode(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	r.Body = http.MaxBytesReader(w, r.Body, page.MaxForm)
	node, ok := s.findNode(r)
	if !ok {
		return page.ErrNotFound
	}
	on, result := r.PostFormValue("on") != "no", "drained"
	if !on {
		result = "back"
	}
	if err := s.opts.Cluster.Drain(r.Context(), node.ID, on); err != nil {
		return s.refuseNode(w, r, user, err, "")
	}
	return page.SeeOther(w, r, problems.NodePath(node.Name)+"?done="+result)
}

func (s *handler) removeNode(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	r.Body = http.MaxBytesReader(w, r.Body, page.MaxForm)
	node, ok := s.findNode(r)
	if !ok {
		return page.ErrNotFound
	}
	typed := strings.TrimSpace(r.PostFormValue("name"))
	if typed != node.Name {
		return s.refuseNode(w, r, user, &member.Refusal{Reason: "The node was not removed. Type its name, " + node.Name + ", to confirm."}, typed)
	}
	if err := s.opts.Cluster.Remove(r.Context(), node.ID, r.PostFormValue("force") == "yes"); err != nil {
		return s.refuseNode(w, r, user, err, typed)
	}
	return page.SeeOther(w, r, "/cluster")
}

// refuseNode shows a node's page with the reason why a change was refused.
func (s *handler) refuseNode(w http.ResponseWriter, r *http.Request, user *catalog.User, err error, typed string) error {
	reason := err.Error()
	refused, ok := errors.AsType[*member.Refusal](err)
	switch {
	case ok:
		reason = refused.Reason
	case errors.Is(err, member.ErrUnknownMember):
		return page.ErrNotFound
	case !errors.Is(err, member.ErrNoLeader) && !errors.Is(err, member.ErrLate):
		return err
	}
	return s.showNode(w, r, user, http.StatusConflict, nodePage{Message: page.Sentence("", reason), Typed: typed, Loses: errors.As(err, new(member.LosesEvents))})
}
