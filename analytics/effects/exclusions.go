package effects

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// exclusions returns what transfers and changes of networks do to exclusions.
func (c Change) exclusions(ctx context.Context) List {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	before, ops := c.Before, c.Command.Ops
	f := exclusionFinder{caller: c.Caller, reports: c.Reports, before: before}
	f.after = sync.OnceValue(func() *catalog.View { return before.With(ops) })

	for i := range ops {
		op := &ops[i]
		from, to := before.Handover(op)
		isTransfer := from != "" && before.OwnerID(from) != f.after().OwnerID(to)

		switch {
		case isTransfer && op.Package != nil:
			f.transferredPackage(ctx, op.Package, from)
		case isTransfer && op.Pixel != nil:
			f.transferredPixel(op.Pixel, from)
		}
	}

	if c.Networks != nil {
		f.relabeled(ctx, c.Networks)
	}
	return f.found
}

type exclusionFinder struct {
	found   List
	caller  access.Identity
	reports *report.Client // may be nil
	before  *catalog.View
	after   func() *catalog.View
}

func (f *exclusionFinder) transferredPackage(ctx context.Context, p *catalog.Package, from string) {
	name := p.Owner + "/" + p.Name

	var ranges, brought, met []*catalog.Exclusion
	var needed []*catalog.Exclusion // the copies that the new owner needs so that the package's counts stay the same
	for _, x := range covering(f.before, from, p.ID) {
		if x.CIDR != "" {
			ranges = append(ranges, x)
		} else {
			needed = append(needed, x.CopyFor(p.Owner, p.ID))
		}
	}
	for _, x := range covering(f.after(), p.Owner, p.ID) {
		wasExcluded := x.CIDR == "" && slices.ContainsFunc(needed, x.CopyFor(p.Owner, p.ID).SameEvents)
		switch {
		case wasExcluded && x.PackageID != "":
			brought = append(brought, x)
		case !wasExcluded && f.mayMatch(ctx, x, p, from):
			met = append(met, x)
		}
	}

	f.warn(TransferredExclusions, brought, name+" brings along", "`tallygate get exclusions "+p.Owner+"` lists them")
	f.warn(TransferredExclusions, met, "matching events of "+name+" stop counting, because its new owner has",
		"to count them, replace each by one that leaves this package out, as with package!="+p.Name+" in its query")
	f.warn(TransferredExclusions, ranges, "new events of "+name+" from excluded addresses count again, because "+from+" keeps", "exclude these addresses for "+p.Owner+" too")

	if !maps.Equal(overridesOf(f.before, from), overridesOf(f.after(), p.Owner)) {
		byVersion := slices.DeleteFunc(brought, func(x *catalog.Exclusion) bool { return !strings.Contains(x.Query, "version") })
		f.warn(TransferredExclusions, byVersion, "the owners have different variable_overrides, so "+name+" may get other versions than those in", "give "+p.Owner+" the same overrides")
	}
}

// mayMatch reports whether an exclusion may match events of a transferred package. It is false only if the exclusion undoes an
// import that is known to contain no events of the package.
func (f *exclusionFinder) mayMatch(ctx context.Context, x *catalog.Exclusion, p *catalog.Package, from string) bool {
	if x.Import == "" || f.reports == nil {
		return true
	}

	// The store may not know of the transfer yet.
	return slices.ContainsFunc([]string{from, p.Owner}, func(owner string) bool {
		found, err := f.reports.Packages(ctx, report.Selection{Owner: owner, PackageID: p.ID, ImportID: x.Import})
		return err != nil || len(found) > 0
	})
}

// transferredPixel warns of the exclusions that start or stop applying to a transferred pixel. It can only warn, because an
// exclusion can't be narrowed to a pixel. The views of a pixel that belongs to a package follow the package.
func (f *exclusionFinder) transferredPixel(x *catalog.Pixel, from string) {
	if f.before.Pixel(x.ID).PackageID != "" && x.PackageID != "" {
		return
	}

	name := "pixel " + x.Owner + "/" + x.Name
	f.warn(TransferredExclusions, covering(f.before, from, ""), "excluded views of "+name+" count again, because "+from+" keeps", "create those that it needs for "+x.Owner)
	f.warn(TransferredExclusions, covering(f.after(), x.Owner, ""), "matching views of "+name+" stop counting, because its new owner has", "narrow those that shouldn't apply")
}

