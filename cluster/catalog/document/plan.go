package document

import (
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// PlanOptions configure [Document.Plan].
type PlanOptions struct {
	// Prune deletes the packages, domains, pixels and collections that belong to the document's owners but aren't listed in it.
	// Organizations, users and images of a listed collection are never deleted. Exclusions and networks are deleted only if the
	// document has their key, and members are removed only from organizations that have the key members.
	Prune bool

	// IsFolder means that the document is a set of files, which usually has a file for each organization. With Prune, the plan then
	// warns an operator of the organizations that it leaves out.
	IsFolder bool

	// Includes reports whether a collection's pattern includes an image. Prune requires it.
	Includes func(pattern, image string) bool

	// ReadFilters translates the values in a new exclusion's query to the form in which events store them. It
	// returns an error for a value that no event can have. Package names have already been replaced by IDs. If
	// ReadFilters is nil, queries stay as they are.
	ReadFilters func(query string) (string, error)

	Owner string        // default for entries; if empty, entries without an owner are errors
	NewID func() string // returns IDs for new objects
	Now   time.Time     // of the commands
	Actor catalog.Actor // who requests the changes

	// BaseDomain is the node's setting. With it, a package can list its default host by name.
	BaseDomain string

	// Owns reports whether the actor may change an owner's objects. Other owners' objects are
	// not changed, and errors don't reveal anything about them. If nil, the actor may change
	// everything.
	Owns func(owner string) bool

	// Administers reports whether the actor may change an existing package of an owner that Owns denies. It may be nil.
	Administers func(*catalog.Package) bool

	// Orphans is the argument of [catalog.IDs.WithOrphans]. It may be nil.
	Orphans func() []catalog.Orphan

	// Check returns further errors of a command, by the index of the operation: see [catalog.CheckReserved]. It gets the errors that
	// the catalog has found. It may be nil.
	Check func(cmd *catalog.Command, known []*catalog.Error) []*catalog.Error
}

// Plan contains the changes that apply a document.
type Plan struct {
	// Ops change the view to the document, in the order of their dependencies. Each requires the
	// version in the view, so that concurrent changes aren't overwritten.
	Ops []catalog.Op

	// Changes describe the operations for users, in the same order.
	Changes []Change

	Unchanged int // objects that already have the desired state

	// Warnings name what stays although the document leaves it out, each with its remedy.
	Warnings []string

	// completed is Ops plus the operations that [catalog.Transfers] adds. completed[i] was derived from Ops[from[i]].
	completed []catalog.Op
	from      []int

	now   time.Time
	actor catalog.Actor
}

// Plan compares the document with the view. It returns the errors of reading the document and those
// that the catalog would return, ordered by position. If there are any, the plan is nil.
//
// Objects are identified by their ID if the file has one, and otherwise by what makes them unique:
// name; owner and name; owner, type and name; owner, domain and pattern. A route keeps its ID while
// its domain and incoming path stay the same. Unchanged objects need no operation.
func (d *Document) Plan(view *catalog.View, opts PlanOptions) (*Plan, []*Problem) {
	isTruncated := len(d.Problems) > 0 && d.Problems[len(d.Problems)-1].More > 0
	if isTruncated {
		return nil, d.Problems // validation would report the omitted problems again
	}

	p := newPlanner(d, view, opts)
	allowed := p.checkOwners()
	if !allowed {
		return nil, p.finish()
	}

	p.readIDs()
	p.planOrganizations()
	p.planUsers()
	p.planMembers()
	p.planPackages()
	p.planCollections()
	p.planPixels()
	p.planDomains()
	p.planNetworks()
	p.planExclusions()
	if opts.Prune {
		p.prune()
		p.warnOfOmittedOrganizations()
	}

	steps := p.orderSteps()
	plan := &Plan{
		Ops: make([]catalog.Op, len(steps)), Changes: make([]Change, len(steps)), Unchanged: p.unchanged, Warnings: p.warnings,
		now: opts.Now, actor: opts.Actor,
	}
	for i, s := range steps {
		plan.Ops[i] = s.op
		plan.Changes[i] = s.change
	}

	p.validate(plan, steps)
	problems := p.finish()
	if len(problems) > 0 {
		return nil, problems
	}
	return plan, nil
}

// Completed returns Ops together with the operations that [catalog.Transfers] adds.
func (p *Plan) Completed() []catalog.Op { return p.completed }

// Empty reports whether there are no changes.
func (p *Plan) Empty() bool { return len(p.Ops) == 0 }

// Commands groups the operations into commands of at most maxOps each ([catalog.MaxOps] if
// zero), in order, and within the catalog's size limit. newID returns the commands' IDs. Each
// command is atomic, and so is a plan that fits into one. An object that is transferred with
// its domains is always in one command with them.
func (p *Plan) Commands(maxOps int, newID func() string) []*catalog.Command {
	if maxOps <= 0 || maxOps > catalog.MaxOps {
		maxOps = catalog.MaxOps
	}
	const maxBytes = catalog.MaxCommandBytes / 2 // sizes are estimated
	first, last := transferRange(p.from)

	var out []*catalog.Command
	for start := 0; start < len(p.completed); {
		end := start
		for size := 0; end < len(p.completed); end++ {
			size += 512 + estimateBytes(keysOf(p.Changes[p.from[end]].After))
			isTooLarge := end > start && size > maxBytes
			isFull := end-start >= maxOps || isTooLarge
			splitsTransfer := first < end && end <= last
			if isFull && !splitsTransfer {
				break
			}
		}

		ops := p.completed[start:end:end]
		out = append(out, &catalog.Command{Format: catalog.FormatOf(ops), ID: newID(), Time: p.now, Actor: p.actor, Ops: ops})
		start = end
	}
	return out
}

// transferRange returns the first and last index in [Plan.completed] of the operations that transfer objects with their domains.
// It recognizes a transfer by an index that occurs more than once in [Plan.from], because a transfer expands one planned operation
// into several.
func transferRange(from []int) (first, last int) {
	steps := make(map[int]int)
	for _, i := range from {
		steps[i]++
	}

	first = -1
	for at, i := range from {
		if steps[i] < 2 {
			continue
		}
		if first < 0 {
			first = at
		}
		last = at
	}
	return max(first, 0), last
}
