package pagetest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/protocol/repository"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

const (
	agentPage     = "/packages/acme/file/agent"
	agentReleases = "/releases?package=p-agent"
	undoPath      = "/releases/undo?package=p-agent&version=4.2.0"
	confirmPath   = "/releases/confirm?package=p-agent"
	installerPath = "/releases/installer?package=p-agent"
	aptPath       = "/releases/apt?package=p-agent"
	aptKeysPath   = "/releases/apt/keys?package=p-agent"
)

func (s *site) agent() *catalog.Package { return s.view().Package("p-agent") }

func TestReleasesAreListedWithTheirMarks(t *testing.T) {
	s := open(t, fake.Released).as(fake.Member)
	for path, want := range map[string][]string{
		agentPage:                        {"4.3.0-rc.1 pre-release", "4.2.1 latest", "4.2.0 withdrawn Undo… the withdrawal of 4.2.0", "4.1.9 vulnerable", "3.8.0 unknown"},
		"/packages/acme/python/acme-cli": {"5.0b1 pre-release", "4.2.1 latest"},
		"/packages/acme/docker/server":   {"4.2.1", "4.2.0"},
	} {
		d := s.see(s.see(path).link("Releases"))
		if got := d.within(".releases").within("tbody").texts("th"); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
		assert.Equal(t, path != agentPage, d.says("These versions may or may not be vulnerable"), "whether %s warns that vulnerabilities are unknown", path)
	}
	for _, path := range []string{"/releases?package=p-sdk", "/releases/apt?package=p-cli", "/releases/installer?package=p-server"} {
		s.page(path, http.StatusNotFound)
	}

	s = open(t, nil).as(fake.Operator)
	s.see(agentReleases).want("haven’t been read from their host yet")
	s.see("/releases?package=p-site").want("No route of this package leads to releases")
	s = open(t, func(o *fake.World) { fake.Released(o); failing(errDisk)(o) }).as(fake.Member)
	s.see(agentReleases).want("4.1.9 vulnerable", "no way to tell whether vulnerable versions are in use")
}

func TestProblemsOfReleasesAreOnlyForPeopleWithAccess(t *testing.T) {
	events := downloadsBy("p-agent", report.ByVersion, tally{"2.0.0": 1})
	for i := range 7 {
		events = append(events, fake.Times(1, fake.Request("p-agent", 3), valued(report.ByVersion, "4.1.9"), valued(report.ByCompany, fmt.Sprint("Firm ", i)))...)
	}
	sinceReplaced := fake.Times(244, fake.Request("p-agent", 0), func(e *event.Event) { e.Time, e.Version = fake.Now.Add(-time.Minute), "4.2.1" })

	s := open(t, func(o *fake.World) {
		with(fake.Released, having(events, sinceReplaced))(o)
		o.Store.Must(catalog.Op{Share: &catalog.Share{ID: "s-agent", Owner: fake.Member, PackageID: "p-agent", Hash: access.Hash("agent-link")}},
			catalog.Op{Permission: &catalog.Permission{ID: "reader", PackageID: "p-agent", UserID: "u3", Level: catalog.RoleMember}})
	}).as(fake.Member)
	for _, path := range []string{agentPage, agentReleases} {
		s.see(path).want("known vulnerability", "in the last 7 days, also by 7 companies", "linux-amd64.tar.gz of 4.2.1 was replaced", "Confirm…")
	}
	s.see(confirmPath).want("244 downloads since")
	who := s.see(agentReleases).link("See who uses them")
	if s.see(who); who != "/companies?version=4.1.9&version=2.0.0&in=p-agent" {
		t.Errorf("the link is %s", who)
	}
	for _, path := range []string{"/shared/agent-link", "/shared/agent-link?embed=1"} {
		s.see(path).lacks("ulnerable", "replaced", "Releases")
	}

	withdrawn, before := "/releases/withdraw?package=p-agent&version=4.2.0", s.agent()
	form := url.Values{"reason": {"x"}, "current": {fake.Password}, "switch": {"off"}, "file": {"a"}, "sha256": {fake.NewDigest}, "version": {"4.2.1"}}
	for user, status := range map[string][2]int{"kim": {http.StatusOK, http.StatusForbidden}, fake.Organizer: {http.StatusNotFound, http.StatusNotFound}} {
		s.as(user)
		for _, path := range []string{agentReleases, withdrawn, confirmPath, installerPath, aptPath} {
			d := s.page(path, status[0]).within("main")
			assert.Empty(t, d.texts("select"), "%s offers %s a choice", path, user)
			for _, offer := range []string{"Withdraw 4", "password", "Switch"} {
				assert.NotContains(t, textOf(d.root), offer, "%s offers %s a change", path, user)
			}
		}
		for _, path := range []string{withdrawn, undoPath, confirmPath, installerPath, aptPath, aptKeysPath} {
			s.submit(path, form, status[1])
		}
	}
	s.readOnly()
	for _, path := range []string{withdrawn, undoPath, confirmPath, aptKeysPath} {
		s.submit(path, form, http.StatusForbidden)
	}
	form.Set("version", fmt.Sprint(before.Version)) // in these forms, that of the package
	for _, path := range []string{installerPath, aptPath} {
		s.submit(path, form, http.StatusForbidden)
	}
	if s.agent() != before {
		t.Error("the package was changed")
	}
}

