package wire

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
)

// MembersFormat is the format of GET /v1/export for a catalog file that has the members of its organizations. A node that can't
// write them refuses the format, whereas it would ignore a parameter.
const MembersFormat = "catalog-with-members"

// Plan is the response to POST /v1/apply with output=json: the changes that were made or, in a dry run, would be.
type Plan struct {
	DryRun    bool     `json:"dry_run"`
	Refused   bool     `json:"refused"` // only in a dry run: the changes break downloads, so they need force
	Changes   []Change `json:"changes"`
	Unchanged int      `json:"unchanged"`
	Warnings  []string `json:"warnings"`
	Diff      string   `json:"diff"` // the changes as text
}

// Change is what a [Plan] does to one object.
type Change struct {
	Action document.Action `json:"action"`
	Kind   catalog.Kind    `json:"kind"`
	Name   string          `json:"name"`
}

// NewPlan describes a plan. Its lists are never nil, so that scripts can iterate over them.
func NewPlan(plan *document.Plan, warnings []string) Plan {
	var diff strings.Builder
	_ = plan.WriteDiff(&diff) // writing to memory never fails

	changes := make([]Change, len(plan.Changes))
	for i, c := range plan.Changes {
		changes[i] = Change{Action: c.Action, Kind: c.Kind, Name: c.Name}
	}
	return Plan{Changes: changes, Unchanged: plan.Unchanged, Warnings: append([]string{}, warnings...), Diff: diff.String()}
}

// Text returns the plan as people read it.
func (p *Plan) Text() string {
	var text strings.Builder
	text.WriteString(p.Diff)
	for _, warning := range p.Warnings {
		text.WriteString("warning: " + warning + "\n")
	}
	return text.String()
}
