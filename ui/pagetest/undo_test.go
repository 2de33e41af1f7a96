package pagetest

import (
	"net/http"
	"net/url"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

const (
	siteHistory    = "/history?package=p-site"
	undoChangePath = "/packages/undo"
	siteURL        = "https://orbit.example/*"
	mistypedURL    = "https://orbti.example/*"
)

func redirectingTo(url string) func(*fake.World) {
	return editing("p-site", func(p *catalog.Package) {
		p.Routes = slices.Clone(p.Routes)
		p.Routes[0].OutgoingURL = &url
	})
}

// newestUndo returns the first form in the History of orbit/site.
func (s *site) newestUndo() url.Values { return s.see(siteHistory).within(".audit").fields("form") }

func (s *site) siteURL() string { return *s.view().Package("p-site").Routes[0].OutgoingURL }

func TestAMistypedURLIsShownAndUndone(t *testing.T) {
	s := open(t, redirectingTo(mistypedURL)).as(fake.Organizer)
	equal(t, "lines of the change", s.see(siteHistory).within(".diff").texts("li"), []string{
		"- routes[get.orbit.example/*]: " + siteURL,
		"+ routes[get.orbit.example/*]: " + mistypedURL,
	})

	s.submit(undoChangePath, s.newestUndo(), http.StatusSeeOther).want("Change undone.")
	equal(t, "URL after the undo", s.siteURL(), siteURL)
	assert.Contains(t, s.see(siteHistory).within(".audit").text("td"), fake.Organizer, "author of the undo")

	s.submit(undoChangePath, s.newestUndo(), http.StatusSeeOther)
	equal(t, "URL after the undo of the undo", s.siteURL(), mistypedURL)
}

func TestADoubleClickUndoesOnce(t *testing.T) {
	s := open(t, redirectingTo(mistypedURL)).as(fake.Organizer)
	form, entries := s.newestUndo(), s.view().AuditCount()

	var clicks sync.WaitGroup
	for range 2 {
		clicks.Go(func() { assert.Equal(t, http.StatusSeeOther, s.post(undoChangePath, form).StatusCode, "status") })
	}
	clicks.Wait()
	s.submit(undoChangePath, form, http.StatusSeeOther).want("Change undone.")

	equal(t, "URL", s.siteURL(), siteURL)
	equal(t, "new entries of the audit log", s.view().AuditCount()-entries, 1)
}

func TestUndoOverwritesNoLaterChange(t *testing.T) {
	s := open(t, redirectingTo(mistypedURL)).as(fake.Organizer)
	form := s.newestUndo()

	redirectingTo("https://new.example/*")(s.opts)
	s.submit(undoChangePath, form, http.StatusConflict).want("Nothing was changed.")
	equal(t, "URL", s.siteURL(), "https://new.example/*")
}

func TestUndoAsksBeforeItEndsAnAddress(t *testing.T) {
	s := open(t, withApt).as(fake.Member)
	form := s.see("/history?package=p-agent").within(".audit").fields("form")

	question := s.submit(undoChangePath, form, http.StatusConflict).want("/apt/")
	equal(t, "apt before the answer", s.view().Package("p-agent").Apt, true)
	s.send(question, http.StatusSeeOther).want("Change undone.")
	equal(t, "apt after it", s.view().Package("p-agent").Apt, false)
}

func TestUndoNeedsTheRightsOfTheChange(t *testing.T) {
	s := open(t, with(staffed, redirectingTo(mistypedURL))).as(fake.Organizer)
	form := s.newestUndo()

	s.visitor().as("stranger").submit(undoChangePath, form, http.StatusNotFound)
	s.visitor().as("reader").submit(undoChangePath, form, http.StatusForbidden)

	granting("u7", "p-site", catalog.RoleAdmin)(s.opts)
	s.visitor().as("stranger").submit(undoChangePath, form, http.StatusForbidden).want("Only admins of orbit")

	readOnly := s.visitor().readOnly()
	readOnly.see(siteHistory).lacks("Undo")
	readOnly.submit(undoChangePath, form, http.StatusForbidden)
	equal(t, "URL", s.siteURL(), mistypedURL)
}

func TestOnlyAnOperatorRestoresPlainHTTP(t *testing.T) {
	s := open(t, editing("p-worker", func(p *catalog.Package) {
		p.Image = new(*p.Image)
		p.Image.PlainHTTP = false
	})).as(fake.Organizer)
	form := s.see("/history?package=p-worker").within(".audit").fields("form")

	s.submit(undoChangePath, form, http.StatusUnprocessableEntity).want("Nothing was changed.", "operator")
	s.visitor().as(fake.Operator).submit(undoChangePath, form, http.StatusSeeOther)
	equal(t, "plain HTTP", s.view().Package("p-worker").Image.PlainHTTP, true)
}

func TestUndoWithoutALeaderSaysSo(t *testing.T) {
	s := open(t, redirectingTo(mistypedURL)).as(fake.Organizer)
	form := s.newestUndo()

	s.opts.Store.Fail = member.ErrNoLeader
	s.submit(undoChangePath, form, http.StatusServiceUnavailable).want("It may still take effect").lacks("Nothing was changed", "wasn’t undone")

	s.opts.Store.Fail = member.ErrDiskFails
	s.submit(undoChangePath, form, http.StatusServiceUnavailable).want("Nothing was changed. The disk")
}
