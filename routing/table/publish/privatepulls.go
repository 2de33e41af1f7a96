package publish

import (
	"fmt"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/container"
)

// secondRegistries returns errors for images and collections that add a registry to a host with private pulls from another one.
// Each would get the passwords for the other.
func secondRegistries(view *catalog.View, cmd *catalog.Command) (errs []*catalog.Error) {
	added := container.FindNewPrivatePulls(view, cmd.Ops)
	if len(added) == 0 {
		return nil
	}

	next, _ := view.Preview(cmd.Actor, cmd.Time, cmd.Ops)
	before, after := map[string]container.Recipients{}, map[string]container.Recipients{} // by owner
	for _, n := range added {
		if before[n.Owner] == nil {
			before[n.Owner], after[n.Owner] = container.RecipientsOf(view, n.Owner), container.RecipientsOf(next, n.Owner)
		}
		registries := after[n.Owner][n.Host]
		if len(registries) < 2 || before[n.Owner].Has(n.Host, n.Registry) {
			continue
		}

		e := &catalog.Error{Code: catalog.CodeSecondPrivateRegistry, Op: n.Op, Field: "allow_private_pulls"}
		e.Message = fmt.Sprintf("%s can have private pulls for only one registry, because %s would get each other's passwords; "+
			"use another domain for %s, or move all private images of this one together",
			container.HostName(n.Owner, n.Host), strings.Join(registries, " and "), n.Registry)
		if p := cmd.Ops[n.Op].Package; p != nil {
			e.Kind, e.Object = catalog.KindPackage, p.Owner+"/"+p.Name
		} else {
			e.Kind, e.Object = catalog.KindCollection, cmd.Ops[n.Op].Collection.Pattern
		}
		errs = append(errs, e)
	}
	return errs
}
