package pagetest

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func archiveForm() url.Values {
	return url.Values{
		"target": {"https://s3.example.org/acme/new"}, "access_key": {" hush-id "}, "secret_key": {"hush-key"},
		"passphrase": {"hush, another phrase"}, "repeated": {"hush, another phrase"}, "current": {fake.Password},
	}
}

func TestSafeguardsNeedAnOperatorsPassword(t *testing.T) {
	for path, action := range map[string]string{"/safeguards": "", "/safeguards/archive": "save", "/setup/heartbeat": "test", "/safeguards/mail": "remove"} {
		s := open(t, fake.Restored).as(fake.Operator)
		member, byToken := s.visitor().as(fake.Member), s.visitor().signIn("/sign-in", url.Values{"token": {fake.OperatorToken}})

		form := url.Values{"do": {action}, "current": {fake.Password}}
		member.submit(path, form, http.StatusForbidden)
		byToken.submit(path, form, http.StatusForbidden)
		s.submit(path, url.Values{"do": {action}, "current": {"wrong"}}, http.StatusForbidden)

		equal(t, path+": tests", len(s.view().Setup().Tested), 0)
		equal(t, path+": paused settings", strings.Count(s.see("/safeguards").text("#safeguards"), "It is paused"), 3)
	}
}

func TestAnArchiveIsSavedOnlyIfItsTestPasses(t *testing.T) {
	s, form := open(t, fake.Unguarded).as(fake.Operator), archiveForm()
	s.opts.Archive.Failure = errors.New("access denied")
	s.submit("/setup/archive", form, http.StatusUnprocessableEntity).want("Nothing was changed. The test failed: access denied.")
	s.see("/audit").want("Tested safeguard archive")

	s.opts.Archive.Failure = nil
	form.Set("do", "test")
	s.submit("/setup/archive", form, http.StatusOK).want("Nothing was saved")
	equal(t, "setting", safeguard.KindArchive.Secret(s.view()), nil)

	form.Set("do", "save")
	s.submit("/setup/archive", form, http.StatusSeeOther).want("Saved.", "tallygate restore https://s3.example.org/acme/new")
	equal(t, "pasted key", s.opts.Archive.Tested[2].AccessKey, "hush-id")

	form.Set("do", "remove")
	s.submit("/setup/archive", form, http.StatusSeeOther).want("erasures and expiry no longer reach it")
	s.see("/audit").want("Saved safeguard archive", "Removed safeguard archive")
}

func TestSecretsOfSafeguardsAreNeverShown(t *testing.T) {
	s := open(t, fake.Safeguarded).as(fake.Operator)
	typed := archiveForm()
	typed.Set("target", "smtp://gate:hush@mail.example.org")
	typed.Set("url", "https://monitor.example.org/hush")
	typed.Set("password", "hush")
	typed.Set("repeated", "hush, a typing error")

	for _, path := range []string{"/safeguards/archive", "/safeguards/mail", "/safeguards/heartbeat"} {
		refusal, err := io.ReadAll(s.post(path, typed).Body)
		equal(t, "error", err, nil)
		equal(t, path+" has a secret", strings.Contains(s.text(path)+string(refusal), "hush"), false)
	}
	equal(t, "a list has a secret", strings.Contains(s.text("/safeguards")+s.text("/audit"), "hush"), false)
}

func TestOneButtonResumesAllSafeguards(t *testing.T) {
	s, form := open(t, fake.Restored).as(fake.Operator), url.Values{"current": {fake.Password}}
	s.opts.Archive.Failure = errors.New("access denied")
	s.submit("/safeguards", form, http.StatusUnprocessableEntity).want("Nothing was resumed", "access denied", "Paused after a restore")

	s.opts.Archive.Failure = nil
	s.submit("/safeguards", form, http.StatusSeeOther).lacks("paused")
}

func TestUpdateNowSavesTheUnchangedArchiveUnlessItIsPaused(t *testing.T) {
	form := url.Values{"do": {"update"}, "current": {fake.Password}}
	s := open(t, fake.Safeguarded).as(fake.Operator)
	s.opts.Archive.State.Updating = true
	s.submit("/safeguards/archive", form, http.StatusSeeOther).want("The update was requested", "An update is running")
	equal(t, "passphrase", s.opts.Archive.Tested[0].Passphrase, "hush, a long phrase")

	restored := open(t, fake.Restored).as(fake.Operator)
	restored.see("/safeguards/archive").lacks("Update now")
	restored.submit("/safeguards/archive", form, http.StatusUnprocessableEntity).want("resume it first")
}

func TestAPassphraseForAnExistingArchiveWarnsOfEarlierCatalogs(t *testing.T) {
	s := open(t, fake.Unguarded).as(fake.Operator)
	s.submit("/safeguards/archive", archiveForm(), http.StatusSeeOther).lacks("_restore/")
	s.submit("/safeguards/archive", archiveForm(), http.StatusSeeOther).want("_restore/", "restore --dry-run")
}

func TestAFailedConnectionNamesTheHostAndFoldsItsDetails(t *testing.T) {
	s := open(t, fake.Unguarded).as(fake.Operator)
	s.opts.Archive.Failure = errors.New("dial tcp 192.0.2.1:443: connect: connection refused")

	d := s.submit("/setup/archive", archiveForm(), http.StatusUnprocessableEntity).want("The test failed. Can’t reach s3.example.org.")
	d.within(".failure-details").want("connection refused")
}