func covering(view *catalog.View, owner, packageID string) []*catalog.Exclusion {
	return slices.DeleteFunc(view.ExclusionsInForce(owner), func(x *catalog.Exclusion) bool { return !x.CoversPackage(packageID) })
}

func overridesOf(view *catalog.View, owner string) map[string]string {
	if org := view.Organization(owner); org != nil {
		return org.VariableOverrides
	}
	return nil
}

// relabeled warns about exclusions that start or stop matching events because the catalog's entries for networks change.
func (f *exclusionFinder) relabeled(ctx context.Context, networks *corrections.NetworkChanges) {
	changes := sync.OnceValue(func() []corrections.Relabeling { return f.relabelings(ctx, networks) })

	var stop, begin []*catalog.Exclusion
	for _, x := range networks.After().ExclusionsInForce("") {
		filters := corrections.LabelFilters(x)
		if isNew := x.Version > f.before.Version(); isNew || len(filters) == 0 {
			continue
		}

		// The exclusion may have gained the new name of a company.
		filtersAfter := corrections.LabelFilters(cmp.Or(f.after().Exclusion(x.ID), x))
		stops, begins := false, false
		for _, change := range changes() {
			before, after := change.Passes(filters, change.Before), change.Passes(filtersAfter, change.After)
			stops, begins = stops || before && !after, begins || after && !before
		}
		if stops {
			stop = append(stop, x)
		}
		if begins {
			begin = append(begin, x)
		}
	}

	f.warn(RelabeledExclusions, stop, "events of the changed networks count again, because they no longer match", "exclude them by their new company or type, or by network_owner")
	f.warn(RelabeledExclusions, begin, "events of the changed networks stop counting, because they begin to match", "to count them, exclude by network_owner instead")
}

// relabelings is [corrections.NetworkChanges.Relabelings], and warns if it fails.
func (f *exclusionFinder) relabelings(ctx context.Context, networks *corrections.NetworkChanges) []corrections.Relabeling {
	changes, err := networks.Relabelings(ctx)
	if err != nil {
		const text = "statistics can't be read, so some former companies of these networks are unknown; check the exclusions by company"
		f.found = append(f.found, Effect{Kind: RelabeledExclusions, Text: text})
	}
	return changes
}

// Limits of a warning, which must fit into a header field.
const (
	maxNamedExclusions = 10
	maxNamedQuery      = 80 // characters
)

// warn adds a warning about exclusions, if there are any. It names only those that the caller may read.
func (f *exclusionFinder) warn(kind Kind, list []*catalog.Exclusion, beginning, remedy string) {
	if len(list) == 0 {
		return
	}

	var names, ids []string
	for _, x := range list {
		mayRead := f.caller.May(catalog.ScopeRead) && f.caller.Role(f.after(), x.Owner) != ""
		if mayRead && len(names) < maxNamedExclusions {
			names, ids = append(names, describeExclusion(x)), append(ids, x.ID)
		}
	}

	gist := beginning + " " + display.Plural(int64(len(list)), "exclusion", "exclusions")
	text := gist
	switch {
	case len(names) == len(list):
		text += ": "
	case len(names) > 0:
		text += ", such as "
	}
	text += strings.Join(names, ", ") + "; " + remedy
	f.found = append(f.found, Effect{Kind: kind, Text: text, Exclusions: ids, needsConfirmation: kind == TransferredExclusions, gist: gist})
}

func describeExclusion(x *catalog.Exclusion) string {
	events := cmp.Or(x.CurrentQuery(), x.CIDR, "all events")
	if x.Import != "" {
		events = "import " + x.Import
	}
	return fmt.Sprintf("%s of %s (%.*s)", x.ID, x.Owner, maxNamedQuery, events)
}
