package pagetest

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/unmatched"
	"github.com/tallygate/tallygate/ui/operate"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// hostileCluster uses nasty names in the state of the cluster.
func hostileCluster(o *fake.World) {
	c := operate.Cluster{Leader: nasty[0]}
	o.Cluster.Faults = map[string][]problems.Fault{}
	for i, name := range nasty {
		c.Members = append(c.Members, operate.Member{
			Member: member.Member{
				ID: name, Name: name, Region: name, State: member.State(name), Role: member.Role(name), Version: name, ObservedBy: name, Gateway: name,
				Report: &member.Report{Vitals: member.Vitals{Unshipped: uint64(i)}},
			},
			Probe:     operate.Probe{Checked: fake.Now, Err: errors.New(name)},
			Recording: &operate.Recording{Spool: status.Spool{Error: name, Readers: []status.SpoolReader{{Node: name}}}},
		})
		o.Cluster.Faults[name] = []problems.Fault{{Kind: problems.RecordingStopped, Detail: name, Remedy: name}}
		c.Unmatched = append(c.Unmatched, unmatched.Row{Host: name, Path: name, Count: 1})
	}
	o.Cluster.State = c
}

// well has only the healthy nodes and domains of the sample.
func well(o *fake.World) {
	o.Store.Clear()
	o.Cluster.State.Members = o.Cluster.State.Members[:2]
}

// serverFails has pulls of acme/server that failed at its registry.
var serverFails = having(longAgo("p-server"), fake.Times(50, fake.Request("p-server", 3)), failedPulls(214, fake.Request("p-server", 0), "ghcr.io"))

// troubled has a registry that refuses the password, and another that one node can't reach.
func troubled(o *fake.World) {
	o.Store.Must(catalog.Op{Credential: &catalog.Credential{ID: "cr", Owner: fake.Member, Registry: "ghcr.io", Username: "bot", TokenHost: "auth.ghcr.io", Sealed: []byte("old"), ServePrivate: true}},
		catalog.Op{Package: &catalog.Package{ID: "p-edge", Owner: fake.Member, Name: "edge", Type: catalog.Docker, Image: &catalog.Image{Registry: "quay.test", Repository: "acme/edge"}}})
	o.Cluster.State.Members[1].State = member.StateAlive
	refused := o.Store.View().Credential("cr").UpdatedAt
	o.Cluster.Faults = map[string][]problems.Fault{"gw-fra-1": {{Kind: problems.PasswordRefused, Host: "ghcr.io", Owner: fake.Member, At: refused}}}
	o.Cluster.Origins = map[string][]origin.Health{"gw-iad-1": {{Host: "quay.test", Failures: 5, Since: fake.Now, Error: "no such host"}}}
	serverFails(o)
}

func TestClusterPageSaysWhetherAllIsWell(t *testing.T) {
	d := open(t, well).as(fake.Operator).see("/cluster")
	d.want("All healthy 2 nodes in 2 regions.", "2 of 2 nodes answer, 1 drained", "2 of 2 voters, 2 needed", "91 GB free", "All on version 0.1.0")
	if len(d.all(".todo")) > 0 {
		t.Error("there is a list of problems")
	}
	d = open(t, troubled).as(fake.Operator).see("/cluster")
	d.want("Downloads continue, except for 2 packages and those from gw-sin-1.", "gw-fra-2 isn’t responding", "The clock of gw-sin-1 is wrong", "0.0.9 on 1 node, 0.1.0 on 2 nodes")
	if got, want := d.text("h1"), strconv.Itoa(len(d.within(".todo").all("li")))+" problems"; got != want {
		t.Errorf("got the heading %q, want %q", got, want)
	}
	open(t, func(o *fake.World) { well(o); o.Cluster.State.Leader = "" }).as(fake.Operator).see("/cluster").
		want("1 problem Downloads continue.", "The configuration can’t be changed The cluster has no leader. Downloads continue. Try again in a moment.")
}

