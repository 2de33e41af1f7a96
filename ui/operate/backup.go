package operate

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/shell"
	"github.com/tallygate/tallygate/ui/figures/firststeps"
	"github.com/tallygate/tallygate/ui/page"
)

// The backup's page is among the settings, and is also part of the last step of the setup.
const (
	backupPath     = "/backup"
	backupStepPath = "/setup/backup"
)

func (s *handler) mountBackup(mux *http.ServeMux) {
	for _, path := range []string{backupPath, backupStepPath} {
		mux.Handle("GET "+path, s.operatorsOnly(catalog.ScopeRead, s.Show(s.backupPage)))
		mux.Handle("POST "+path, s.operatorsOnly(catalog.ScopeCluster, s.Form(s.sendBackup, s.backupPage)))
	}
}

type backupPage struct {
	stepPage
	Daily         page.Command
	MinPassphrase int
	Safeguards    safeguardList // only in the setup
}

// dailyBackup sets up the job of docs/guides/backup-and-restore.md. Running it again keeps the passphrase.
const dailyBackup = `mkdir -p /etc/tallygate
[ -s /etc/tallygate/passphrase ] || (umask 077; head -c 24 /dev/urandom | base64 >/etc/tallygate/passphrase)
cat >/etc/cron.daily/tallygate-backup <<'END'
#!/bin/sh -e
%s backup "/mnt/backup/tallygate-$(date +%%F-%%H%%M%%S).backup" \
  --data-dir %s --passphrase-file /etc/tallygate/passphrase
[ ! -f /etc/tallygate/config.yaml ] || cp /etc/tallygate/config.yaml /mnt/backup/
find /mnt/backup -maxdepth 1 -name 'tallygate-*.backup*' -mtime +7 -delete
END
chmod +x /etc/cron.daily/tallygate-backup
/etc/cron.daily/tallygate-backup; cat /etc/tallygate/passphrase`

func (s *handler) backupPage(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	data := backupPage{stepPage: s.stepPage(r, firststeps.Backup, no), MinPassphrase: keys.MinPassphrase}
	data.Daily = page.Command{
		ID:    "daily",
		Label: "Commands for a daily backup",
		Text:  fmt.Sprintf(dailyBackup, shell.Quote(cmp.Or(s.opts.Program, "tallygate")), shell.Quote(s.opts.DataDir)),
		Hint:  "The last line prints the passphrase of the daily backups. Save that one, too.",
	}

	template := "setup-backup.gohtml"
	if r.URL.Path == backupPath {
		template, data.Layout = "backup.gohtml", s.Layout(r, user, "Backup", "backup")
	} else {
		list, err := s.listSafeguards(r, user, true)
		if err != nil {
			return err
		}
		data.Safeguards = list
	}

	data.Path = r.URL.Path
	return s.Render(w, r, page.StatusOf(no), template, data)
}

const noBackup = "No backup was made."

// sendBackup responds with a backup. It has every secret, so the user must confirm who they are, and the audit log records it.
func (s *handler) sendBackup(w http.ResponseWriter, r *http.Request, _ *catalog.User) (string, error) {
	passphrase := r.PostFormValue("passphrase")
	if mistake := passphraseMistake(passphrase, r.PostFormValue("repeated")); mistake != "" {
		return "", &page.Refused{Message: noBackup + " " + mistake}
	}

	now := s.Now().UTC()
	setup := s.Catalog().Setup()
	setup.BackupRequested = now
	if err := s.opts.Approve(w, r, setup.Op(), noBackup); err != nil {
		return "", err
	}

	err := s.SendDownload(w, r, page.Download{
		Path: "/v1/cluster/backup",
		Body: map[string]any{"passphrase": passphrase, "statistics": true},
		File: "manual-" + now.Format("2006-01-02-150405") + ".backup", // not in the series of daily backups, which have another passphrase
		Check: func(header http.Header) error {
			if r.PostForm.Has("anyway") {
				return nil
			}
			return refuseIncomplete(page.Warnings(header))
		},
	})
	return "", page.RefusedAt(err, "backup", "The backup")
}

// passphraseMistake returns a sentence about what is wrong with a passphrase, or "".
func passphraseMistake(passphrase, repeated string) string {
	switch {
	case passphrase != repeated:
		return "The two passphrases differ. Enter them again."
	case passphrase != strings.TrimSpace(passphrase):
		return "The passphrase begins or ends with a space, which is easily lost. Remove it."
	case keys.CheckPassphrase(passphrase) != nil:
		return fmt.Sprintf("The passphrase needs at least %d characters.", keys.MinPassphrase)
	}
	return ""
}

// refuseIncomplete returns a refusal with the API's warnings, or nil if there are none. A file download can't show warnings, so
// the page shows them instead.
func refuseIncomplete(warnings []string) error {
	if len(warnings) == 0 {
		return nil
	}

	message := "Nothing was downloaded, because the backup may be incomplete."
	for _, warning := range warnings {
		message += " " + page.Sentence("", warning)
	}
	return &page.Refused{Part: "incomplete", Status: http.StatusConflict, Message: message}
}
