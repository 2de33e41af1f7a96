package cli

import (
	"context"
	"net/http"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
)

// nonOperator returns the caller, for the defaults of commands. It returns nil for an operator, and if the node
// doesn't say who calls, as for a token without the scope read. The command's own request then reports any problem.
func (c *remote) nonOperator(ctx context.Context) *api.Caller {
	if c.Addr == "" {
		return nil // the socket has the operator's rights
	}

	var caller api.Caller
	err := c.ask(ctx, http.MethodGet, "/v1/whoami", nil, nil, &caller)
	if err != nil || caller.Operator || caller.User == "" {
		return nil
	}
	return &caller
}

// ownerOrDefault returns the named owner, or else the only one of a caller who is no operator. For operators, the
// default is "", which means all owners. syntax is how the command names an owner.
func (c *remote) ownerOrDefault(ctx context.Context, named, syntax string) (string, error) {
	if named != "" {
		return named, nil
	}
	caller := c.nonOperator(ctx)
	if caller == nil {
		return "", nil
	}

	names := organizationNames(caller)
	switch len(names) {
	case 0:
		return caller.User, nil
	case 1:
		return names[0], nil
	}
	return "", usage("name an organization with `%s`: %s", syntax, display.Enumerate(names, "or"))
}

func organizationNames(caller *api.Caller) []string {
	return slicesx.Map(caller.Organizations, func(m api.OrganizationMembership) string { return m.OrganizationName })
}
