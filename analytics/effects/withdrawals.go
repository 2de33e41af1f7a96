package effects

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// maxVersions is how many withdrawn versions an effect names.
const maxVersions = 3

// deletedDecisions returns what becomes of the withdrawals, confirmed files and notes of deleted packages.
func (c Change) deletedDecisions() (list List) {
	for i := range c.Command.Ops {
		ref := c.Command.Ops[i].Delete
		if ref == nil || ref.Kind != catalog.KindPackage {
			continue
		}
		p := c.Before.Package(ref.ID)
		hasDecisions := p != nil && (p.HasWithdrawals() || len(p.Confirmed)+len(p.Notes) > 0)

		switch {
		case !hasDecisions:
		case !c.keepsDecisions():
			list = append(list, lostDecisions(p))
		case p.HasWithdrawals() && !c.createsAgain(p):
			list = append(list, endedWithdrawals(p))
		}
	}
	return list
}

// keepsDecisions reports whether deletions get a [catalog.Kept]. This needs a newer catalog format, to which the leader switches
// if all members can read it.
func (c Change) keepsDecisions() bool {
	if c.Before.Format() >= catalog.KeptFormat {
		return true
	}
	return c.CommonFormat != nil && c.CommonFormat() >= catalog.KeptFormat && !c.Command.Governs()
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

func lostDecisions(p *catalog.Package) Effect {
	text := fmt.Sprintf("deleting %s/%s loses its withdrawals, confirmed files and notes permanently, because not every node is known to be upgraded", p.Owner, p.Name)
	if p.HasWithdrawals() {
		text += fmt.Sprintf(". If you create it again, or another package takes its place, withdraw %s again", withdrawnVersions(p))
	}
	return Effect{Kind: LostDecisions, Text: text}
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
