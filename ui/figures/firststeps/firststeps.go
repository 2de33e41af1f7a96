// Package firststeps describes the steps from a new installation to the first counted download. The overview page and
// `tallygate status` both show them, so the type is apart from the pages, which import DuckDB.
package firststeps

// Step is a step to the first counted download. Its JSON is part of GET /v1/status.
type Step struct {
	Name   string `json:"name"` // "domain", "https", "networks", "package" or "download"
	Title  string `json:"title"`
	Done   bool   `json:"done"`           // checked, not assumed
	Busy   bool   `json:"busy,omitempty"` // in progress
	Detail string `json:"detail"`         // what the check found
	Todo   string `json:"todo,omitempty"`
}
