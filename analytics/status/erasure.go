package status

// SealedErasure is the result of applying the erasures to the files that exist only in an archive. After a dry run, it describes
// what would change.
type SealedErasure struct {
	Checked int      `json:"checked_files"`
	Files   int      `json:"changed_files"`
	Events  int64    `json:"changed_events"`           // an event that is in two files counts twice
	Months  []string `json:"changed_months,omitempty"` // such as 2026-03, in order

	// Skipped contains an explanation for each file that was left unchanged although it may contain erased values.
	Skipped []string `json:"skipped,omitempty"`
	// Unmerged are the months with files that weren't checked, because a restore must merge them first.
	Unmerged []string `json:"unmerged_months,omitempty"`
}
