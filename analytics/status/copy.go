package status

import (
	"encoding/json"
	"strings"
	"time"
)

// CopyInfo describes a copy of a store in a backup. Later versions must be able to read its JSON.
type CopyInfo struct {
	Contents Contents `json:"contents"`
	Bytes    int64    `json:"bytes"`
	Node     string   `json:"node"` // name of the node that made it
	Shortfall

	// Retention is the copied store's retention; zero means forever. It is nil if 0.4.0 or older made the copy.
	Retention *time.Duration `json:"retention,omitempty"`
	// History describes which events the copy has, for package peers. It is nil if 0.5.0 or older made the copy.
	History json.RawMessage `json:"history,omitempty"`
}

// EarlierBackup identifies an existing backup. A new backup may replace it only if the new backup contains all its events.
type EarlierBackup struct {
	Name    string          `json:"name"`    // the backup's file name
	History json.RawMessage `json:"history"` // see [CopyInfo]
}

// Shortfall describes which acknowledged events a backup lacks, or may lack. The zero value means that nothing is missing.
type Shortfall struct {
	Lacks string   `json:"lacks,omitempty"` // events that its store was known to lack
	Away  []string `json:"away,omitempty"`  // names of the nodes whose streams couldn't be reached

	Longer []string `json:"longer,omitempty"` // names of the nodes that keep events longer, but were down
}

// Warnings describes the shortfall to people.
func (s Shortfall) Warnings() (list []string) {
	if s.Lacks != "" {
		list = append(list, "the statistics are incomplete; their node lacked "+s.Lacks)
	}
	if len(s.Away) > 0 {
		list = append(list, "the statistics may lack the latest events of nodes that couldn't be reached: "+strings.Join(s.Away, ", "))
	}
	if len(s.Longer) > 0 {
		list = append(list, "the statistics may have only the totals of old days, because nodes with a longer --retention were down: "+strings.Join(s.Longer, ", "))
	}
	return list
}

// HalfBackup records a backup that should have included the statistics, but lacks some or all of them.
type HalfBackup struct {
	Time  time.Time `json:"time"`
	Cause string    `json:"cause"`
}

// Contents describes a snapshot of a store.
type Contents struct {
	Rows int64  `json:"rows"`
	Hash string `json:"hash"` // see Store.Hash in package store; it doesn't cover RowsInFiles

	// FilesOffset is the size of the database if month files follow it, and otherwise zero. RowsInFiles is their part of Rows.
	FilesOffset int64 `json:"files_offset,omitempty"`
	RowsInFiles int64 `json:"rows_in_files,omitempty"`

	Partial bool `json:"partial,omitempty"` // month files were missing

	Summary Summary `json:"summary,omitzero"` // zero in backups from before 0.4.0
}

// Summary is an overview of a store or its copy, to show to users.
type Summary struct {
	Events    int64 `json:"events"`    // rows
	Downloads int64 `json:"downloads"` // as reports count them, including expired days

	// First and Last are the first and last day with events or totals, or zero.
	First time.Time `json:"first,omitzero"`
	Last  time.Time `json:"last,omitzero"`

	ExpiredDays int64 `json:"expired_days,omitempty"` // days of which only totals are left
}
