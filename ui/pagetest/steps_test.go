package pagetest

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/figures/firststeps"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func withSteps(o *fake.World) { o.Cluster.First = fake.SampleSteps() }

func TestFirstStepsAreShownUntilDone(t *testing.T) {
	s := open(t, withSteps).as(fake.Operator)
	d := s.see("/")
	d.within("#steps").want("4 left", "Network databases").lacks("HTTPS")
	assert.Len(t, d.all(".board-panel"), 1, "panels of packages")
	assert.GreaterOrEqual(t, strings.Index(d.text("main"), "First steps"), strings.Index(d.text("main"), "Countries"), "the first steps must be below the list of countries")

	s.readOnly()
	answer := s.post("/steps/networks", nil)
	assert.Equal(t, http.StatusForbidden, answer.StatusCode, "status of a database download by a read-only session")
	assert.Empty(t, s.see("/").within("#steps").texts("form"), "forms offered to a read-only session")

	s.as(fake.Operator)
	if answer := s.post("/steps/networks", nil); answer.StatusCode != http.StatusSeeOther {
		t.Fatalf("starting the download: %s", answer.Status)
	}
	equal(t, "consent", s.view().Setup().FreeDatabases, true)
	s.see("/panel/steps").within("#steps").want("1.2 of 4.1 MB").lacks("Download databases")
	s.opts.Cluster.First = fake.SampleSteps()
	s.opts.Cluster.First[0].Done, s.opts.Cluster.First[0].Todo = false, "Run `curl <URL>`."
	equal(t, "command of a step", s.see("/").within("#steps").text("code"), "curl <URL>")
	s.opts.Cluster.First = nil
	if d := s.see("/"); len(d.all("#steps")) > 0 {
		t.Error("the steps are shown although all are done")
	}
}

func TestMembersSeeOnlyTheirFirstStep(t *testing.T) {
	steps := func(o *fake.World) {
		bare(o)
		o.Cluster.First = fake.SampleSteps()
	}
	s := open(t, steps).as(fake.Member)
	equal(t, "download of databases by a member", s.post("/steps/networks", nil).StatusCode, http.StatusForbidden)
	d := s.see("/")
	assert.Empty(t, d.texts("#steps"), "first steps shown to a member")
	d.lacks("tallygate apply")
	assert.Len(t, d.all("#paste"), 1, "fields in which a member can paste a package")
}

func TestEachStepCanBeSkippedAndDismissed(t *testing.T) {
	s := open(t, withSteps).as(fake.Operator)
	equal(t, "step after the account", s.see("/setup/account").link("Continue"), "/setup")

	d := s.submit("/setup", url.Values{"local": {""}}, http.StatusSeeOther)
	for _, next := range []string{"/setup/package", "/setup/download", "/setup/backup", "/"} {
		equal(t, "next step", d.link("Skip this step"), next)
		d = s.see(next)
	}
	equal(t, "consent", s.view().Setup().FreeDatabases, false)

	s.submit("/steps/dismiss", url.Values{"step": {"backup"}}, http.StatusSeeOther)
	s.submit("/steps/dismiss", url.Values{"step": {"bakup"}}, http.StatusUnprocessableEntity).want("is not a step")
	equal(t, "dismissed", s.view().Setup().DismissedSteps, []string{"backup"})
}

func TestTheDownloadStepIsAboutItsPackage(t *testing.T) {
	s := open(t, func(o *fake.World) {
		o.Cluster.First = []firststeps.Step{{Name: firststeps.Download, Done: true, Detail: "Downloads are counted."}}
		second := *o.Store.View().Package("p-agent")
		second.ID, second.Name, second.Owner, second.Domains = "p-second", "second", "orbit", nil
		o.Store.Must(catalog.Op{Package: &second})
	}).as(fake.Operator)
	s.see("/setup/download?package=p-agent").want("Downloads are counted.")

	const path = "/setup/download?package=p-second"
	d := s.see(path).want("No downloads of second")
	equal(t, "polled URL", attr(d.all("#step")[0], "hx-get"), path)
}
