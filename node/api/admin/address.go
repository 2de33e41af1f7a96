package admin

import (
	"errors"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/routing/address"
)

func (a *API) mountAddress() {
	handle(a, "GET /v1/address", catalog.ScopeRead, func(c *api.Call, _ *none) (address.Status, error) {
		return a.opts.Address.Status(c.Context())
	})
	handle(a, "PUT /v1/address", catalog.ScopeCluster, func(c *api.Call, in *address.Answer) (none, error) {
		// A new name keeps the former ones served, so only the removal of the address can break downloads.
		if in.Local {
			removal := catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject}}
			if _, err := c.Effects(a.opts.Catalog.View(), removal); err != nil {
				return none{}, err
			}
		}

		err := a.opts.Address.Set(c.Context(), c.Actor(), *in)
		if refused, ok := errors.AsType[catalog.Refusal](err); ok {
			return none{}, api.Rejected(refused)
		}
		return none{}, err
	})
}
