package table

import (
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// EndedAddress is an address that serves an object before a change, but not after it.
type EndedAddress struct {
	Address string // host with a path, pattern or image name; or npm:NAME
	Object  string // what it served, such as "package acme/rocket"
	Remedy  string // how to keep it, with the keys of the catalog file; empty if the object is deleted

	Served  any  // the package, collection or pixel, before the change
	IsTaken bool // a new route of another package takes the address, and Address has that route's path

	FormerHost string // set if the address ends because someone takes a former name of the object's owner
}

// String returns a warning that reads the same before and after the change is made.
func (e EndedAddress) String() string {
	text := "with this change, " + e.Address + " no longer serves the " + e.Object
	if e.Remedy != "" {
		text += "; to keep it, " + e.Remedy
	}
	return text
}

// EndedAddresses returns the addresses of packages, collections and pixels that stop being served because of a valid command. t and
// view are from before the command. t may be nil.
//
// It compares the tables before and after the command. So an address doesn't end if its domain was never verified, or if a wider
// route of its package continues to serve it, or if another package or a collection leads to the same content.
func (t *Table) EndedAddresses(view *catalog.View, cmd *catalog.Command) (ended []EndedAddress) {
	if t == nil || !t.mayEndAddresses(view, cmd.Ops) {
		return nil
	}

	next, changes := view.Preview(cmd.Actor, cmd.Time, cmd.Ops)
	if len(changes) == 0 {
		return nil
	}
	after := t.Update(next, changes)

	for _, ch := range changes {
		for _, a := range t.droppedAddresses(ch.Before, ch.After) {
			if a.ends(t, after) {
				ended = append(ended, a.ended(ch.Before, t.remedy(a, ch.Before, ch.After)))
			}
		}
		for _, c := range t.claimsOf(ch.Before, ch.After) {
			if c.succeeds(after) {
				ended = append(ended, c.ended())
			}
		}
	}

	for i := range cmd.Ops {
		ended = append(ended, t.endedAtFormerName(view, after, takenName(view, &cmd.Ops[i]))...)
		ended = append(ended, t.endedWithHosts(view, after, &cmd.Ops[i])...)
	}
	return ended
}

// mayEndAddresses cheaply reports whether operations may end an address, which spares most commands the cost of a preview.
func (t *Table) mayEndAddresses(view *catalog.View, ops []catalog.Op) bool {
	return slices.ContainsFunc(ops, func(op catalog.Op) bool {
		var after any
		switch {
		case op.Package != nil:
			after = op.Package
		case op.Collection != nil:
			after = op.Collection
		case op.Pixel != nil:
			after = op.Pixel
		case op.Delete == nil:
			return takenName(view, &op) != "" || endsHosts(view, &op)
		}

		ref, _ := op.Target()
		before := view.Object(ref.Kind, ref.ID)
		return len(t.droppedAddresses(before, after)) > 0 || len(t.claimsOf(before, after)) > 0
	})
}

// droppedAddresses returns the addresses of an object that its next version lacks. If the owner changes, it returns all addresses.
// Both versions may be nil.
func (t *Table) droppedAddresses(before, after any) []address {
	addresses := t.addressesOf(before)
	if len(addresses) == 0 || ownerOf(before) != ownerOf(after) {
		return addresses
	}

	kept := make(map[addressKey]bool, len(addresses))
	for _, a := range t.addressesOf(after) {
		kept[a.addressKey] = true
	}
	return slices.DeleteFunc(addresses, func(a address) bool { return kept[a.addressKey] })
}

// remedy returns advice on how to keep serving an object at an address.
func (t *Table) remedy(a address, before, after any) string {
	_, domains := catalog.Served(before)
	leavesHost := a.host != "" && !slices.Contains(t.hostNames(after), a.host)
	transferred := ownerOf(before) != ownerOf(after)
	_, isPackage := before.(*catalog.Package)

	switch {
	case after == nil:
		return ""
	case !leavesHost:
		return a.remedy
	case slices.Contains(domains, a.host):
		return "keep the domain " + a.host
	case transferred:
		return "keep the owner " + ownerOf(before)
	case isPackage:
		return "add " + catalog.DefaultHostWord + " to its domains"
	}
	return "use no domain, because a domain replaces the default host"
}

func ownerOf(object any) string {
	owner, _ := catalog.Served(object)
	return owner
}

func objectName(object any) string {
	switch o := object.(type) {
	case *catalog.Package:
		return "package " + o.Owner + "/" + o.Name
	case *catalog.Collection:
		return "collection " + o.Pattern + " of " + o.Owner
	case *catalog.Pixel:
		return "pixel " + o.Owner + "/" + o.Name
	}
	return ""
}
