package pagetest

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/routing/unmatched"
	"github.com/tallygate/tallygate/ui/operate"
	"github.com/tallygate/tallygate/ui/page"
)

// hostileCluster uses nasty names in the state of the cluster.
func hostileCluster(o *fake.World) {
	c := operate.Cluster{Leader: nasty[0]}
	for i, name := range nasty {
		c.Members = append(c.Members, operate.Member{
			Member: cluster.Member{
				ID: name, Name: name, Region: name, State: cluster.State(name), Role: cluster.Role(name), Version: name, ObservedBy: name, Gateway: name,
				Report: &cluster.Report{Vitals: cluster.Vitals{Unshipped: uint64(i)}},
			},
			Probe:     operate.Probe{Checked: fake.Now, Err: errors.New(name)},
			Recording: &operate.Recording{Spool: spool.Status{Error: name, Readers: []spool.ReaderStatus{{Node: name}}}},
		})
		c.Certificates = append(c.Certificates, operate.Certificate{Domain: name, Expires: fake.Now})
		c.Origins = append(c.Origins, operate.Origin{Host: name, DownFrom: nasty, Failures: 1, Error: name})
		c.Unmatched = append(c.Unmatched, unmatched.Row{Host: name, Path: name, Count: 1})
	}
	o.Cluster.State = c
}

func TestClusterSummaryShowsProblems(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	strip := func() string { return s.page("/cluster", http.StatusOK).text(".strip") }
	for _, want := range []string{
		"OK", "2 of 3 voters up. One more failure loses the quorum.", "term 14", "3 of 4", "dead: gw-fra-2", "12 s", "4,213 batches waiting, oldest on gw-sin-1",
		"6 d", "gw-sin-1", "0.0.9: gw-sin-1",
	} {
		if text := strip(); !strings.Contains(text, want) {
			t.Errorf("missing %q in the summary: %s", want, text)
		}
	}
	alone := open(t, func(o *fake.World) {
		o.Cluster.State = operate.Cluster{Members: []operate.Member{{Member: cluster.Member{Name: "here", State: "alive", Role: "voter", Self: true, Report: &cluster.Report{}}}}}
	}).as(fake.Operator).page("/cluster", http.StatusOK)
	for _, want := range []string{"lost", "1 of 1 voters up", "downloads continue", "all healthy", "all stored"} {
		if text := alone.text(".strip"); !strings.Contains(text, want) {
			t.Errorf("missing %q in the summary of a node without a leader: %s", want, text)
		}
	}
	s.opts.Cluster.State.Members[1].State = "dead"
	s.opts.Cluster.State.Leader = ""
	if text := strip(); !strings.Contains(text, "lost") || !strings.Contains(text, "1 of 3 voters up") {
		t.Errorf("summary without a majority: %s", text)
	}
}

func TestDrainAndRemoveNodes(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	state := func(name string) string {
		for _, m := range s.opts.Cluster.State.Members {
			if m.Name == name {
				return string(m.State)
			}
		}
		return "removed"
	}
	for _, c := range []struct {
		name, path string
		form       url.Values
		refusal    string
		status     int
		node, want string
		says       string
	}{
		{name: "drain", path: "/cluster/gw-sin-1/drain", form: url.Values{"on": {"yes"}}, status: http.StatusSeeOther, node: "gw-sin-1", want: "draining"},
		{name: "end draining", path: "/cluster/gw-sin-1/drain", form: url.Values{"on": {"no"}}, status: http.StatusSeeOther, node: "gw-sin-1", want: "alive"},
		{name: "wrong name entered", path: "/cluster/gw-sin-1/remove", form: url.Values{"name": {"gw-fra-1"}}, status: http.StatusConflict, node: "gw-sin-1", want: "alive", says: "Type its name, gw-sin-1, to confirm"},
		{name: "quorum", path: "/cluster/gw-iad-1/remove", form: url.Values{"name": {"gw-iad-1"}}, refusal: "2 voters would be left, of which 1 answers", status: http.StatusConflict, node: "gw-iad-1", want: "draining", says: "2 voters would be left, of which 1 answers."},
		{name: "removed", path: "/cluster/gw-sin-1/remove", form: url.Values{"name": {" gw-sin-1 "}}, status: http.StatusSeeOther, node: "gw-sin-1", want: "removed"},
		{name: "already removed", path: "/cluster/gw-sin-1/remove", form: url.Values{"name": {"gw-sin-1"}}, status: http.StatusNotFound, node: "gw-sin-1", want: "removed"},
	} {
		s.opts.Cluster.Refusal = c.refusal
		answer := s.post(c.path, c.form)
		if answer.StatusCode != c.status || state(c.node) != c.want {
			t.Errorf("%s: %s, and %s is %s, want %d and %s", c.name, answer.Status, c.node, state(c.node), c.status, c.want)
		}
		if c.says != "" {
			if text := parsed(t, answer).text("#refused"); !strings.Contains(text, c.says) {
				t.Errorf("%s: message %q", c.name, text)
			}
		}
	}
}

