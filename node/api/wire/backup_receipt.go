package wire

// BackupDisk is the query parameter, sent along with [BackupSaved], that identifies the disk holding the backup file. If the
// parameter is absent, the file is assumed not to be on a node's disk.
const BackupDisk = "disk"

// BackupReceipt is the response to [BackupSaved].
type BackupReceipt struct {
	BackupSaved

	// SameDiskAs names the node whose data would be lost together with the file, if there is one.
	SameDiskAs string `json:"same_disk_as,omitempty"`
}