func TestWithdrawingShowsThePlanFirst(t *testing.T) {
	s := open(t, fake.Released).as(fake.Member)
	path := s.see(agentReleases).link("Withdraw 4.2.1…")
	s.see(path).want("agent-4.2.1-darwin-arm64.tar.gz", "1,200 in the last 7 days", "4.1.9 takes its place. 4.1.9 has a known vulnerability", "don’t reach the account acme", "Downloads from the host itself")
	s.submit("/releases/withdraw?package=p-agent&version=4.2.7", url.Values{"reason": {"Broken"}}, http.StatusUnprocessableEntity).want("is unknown")
	s.submit(path, url.Values{"reason": {" "}}, http.StatusUnprocessableEntity).want("Nothing was stopped. The reason")
	s.opts.Store.Fail = errors.New("no leader")
	s.submit(path, url.Values{"reason": {"Broken"}}, http.StatusServiceUnavailable).want("It may still take effect").lacks("Nothing was stopped")
	s.opts.Store.Fail = nil
	d := s.submit(path, url.Values{"reason": {"Broken"}}, http.StatusSeeOther)
	d.want("4.2.1 is withdrawn", "Germany", "CERN", "People and automation", "Most recent days with downloads", "We withdrew agent 4.2.1")
	s.see(agentReleases).lacks("was replaced")

	w := s.agent().Withdrawal("4.2.1")
	require.NotNil(t, w, "withdrawal of 4.2.1")
	assert.Equal(t, "Broken", w.Reason, "reason of the withdrawal")
	assert.Equal(t, fake.Member, w.By, "author of the withdrawal")
	assert.NotNil(t, s.agent().Withdrawal("4.2.0"), "the earlier withdrawal of 4.2.0")
}

func TestPreviewOfAWithdrawalSaysThatItWaitsForTheRegistry(t *testing.T) {
	var isSlow atomic.Bool
	isSlow.Store(true)
	s := open(t, func(w *fake.World) {
		list := w.Releases.Tags
		w.Releases.Tags = func(ctx context.Context, p *catalog.Package) ([]string, error) {
			if isSlow.Swap(false) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return list(ctx, p)
		}
	}).as(fake.Member)

	waiting := s.see("/releases/withdraw?package=p-server&version=4.2.1")
	waiting.want("Waiting for the registry’s list of tags").lacks("What this stops")
	s.see(waiting.link("load the preview")).want("4.2.0 takes its place")
}

func TestRowOfAWithdrawnReleaseLeadsToTheUndo(t *testing.T) {
	s := open(t, fake.Released).as(fake.Member)
	undo := s.see(agentReleases).within(".releases").link("Undo…")
	equal(t, "the form", s.see(undo).attr(".danger-form", "action"), undoPath)
}