func TestRemovingTheLastCopyOfEventsNeedsConfirmation(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	s.opts.Cluster.Loses = "node gw-iad-1 has the last complete copy of 5 events"
	s.opts.Cluster.State.Members[1].Events = cluster.EventsIncomplete
	if text := s.page("/cluster", http.StatusOK).text("#node-n2"); !strings.Contains(text, "events missing") {
		t.Errorf("missing warning about an incomplete copy: %s", text)
	}
	before := s.page("/cluster/gw-iad-1", http.StatusOK)
	if text := before.text("main"); !strings.Contains(text, "some events missing") || strings.Contains(text, "empty data directory") {
		t.Errorf("page of the node: %s", text)
	}
	if len(before.all("#force")) > 0 {
		t.Error("the checkbox to lose events is shown before the warning")
	}
	refused := parsed(t, s.post("/cluster/gw-iad-1/remove", url.Values{"name": {"gw-iad-1"}}))
	if text := refused.text("#refused"); !strings.Contains(text, "last complete copy of 5 events") || len(refused.all("#force")) != 1 {
		t.Errorf("message %q", text)
	}
	if answer := s.post("/cluster/gw-iad-1/remove", url.Values{"name": {"gw-iad-1"}, "force": {"yes"}}); answer.StatusCode != http.StatusSeeOther {
		t.Errorf("confirmed removal: %s", answer.Status)
	}
}

func TestReadOnlySessionsCannotChangeNodes(t *testing.T) {
	s := open(t, nil).readOnly()
	if page := s.page("/cluster/gw-iad-1", http.StatusOK); len(page.within("main").all("form")) > 0 {
		t.Error("the page has forms")
	}
	if answer := s.post("/cluster/gw-iad-1/drain", url.Values{"on": {"no"}}); answer.StatusCode != http.StatusForbidden {
		t.Errorf("draining: %s", answer.Status)
	}
	member := open(t, nil).as(fake.Member)
	if answer := member.post("/cluster/gw-iad-1/remove", url.Values{"name": {"gw-iad-1"}}); answer.StatusCode != http.StatusForbidden {
		t.Errorf("removal by a member: %s", answer.Status)
	}
}

func TestDeadNodesAreShownOnAllPages(t *testing.T) {
	s := open(t, func(o *fake.World) {
		o.Status = func(*catalog.User) page.Status {
			return page.Status{Problems: []page.Problem{{Title: "The node gw-fra-2 doesn’t answer.", Href: "/cluster/gw-fra-2", Warning: true}}}
		}
	})
	if d := s.as(fake.Operator).page("/", http.StatusOK); len(d.within(".banner").all("a")) != 1 {
		t.Error("the overview has no link to the node")
	}
	d := s.page("/cluster/gw-fra-2", http.StatusOK)
	if got := d.texts("h2"); len(d.all(".banner")) > 0 || !slices.Contains(got, "Restart") || slices.Contains(got, "Drain") {
		t.Errorf("headings on the page of the node: %q", got)
	}
	if d := s.as(fake.Member).page("/", http.StatusOK); len(d.all(".banner")) > 0 {
		t.Error("the banner is shown to a member")
	}
}
