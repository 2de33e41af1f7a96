package admin

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

// Backups writes backups.
type Backups interface {
	// OpenStatistics returns a copy of the statistics, which may take long to make. The caller must close it.
	OpenStatistics(ctx context.Context, earlier *status.EarlierBackup) (*peers.Copy, error)
	// Write writes a backup of the catalog, with the statistics unless they are nil.
	Write(ctx context.Context, w io.Writer, r wire.BackupRequest, statistics *peers.Copy) error
	// Saved records that a backup was saved. disk is the ID of the disk that holds the file, or empty if it is unknown. Saved
	// returns the value for [wire.BackupReceipt.SameDiskAs].
	Saved(ctx context.Context, withStatistics bool, disk string) (sameDiskAs string)
}

func (a *API) backupSaved(c *api.Call, in *wire.BackupSaved) (*wire.BackupReceipt, error) {
	node := a.opts.Backups.Saved(c.Context(), in.Statistics, c.URL.Query().Get(wire.BackupDisk))
	return &wire.BackupReceipt{BackupSaved: *in, SameDiskAs: node}, nil
}

func (a *API) backup(w http.ResponseWriter, r *api.Call) error {
	var in wire.BackupRequest
	if err := readJSON(r, &in); err != nil {
		return err
	}
	if len(in.RawPassphrase) > 0 {
		in.Passphrase = string(in.RawPassphrase)
	}
	if err := backup.CheckPassphrase(in.Passphrase, in.NoPassphrase); err != nil {
		return &api.Error{Status: http.StatusUnprocessableEntity, Title: "the backup failed", Message: err.Error()}
	}

	var statistics *peers.Copy
	if in.Statistics {
		var err error
		if statistics, err = a.openStatistics(w, r, in.Earlier); err != nil {
			a.opts.Logger.Warn("the backup has only the catalog", "err", err)
			warnOfBackup(w, "the backup has no statistics: "+err.Error())
		} else {
			defer statistics.Close()
		}
	}

	a.logBackup(r, statistics != nil)
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Trailer", wire.BackupFailed)
	out := &backupWriter{w: w}
	err := a.opts.Backups.Write(r.Context(), out, in, statistics)
	if err == nil && !in.Confirm {
		a.opts.Backups.Saved(r.Context(), statistics != nil && statistics.Lacks == "", "")
	}
	if err == nil || !out.begun {
		return err
	}
	w.Header().Set(wire.BackupFailed, base64.StdEncoding.EncodeToString([]byte(err.Error())))
	a.opts.Logger.Error("backup interrupted", "err", err)
	return nil
}

// logBackup logs who takes a backup. It is called before the first byte is sent, because even a partial backup may
// contain all secrets.
func (a *API) logBackup(c *api.Call, withStatistics bool) {
	by := "local socket"
	if user := c.Caller.User; user != nil {
		by = user.Name
	}

	logger := a.opts.Logger
	if token := c.Caller.Token; token != nil {
		logger = logger.With("token_id", token.ID)
	}
	logger.Info("sending a backup", "user", by, "statistics", withStatistics)
}

func warnOfBackup(w http.ResponseWriter, text string) {
	api.AddWarning(w.Header(), text)
}

// openStatistics waits for a copy of the statistics, and describes it in the response's header.
func (a *API) openStatistics(w http.ResponseWriter, r *api.Call, earlier *status.EarlierBackup) (*peers.Copy, error) {
	var statistics *peers.Copy
	err := withHeartbeat(w, r, func() (err error) {
		statistics, err = a.opts.Backups.OpenStatistics(r.Context(), earlier)
		return err
	})
	if err != nil {
		return nil, err
	}

	brief := statistics.CopyInfo
	brief.History = nil // it can be long, and proxies limit headers
	info, err := json.Marshal(brief)
	if err != nil {
		return nil, errors.Join(err, statistics.Close())
	}
	w.Header().Set(wire.BackupStatistics, base64.StdEncoding.EncodeToString(info))
	for _, warning := range statistics.Warnings() {
		warnOfBackup(w, warning)
	}
	return statistics, nil
}

// backupStall is how long a client may stop reading a backup before the transfer fails. A store makes one copy at a time, so a
// stalled client would block later backups, and also other nodes that need a copy to catch up.
const backupStall = 5 * time.Minute

// backupWriter writes a backup to a client.
type backupWriter struct {
	w     http.ResponseWriter
	begun bool
}

func (b *backupWriter) Write(p []byte) (int, error) {
	b.begun = true
	_ = http.NewResponseController(b.w).SetWriteDeadline(time.Now().Add(backupStall)) // all our listeners support it
	return b.w.Write(p)
}