func TestUndoingAndConfirmingNeedThePassword(t *testing.T) {
	s := open(t, fake.Released).as(fake.Member)
	forms := map[string]url.Values{undoPath: {}, confirmPath: s.see(confirmPath).fields(".danger-form")}
	before := s.agent()
	for path, form := range forms {
		form.Set("current", "wrong")
		s.submit(path, form, http.StatusForbidden).want("not your current password")
	}
	if s.agent() != before {
		t.Fatal("the package was changed")
	}
	for path, form := range forms {
		form.Set("current", fake.Password)
		s.submit(path, form, http.StatusSeeOther)
	}
	d := s.see(agentReleases)
	d.within(".releases").lacks("withdrawn")
	d.lacks("was replaced")

	s = open(t, fake.Released).as(fake.Member)
	for guesses := 0; s.post(undoPath, url.Values{"current": {"wrong"}}).StatusCode != http.StatusTooManyRequests; guesses++ {
		if guesses == 30 {
			t.Fatal("guessing isn't limited")
		}
	}
}

func TestTheInstallerIsSwitchedAndCorrected(t *testing.T) {
	const host = "https://acme.gateway.tallygate.example"
	s := open(t, fake.Released).as(fake.Member)
	if s.send(s.submit(installerPath, url.Values{"switch": {"off"}}, http.StatusConflict), http.StatusSeeOther); s.see(agentPage + "?tab=install").says("| sh") {
		t.Error("the command of an installer that is off is shown")
	}
	d := s.submit(installerPath, url.Values{"switch": {"on"}}, http.StatusSeeOther)
	commands := []string{"curl --proto '=https' -fsSL " + host + "/install/agent.sh | sh", "irm " + host + "/install.ps1 | iex"}
	d.want(append(commands, "A route already serves /install.sh", "Automatic: agent-4.2.1-darwin-arm64.tar.gz")...)
	s.see(agentPage + "?tab=install").want(commands...)

	form := d.fields(".installer")
	form.Set("program", "a b")
	form.Set("darwin/arm64", "none")
	form.Set("linux/amd64/musl", attr(d.within("select").all("option")[3], "value"))
	form = s.submit(installerPath, form, http.StatusUnprocessableEntity).fields(".installer") // keeps what was entered
	form.Set("program", "acme")
	form.Del("main")
	s.submit(installerPath, form, http.StatusSeeOther).want("/install/agent.ps1")

	p := *s.agent()
	p.Advisories = []catalog.Advisory{{ID: "A-1", Affected: "< 2"}}
	s.opts.Store.Must(catalog.Op{Package: &p})
	s.submit("/packages/edit", s.see("/packages/edit?package=p-agent").fields("#package-form"), http.StatusSeeOther)
	want := map[string]string{"darwin/arm64": "none", "linux/amd64/musl": "agent-{version}-linux-static.tar.gz"}
	in := s.agent().Installer
	require.NotNil(t, in, "installer")
	assert.Equal(t, "acme", in.Program, "the installer's program")
	assert.False(t, *in.Main, "the installer must not be the main one")
	assert.Equal(t, want, in.Files, "the installer's files")
	assert.Len(t, s.agent().Advisories, 1, "advisories")
}

func TestAptKeysNeedThePasswordAndShowTheSpareOneOnce(t *testing.T) {
	s := open(t, fake.Released).as(fake.Member)
	s.submit(aptPath, url.Values{"switch": {"on"}}, http.StatusSeeOther)
	s.see(aptPath).want("Nothing is served until")
	s.submit(aptKeysPath, url.Values{"current": {"wrong"}}, http.StatusForbidden).want("No key was changed")
	require.True(t, s.agent().Apt, "the switch must turn apt on")
	require.Nil(t, s.view().RepositoryKeys(catalog.Apt, "acme"), "a wrong password must make no keys")

	spare := s.submit(aptKeysPath, url.Values{"current": {fake.Password}}, http.StatusOK).all("#secret")[0].FirstChild.Data
	d := s.see(aptPath)
	d.want("/etc/apt/sources.list.d/acme.sources", "sudo apt install agent")
	before := d.texts("dd")
	s.submit(aptKeysPath, url.Values{"current": {fake.Password}}, http.StatusUnprocessableEntity).want("acme has keys already")
	s.submit(aptKeysPath, url.Values{"current": {fake.Password}, "key": {strings.ReplaceAll(spare, "\n", "\r\n")}}, http.StatusOK)
	after := s.see(aptPath).texts("dd")
	assert.Equal(t, before[1], after[0], "the spare key must become the signing key")
	assert.NotContains(t, before, after[1], "the spare key must be new")

	s.send(s.submit(aptPath, url.Values{"switch": {"off"}}, http.StatusConflict), http.StatusSeeOther)
	equal(t, "repository is on", s.agent().Apt, false)
	open(t, withRepository).as(fake.Member).see(aptPath).want("sudo apt install acme-agent", "Left out: it is not a Debian package.")
}

