package wire

import "github.com/tallygate/tallygate/analytics/status"

// BackupRequest is the body of a request for a backup.
type BackupRequest struct {
	Passphrase   string `json:"passphrase"`
	NoPassphrase bool   `json:"no_passphrase"`

	// RawPassphrase replaces Passphrase if that isn't UTF-8, which text in JSON must be.
	RawPassphrase []byte `json:"passphrase_base64,omitempty"`

	Statistics bool `json:"statistics,omitempty"` // add all events and totals
	NoSalt     bool `json:"no_salt,omitempty"`    // leave out the key of this month's pseudonyms

	// Earlier describes a previous backup. If the new backup lacks some of its events, the new statistics count as incomplete.
	Earlier *status.EarlierBackup `json:"earlier,omitempty"`

	// Confirm is true if the client will confirm that it has saved the file. Otherwise, the backup counts as soon as it is sent.
	Confirm bool `json:"confirm,omitempty"`
}

// BackupSaved is the body with which a client confirms a backup.
type BackupSaved struct {
	Statistics bool `json:"statistics"`
}

const (
	// BackupFailed is the trailer with the reason why a backup is incomplete.
	BackupFailed = "X-Backup-Failed"
	// BackupStatistics is the response header that marks a backup with statistics. Its value is their [status.CopyInfo], as
	// base64-encoded JSON.
	BackupStatistics = "X-Backup-Statistics"
)
