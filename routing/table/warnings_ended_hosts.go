package table

import (
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// endsHosts reports whether an operation removes the gateway's address, on which the default hosts depend, or keeps a domain but
// stops serving it.
func endsHosts(view *catalog.View, op *catalog.Op) bool {
	switch {
	case op.Address != nil:
		return op.Address.Host() == "" && view.Address().Host() != ""
	case op.Domain != nil:
		served := view.ServingDomain(op.Domain.Name)
		return served != nil && served.ID == op.Domain.ID && !op.Domain.State.Serves()
	}
	return false
}

// endedWithHosts returns the addresses that end although their objects don't change, because an operation ends their hosts.
func (t *Table) endedWithHosts(view *catalog.View, after *Table, op *catalog.Op) (ended []EndedAddress) {
	if !endsHosts(view, op) {
		return nil
	}

	var objects []any
	for p := range view.Packages() {
		objects = append(objects, p)
	}
	for c := range view.Collections() {
		objects = append(objects, c)
	}
	for x := range view.Pixels() {
		objects = append(objects, x)
	}

	for _, object := range objects {
		host, remedy := t.defaultHostOf(object), "keep the gateway's address"
		if op.Domain != nil {
			host, remedy = op.Domain.Name, "leave the state of the domain as it is"
		}
		if !slices.Contains(t.hostNames(object), host) {
			continue
		}

		for _, a := range addressesAt([]string{host}, object) {
			if a.ends(t, after) {
				ended = append(ended, a.ended(object, remedy))
			}
		}
	}
	return ended
}