func TestAptPageNamesDistributions(t *testing.T) {
	build := func(distribution, omitted string) repository.Entry {
		return repository.Entry{
			Name: "acme-agent", Version: "4.2.1", Arch: "amd64", PackageID: "p-agent", Suite: repository.Stable,
			File: "agent_" + distribution + ".deb", BuiltFor: distribution, OfferedTo: distribution, Omitted: omitted,
		}
	}
	withBuilds := func(w *fake.World) {
		entries := []repository.Entry{build("bookworm", ""), build("jammy", "it is a duplicate")}
		addRepository(w, repository.Index{Entries: entries, Distributions: []string{"bookworm", "jammy"}})
	}

	d := open(t, withBuilds).as(fake.Member).see(aptPath)
	d.want("/apt/$codename/acme.sources", "${UBUNTU_CODENAME:-${DEBIAN_CODENAME:-$VERSION_CODENAME}}", "Built for")
	cells := d.texts("td")
	assert.Contains(t, cells, "bookworm")
	assert.Contains(t, cells, "jammy")
}

// withRepository gives acme/agent an apt repository with keys and two files.
func withRepository(w *fake.World) {
	listed := repository.Entry{Name: "acme-agent", Version: "4.2.1", Arch: "amd64", PackageID: "p-agent", Suite: repository.Stable, File: "agent_4.2.1_amd64.deb"}
	omitted := repository.Entry{PackageID: "p-agent", Suite: repository.Next, File: "agent_4.3.0-rc.1_amd64.deb", Omitted: "it is not a Debian package"}
	addRepository(w, repository.Index{Entries: []repository.Entry{listed, omitted}})
}

func addRepository(w *fake.World, index repository.Index) {
	fake.Released(w)
	p := *w.Store.View().Package("p-agent")
	p.Apt = true
	keys, _, err := w.Repositories[catalog.Apt].ChangeKeys(repository.KeyChange{Owner: "acme"})
	result, _ := w.Store.Propose(context.Background(), catalog.NewCommand(fake.Now, access.Local.Actor(""), keys, catalog.Op{Package: &p}))
	name := catalog.Apt.Indexes() + w.Store.View().OwnerID("acme") + "/" + p.DomainNames()[0]
	if err := errors.Join(err, result.Err(), w.Secrets().Save(context.Background(), 1, name, index)); err != nil {
		panic(err)
	}
}

func TestReleasesShowWhoUsesOldVersions(t *testing.T) {
	var all, newest float64
	for _, e := range trafficSince(7) {
		if e.PackageID == "p-agent" && e.Type == event.BinaryDownload && e.Time.Before(report.Day.Start(fake.Now)) {
			all++
			if e.Version == "4.2.1" {
				newest++
			}
		}
	}
	share := fmt.Sprintf("4.2.1 has %.0f%% of the downloads in the last seven days.", 100*newest/all)

	s := open(t, fake.Released).as(fake.Member)
	d := s.see(s.see(s.see("/").within(".board").link("agent")).within(".page-tabs").link("Releases"))
	d.within(".spread").want(share, "Share of downloads per day by minor version")
	old := d.within("#old")
	old.want("Who still uses old versions", "CERN4.1.9 vulnerable")
	old.lacks("4.2.1")
	line := s.see(old.link("3.x")).within("#old")
	if line.want("Who uses 3.x", "3.9.22"); line.says("4.1.9") {
		t.Errorf("users of 3.x: %s", textOf(line.root))
	}
	s.see(line.link("3.9.x")).within("#old").want("Who uses 3.9.x", "3.9.22")
	for _, link := range []string{s.export(d, "Companies with these versions"), line.link("CERN"), d.link("Who uses 4.2.1?"), d.link("Before and after 4.2.1")} {
		equal(t, link, s.get(link).StatusCode, http.StatusOK)
	}
	d = s.see(d.link("Last 13 weeks"))
	d.want("Share of downloads per week by minor version")
	assert.Len(t, d.all(".releases"), 1, "tables of releases for another period")
}