func TestClusterHeadingNamesAnAbsentNodeAtOnce(t *testing.T) {
	for _, tt := range []struct {
		state        member.State
		leader, want string
	}{
		{member.StateDead, "gw-fra-1", "gw-iad-1 isn’t responding"},
		{member.StateStopped, "gw-fra-1", "gw-iad-1 is stopped"},
		{member.StateDead, "", "1 problem, and gw-iad-1 isn’t responding"},
	} {
		away := func(o *fake.World) {
			well(o)
			o.Cluster.State.Leader = tt.leader
			m := &o.Cluster.State.Members[1]
			m.State, m.Since, m.Report = tt.state, new(fake.Now), nil
		}
		if got := open(t, away).as(fake.Operator).see("/cluster").text("h1"); got != tt.want {
			t.Errorf("got the heading %q, want %q", got, tt.want)
		}
	}
}

func TestActionsSolveProblems(t *testing.T) {
	s := open(t, troubled).as(fake.Operator)
	d := s.see("/cluster")
	password, drain := d.link("Enter new password"), d.link("Drain this node")
	s.see(password).want("New password for ghcr.io")
	s.submit(password, url.Values{"username": {"bot"}}, http.StatusUnprocessableEntity).want("The password must not be empty.")
	s.submit(password, url.Values{"username": {"robot"}, "password": {"new"}}, http.StatusSeeOther).want("Password saved.")

	cr := s.view().Credential("cr")
	assert.Equal(t, "robot", cr.Username, "user name of the credential")
	assert.NotEqual(t, "old", string(cr.Sealed), "the sealed password must change")
	assert.True(t, cr.ServePrivate, "the credential must keep ServePrivate")
	assert.Equal(t, "auth.ghcr.io", cr.TokenHost, "the credential must keep its token host")

	s.submit("/drain?node=gw-fra-1&node=gw-iad-1&node=gw-sin-1", nil, http.StatusConflict).want("No other node would take new clients")
	s.submit("/drain?node=gw-fra-1&node=gw-iad-1", nil, http.StatusConflict) // the gateway of gw-sin-1 is down
	s.submit("/drain?node=gone", nil, http.StatusNotFound)
	s.page("/drain?node=gone", http.StatusNotFound)
	s.submit("/credentials?id=gone", nil, http.StatusNotFound)
	s.see(drain).want("Drain gw-iad-1?")
	s.submit(drain, nil, http.StatusSeeOther)
	s.page("/credentials?id=gone", http.StatusNotFound)
	s.see("/panel/problems").want("It is drained").lacks("refuses the stored password")
	for _, other := range []*site{s.visitor().readOnly(), s.visitor().as(fake.Member)} {
		for _, path := range []string{password, drain} {
			other.page(path, http.StatusForbidden)
			other.submit(path, url.Values{"username": {"x"}, "password": {"x"}}, http.StatusForbidden)
		}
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
		assert.Equal(t, c.status, answer.StatusCode, "%s: status", c.name)
		assert.Equal(t, c.want, state(c.node), "%s: state of %s", c.name, c.node)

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
	s.opts.Cluster.State.Members[1].Events = member.EventsIncomplete
	s.see("/cluster").within("#node-n2").want("events missing")
	before := s.see("/cluster/gw-iad-1")
	before.within("main").want("some events missing").lacks("empty data directory")
	if len(before.all("#force")) > 0 {
		t.Error("the checkbox to lose events is shown before the warning")
	}
	refused := parsed(t, s.post("/cluster/gw-iad-1/remove", url.Values{"name": {"gw-iad-1"}}))
	assert.Contains(t, refused.text("#refused"), "last complete copy of 5 events", "refusal")
	assert.Len(t, refused.all("#force"), 1, "checkboxes to lose events after the warning")

	equal(t, "confirmed removal", s.post("/cluster/gw-iad-1/remove", url.Values{"name": {"gw-iad-1"}, "force": {"yes"}}).StatusCode, http.StatusSeeOther)
}

func TestOnlyOperatorsWithTheScopeChangeNodes(t *testing.T) {
	s := open(t, nil).readOnly()
	equal(t, "forms", len(s.see("/cluster/gw-iad-1").within("main").all("form")), 0)
	for _, other := range []*site{s, s.visitor().as(fake.Member)} {
		for _, action := range []string{"drain", "remove"} {
			other.submit("/cluster/gw-iad-1/"+action, url.Values{"on": {"no"}, "name": {"gw-iad-1"}}, http.StatusForbidden)
		}
	}
}

func TestNodeThatLeftDoesNotHideItsSuccessor(t *testing.T) {
	for _, first := range []bool{true, false} {
		s := open(t, func(o *fake.World) {
			left := operate.Member{Member: member.Member{ID: "n0", Name: "gw-fra-1", Region: "old", State: member.StateLeft}}
			well(o)
			o.Cluster.State.Members = slices.Insert(o.Cluster.State.Members, map[bool]int{false: 2}[first], left)
		}).as(fake.Operator)
		s.see("/cluster").want("2 nodes in 2 regions")
		s.see("/cluster/gw-fra-1").within("main").want("eu-central")
	}
}

func TestSetupPageFollowsItsChecks(t *testing.T) {
	s := open(t, func(o *fake.World) { o.FirstRun = func() bool { return o.Store.View().Address() == nil } })
	signIn := func(token, next string) *http.Response {
		return s.post("/sign-in", url.Values{"token": {token}, "next": {next}})
	}
	s.leadsTo(signIn(fake.ReadingToken, "/"), "/")
	s.leadsTo(signIn(fake.OperatorToken, "/people"), "/people")
	s.leadsTo(signIn(fake.OperatorToken, "/"), "/setup")
	equal(t, "checks without an address", s.get("/setup?seen=1", "HX-Request", "true").Header.Get("HX-Redirect"), "/setup")
	poll := s.submit("/setup", url.Values{"name": {"get.acme.example"}}, http.StatusSeeOther).attr(".first-checks", "hx-get")
	equal(t, "unchanged checks", s.get(poll, "HX-Request", "true").StatusCode, http.StatusNoContent)
	equal(t, "changed checks", parsed(t, s.get("/setup?seen=1", "HX-Request", "true")).attr(".first-checks", "hx-get"), poll)
	s.leadsTo(s.post("/setup", url.Values{"local": {"1"}}), "/setup/networks") // from a page that was opened before
	s.see("/setup").want("get.acme.example")
	s.see("/setup?seen=1").within("h1") // the whole page, unless a script asks
	refused := s.submit("/setup", url.Values{"name": {"no name"}}, http.StatusUnprocessableEntity).fields("main")
	equal(t, "name after a refused change", refused.Get("name"), "no name")
	equal(t, "lets_encrypt after a refused change", refused.Get("lets_encrypt"), "")
	s.leadsTo(signIn(fake.OperatorToken, "/"), "/")
}

func TestDeadNodesAreShownToOperators(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	d := s.see(s.see("/panel/problems").link("How to restart it"))
	headings := d.texts("h2")
	assert.Equal(t, "gw-fra-2", d.text("h1"), "title of the node's page")
	assert.Contains(t, headings, "Restart", "headings on the page of the node")
	assert.NotContains(t, headings, "Drain", "headings on the page of the node")

	s.as(fake.Member).see("/panel/problems").lacks("gw-")
}

func TestFailedChangesOfNodesAreReported(t *testing.T) {
	s := open(t, troubled).as(fake.Operator)
	for err, want := range map[error][2]int{
		&member.Refusal{Reason: "No."}: {http.StatusConflict, http.StatusConflict},
		member.ErrNoLeader:             {http.StatusConflict, http.StatusInternalServerError},
		member.ErrUnknownMember:        {http.StatusNotFound, http.StatusInternalServerError},
		errDisk:                        {http.StatusInternalServerError, http.StatusInternalServerError},
	} {
		s.opts.Cluster.Fail = err
		equal(t, err.Error(), [2]int{s.post("/cluster/gw-iad-1/drain", nil).StatusCode, s.post("/drain?node=gw-iad-1", nil).StatusCode}, want)
	}
}

func TestTheAddressIsUsedOnceItIsSet(t *testing.T) {
	s := open(t, func(o *fake.World) { o.Gateway.Scheme, o.Gateway.Port = "http", "8080" }).as(fake.Operator)
	s.submit("/setup", url.Values{"name": {"get.acme.example"}}, http.StatusSeeOther)

	// If acme had only one domain, the form would propose that.
	s.opts.Store.Must(catalog.Op{Domain: &catalog.Domain{ID: "second", Owner: "acme", Name: "dl.acme.example", State: catalog.Asserted}})
	form := s.see("/packages/new?owner=acme&paste=docker+pull+ghcr.io/acme/rocket").fields("#package-form")
	s.submit("/packages/new", form, http.StatusSeeOther).want("docker pull get.acme.example/acme/rocket")
	s.see(agentPage + "?tab=install").want("curl -fLO https://").lacks(":8080")
	s.submit("/shares", url.Values{"owner": {"acme"}, "package": {"p-cli"}}, http.StatusOK).within("#secret").want("https://", "get.acme.example")

	s.as(fake.Member) // now has the address
	equal(t, "domain of a new collection", s.see("/collections/edit").fields("#collection-form").Get("domain"), "get.acme.example")
	s.submit("/pixels", url.Values{"owner": {"acme"}, "name": {"blog"}}, http.StatusSeeOther).want("https://get.acme.example/a.png")
	s.submit("/pixels", url.Values{"id": {"px-docs"}, "version": {strconv.FormatUint(s.view().Pixel("px-docs").Version, 10)}, "name": {"guide"}}, http.StatusSeeOther)
	equal(t, "domains of a renamed pixel", len(s.view().Pixel("px-docs").Domains), 0)
	equal(t, "domain of an older collection", s.see("/collections/edit?collection=c-acme").fields("#collection-form").Get("domain"), "")
	equal(t, "domain that was cleared", s.submit("/collections/edit", url.Values{"owner": {"acme"}, "do": {"preview"}}, http.StatusOK).fields("#collection-form").Get("domain"), "")
	for typ, want := range map[string]bool{"file": true, "npm": false, "hackage": false} {
		equal(t, typ+" gets the domain", s.see("/packages/new?type="+typ).fields("#package-form").Get("domain") != "", want)
	}
	equal(t, "domain of another owner's package", s.as(fake.Organizer).see("/packages/new?type=file").fields("#package-form").Get("domain"), "")
}

func TestAFirstPixelGetsTheAddressOrNamesItsRecord(t *testing.T) {
	s := open(t, func(o *fake.World) { o.Manage.PixelBase = func() string { return "get.acme.example" } }).as(fake.Operator)
	s.submit("/setup", url.Values{"name": {"get.acme.example"}}, http.StatusSeeOther)
	create := func(owner string) *doc {
		return s.submit("/pixels", url.Values{"owner": {owner}, "name": {"blog"}}, http.StatusSeeOther)
	}

	create("acme").want("https://get.acme.example/a.png")
	create("orbit").want("https://static.get.acme.example/a.png", "DNS record for *.get.acme.example")
}

func TestANewPixelComesFirst(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	d := s.submit("/pixels", url.Values{"owner": {"acme"}, "name": {"zebra"}}, http.StatusSeeOther)
	d.within("#pixel-0-html").want(s.view().PixelByName("acme", "zebra").ID)
}

func TestOnlyANodeThatRespondsHasACurrentCatalog(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	s.see("/cluster/gw-fra-1").within(".facts").want("version 182441, current")
	s.see("/cluster/gw-fra-2").within(".facts").want("not responding").lacks("current")
}
