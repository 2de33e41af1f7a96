package effects

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// maxVersions is how many withdrawn versions an effect names.
const maxVersions = 3

// deletedDecisions returns the withdrawals that end with deleted packages.
func (c Change) deletedDecisions() (list List) {
	for _, p := range c.deletedPackages() {
		if p.HasWithdrawals() && !c.createsAgain(p) {
			list = append(list, endedWithdrawals(p))
		}
	}
	return list
}

// createsAgain reports whether the change also creates a package with the owner, type and name of a deleted one.
func (c Change) createsAgain(deleted *catalog.Package) bool {
	return slices.ContainsFunc(c.Command.Ops, func(op catalog.Op) bool {
		p := op.Package
		isNamesake := p != nil && p.Owner == deleted.Owner && p.Type == deleted.Type && p.Name == deleted.Name
		return isNamesake && c.Before.Package(p.ID) == nil
	})
}

func endedWithdrawals(p *catalog.Package) Effect {
	const text = "deleting %[1]s/%[2]s ends its withdrawals (%[3]s). They return if %[1]s creates the package again with the same type and name. " +
		"If another package serves these versions, even one that is renamed to %[2]s, withdraw them there"
	return Effect{Kind: EndedWithdrawals, Text: fmt.Sprintf(text, p.Owner, p.Name, withdrawnVersions(p))}
}

// withdrawnVersions lists the first versions whose withdrawals are in force.
func withdrawnVersions(p *catalog.Package) string {
	var versions []string
	for _, w := range p.Withdrawn {
		if w.UndoneAt.IsZero() {
			versions = append(versions, w.Version)
		}
	}

	if len(versions) > maxVersions {
		return fmt.Sprintf("%s and %d more", strings.Join(versions[:maxVersions], ", "), len(versions)-maxVersions)
	}
	return strings.Join(versions, ", ")
}
