package pagetest

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func openBackups(t *testing.T, b fake.Backups) (*site, url.Values) {
	const passphrase = "a sentence that is long enough"
	s := open(t, func(o *fake.World) { o.Backups = b }).as(fake.Operator)
	return s, url.Values{"passphrase": {passphrase}, "repeated": {passphrase}, "current": {fake.Password}}
}

func TestABackupNeedsAnOperatorsPasswordAndIsAudited(t *testing.T) {
	s, form := openBackups(t, fake.Backups{})
	s.visitor().as(fake.Member).submit("/backup", form, http.StatusForbidden)
	s.visitor().signIn("/sign-in", url.Values{"token": {fake.OperatorToken}}).submit("/backup", form, http.StatusForbidden)
	s.submit("/backup", url.Values{"passphrase": {"short"}, "repeated": {"short"}}, http.StatusUnprocessableEntity).want("needs at least")
	s.submit("/backup", url.Values{"passphrase": form["passphrase"]}, http.StatusUnprocessableEntity).want("passphrases differ")
	s.submit("/backup", url.Values{"passphrase": form["passphrase"], "repeated": form["repeated"], "current": {"wrong"}}, http.StatusForbidden)
	s.see("/audit").lacks("backup of the")

	equal(t, "file", s.post("/backup", form).Header.Get("Content-Disposition"), "attachment; filename=manual-2026-11-24-150405.backup")
	s.see("/audit").want("backup of the gateway")
}

func TestAnIncompleteBackupNeedsAConfirmation(t *testing.T) {
	s, form := openBackups(t, fake.Backups{Lacks: "files of old events"})
	s.submit("/backup", form, http.StatusConflict).want("files of old events", "Download it anyway")

	form.Set("anyway", "on")
	equal(t, "is a file", strings.HasPrefix(s.post("/backup", form).Header.Get("Content-Disposition"), "attachment"), true)
}

func TestHalfABackupIsAFailedDownload(t *testing.T) {
	s, form := openBackups(t, fake.Backups{Failure: errors.New("disk failed")})
	if _, err := io.ReadAll(s.post("/backup", form).Body); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the download ends with %v", err)
	}
}
