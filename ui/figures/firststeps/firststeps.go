// Package firststeps describes the steps from a new installation to its first backup. The pages and `tallygate status`
// both show them, so the types are apart from the pages, which import DuckDB.
package firststeps

// The names of the steps.
const (
	Account  = "account" // of the signed-in operator, so only the pages have it
	Domain   = "domain"
	HTTPS    = "https"
	Networks = "networks"
	Package  = "package"
	Download = "download"
	Backup   = "backup"
)

// Names returns the names of all steps, in their order.
func Names() []string { return []string{Account, Domain, HTTPS, Networks, Package, Download, Backup} }

// Step is the state of one step. Its JSON is part of GET /v1/status.
type Step struct {
	Name      string `json:"name"`
	Title     string `json:"title"`
	Done      bool   `json:"done"`           // checked, not assumed
	Busy      bool   `json:"busy,omitempty"` // in progress
	Dismissed bool   `json:"dismissed,omitempty"`
	Detail    string `json:"detail"` // what the check found
	Todo      string `json:"todo,omitempty"`
}

// IsOpen reports whether operators should be reminded of the step.
func (s Step) IsOpen() bool { return !s.Done && !s.Dismissed }

// Path returns the path of the step's page.
func (s Step) Path() string {
	if s.Name == Domain || s.Name == HTTPS {
		return "/setup"
	}
	return "/setup/" + s.Name
}

// Change is the body of PATCH /v1/setup.
type Change struct {
	FreeDatabases *bool    `json:"free_databases,omitempty"` // nil: as before
	Dismiss       []string `json:"dismiss,omitempty"`        // names of steps
}
