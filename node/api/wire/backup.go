package wire

import "github.com/tallygate/tallygate/analytics/status"

// BackupRequest is the body of a request for a backup.
type BackupRequest struct {
	Passphrase   string `json:"passphrase"`
	NoPassphrase bool   `json:"no_passphrase"`

	Statistics bool `json:"statistics,omitempty"` // add all events and totals
	NoSalt     bool `json:"no_salt,omitempty"`    // leave out the key of this month's pseudonyms

	// Earlier makes the statistics count as incomplete if they lack events of that backup.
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
	// BackupStatistics is the header of a backup with statistics. It has their [status.CopyInfo] as JSON in base64.
	BackupStatistics = "X-Backup-Statistics"
)
