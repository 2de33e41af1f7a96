package pagetest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/node/pagetest/fake"
)

func TestFirstStepsAreShownUntilDone(t *testing.T) {
	s := open(t, func(o *fake.World) { o.Cluster.First = fake.SampleSteps() }).as(fake.Operator)
	d := s.page("/", http.StatusOK)
	if got := d.text("#steps"); !strings.Contains(got, "2 of 5 done") || !strings.Contains(got, "Network databases: to do") {
		t.Errorf("%q", got)
	}
	if len(d.all(".board-panel")) != 1 || strings.Index(d.text("main"), "First steps") < strings.Index(d.text("main"), "Countries") {
		t.Error("the steps are above the figures")
	}
	s.readOnly()
	if answer := s.post("/steps/networks", nil); answer.StatusCode != http.StatusForbidden || len(s.page("/", http.StatusOK).within("#steps").all("form")) > 0 {
		t.Errorf("a read-only session can download databases: %s", answer.Status)
	}
	s.as(fake.Operator)
	if answer := s.post("/steps/networks", nil); answer.StatusCode != http.StatusSeeOther {
		t.Fatalf("starting the download: %s", answer.Status)
	}
	if got := s.page("/panel/steps", http.StatusOK).text("#steps"); !strings.Contains(got, "1.2 of 4.1 MB") || strings.Contains(got, "Download databases") {
		t.Errorf("during the download: %q", got)
	}
	s.opts.Cluster.First = fake.SampleSteps()
	s.opts.Cluster.First[4].Todo = "Run `curl <URL>`."
	if got := s.page("/", http.StatusOK).within("#steps").text("code"); got != "curl <URL>" {
		t.Errorf("the command of a step is shown as %q", got)
	}
	s.opts.Cluster.First = nil
	if d := s.page("/", http.StatusOK); len(d.all("#steps")) > 0 {
		t.Error("the steps are shown although all are done")
	}
}

func TestMembersSeeOnlyTheirFirstStep(t *testing.T) {
	steps := func(o *fake.World) {
		bare(o)
		o.Cluster.First = fake.SampleSteps()
	}
	s := open(t, steps).as(fake.Member)
	if answer := s.post("/steps/networks", nil); answer.StatusCode != http.StatusForbidden {
		t.Errorf("a member can download databases: %s", answer.Status)
	}
	if d := s.page("/", http.StatusOK); len(d.all("#steps")) > 0 || d.says("tallygate apply") || len(d.all("#paste")) != 1 {
		t.Errorf("page for a member who can add packages: %q", d.text("main"))
	}
}