func TestHomebrewFormulaEvaluatesNoText(t *testing.T) {
	s := open(t, fake.Released).as(fake.Member)
	p := *s.agent()
	p.ShortDescription = `Says "#{exit}"`
	s.opts.Store.Must(catalog.Op{Package: &p})
	s.see(installerPath).want(`desc "Says \"\#{exit}\""`).lacks(fake.NewDigest) // of a replaced file
}

func TestConfirmingNoFileUndoesNoWithdrawal(t *testing.T) {
	s := open(t, fake.Released).as(fake.Member)
	s.submit(confirmPath, url.Values{"version": {"4.2.0"}, "current": {fake.Password}}, http.StatusNotFound)
}

func TestOldReleasesAreFoldedUnlessTheyMatter(t *testing.T) {
	s := open(t, func(o *fake.World) {
		o.Releases.Tags = func(context.Context, *catalog.Package) (tags []string, _ error) {
			for i := range 10 {
				tags = append(tags, fmt.Sprint("5.0.", i))
			}
			return append(tags, "4.2.1", "1.1.0", "1.0.0"), nil // 4.2.1 is in use
		}
		p := *o.Store.View().Package("p-server")
		p.Withdrawn = []catalog.Withdrawal{{Version: "0.9.0", Reason: "Deleted at the registry"}}
		o.Store.Must(catalog.Op{Package: &p})
	}).as(fake.Member)
	d := s.see("/releases?package=p-server")
	equal(t, "last rows", d.within(".releases").within("tbody").texts("th")[9:], []string{"5.0.0", "4.2.1", "0.9.0 withdrawn Undo… the withdrawal of 0.9.0"})
	s.see(d.link("2 more releases")).within(".releases").want("1.0.0")
}

func TestNoWithdrawalIsConfirmedByAnOutdatedCatalog(t *testing.T) {
	var outdated error
	s := open(t, with(fake.Released, func(w *fake.World) { w.CatchUp = func(context.Context) error { return outdated } })).as(fake.Member)
	path, form := s.see(agentReleases).link("Withdraw 4.2.1…"), url.Values{"reason": {"Broken"}}

	outdated = member.ErrOutdated
	s.submit(path, form, http.StatusServiceUnavailable).want("Nothing was stopped.")
	outdated = nil
	s.submit(path, form, http.StatusSeeOther)
	outdated = errors.New("no leader")
	s.submit(path, form, http.StatusServiceUnavailable).lacks("is withdrawn")
}

func TestRPMHasItsOwnSwitchAndKeys(t *testing.T) {
	s := open(t, withRepository).as(fake.Operator)
	aptKeys := s.see(aptPath).texts("dd")

	s.submit("/releases/rpm?package=p-agent", url.Values{"switch": {"on"}}, http.StatusSeeOther)
	s.see(aptPath).want("creates its rpm keys")
	s.submit("/releases/rpm/keys?package=p-agent", url.Values{"current": {fake.Password}}, http.StatusOK).want("Save the spare key for rpm")

	d := s.see(aptPath)
	d.want("sudo apt install acme-agent", "/etc/yum.repos.d/acme.repo", "sudo dnf install agent", "sudo zypper install agent")
	all := d.texts("dd")
	require.Len(t, all, len(aptKeys)+2, "rpm must add two keys to apt's %q", aptKeys)
	assert.Equal(t, aptKeys[:2], all[:2], "apt's keys")
}
