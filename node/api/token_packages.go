package api

import (
	"iter"
	"net/http"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// packageTokens mounts the operations with which an owner's admins control who can change its packages. They never show a token
// that has other rights.
func (a *API) packageTokens(tag string) {
	op := func(path, id, summary string) operation {
		return operation{subject: ofOwner, need: catalog.RoleAdmin, path: "/v1/owners/{owner}/tokens" + path, id: id, summary: summary, tag: tag, ours: true}
	}

	list(a, resource[catalog.Token, Token]{show: showToken},
		op("", "getPackageTokens", "List the tokens of all users that are limited to one of the owner's packages"), (*Call).tokensOfPackages)

	revoke := op("/{token_id}", "deletePackageToken", "Revoke a token that is limited to one of the owner's packages")
	revoke.method = http.MethodDelete
	register(a, revoke, func(c *Call, _ *none) (*none, error) { return nil, c.revokePackageToken(c.PathValue("token_id")) })
}

func (c *Call) tokensOfPackages() iter.Seq[*catalog.Token] {
	return func(yield func(*catalog.Token) bool) {
		for p := range c.view.PackagesOf(c.owner) {
			for t := range c.view.TokensOfPackage(p.ID) {
				if !yield(t) {
					return
				}
			}
		}
	}
}

func (c *Call) revokePackageToken(id string) error {
	t := c.view.Token(id)
	if t == nil {
		return notFound()
	}
	if p := c.view.Package(t.PackageID); p == nil || p.Owner != c.owner {
		return notFound()
	}

	// The catalog lets users change only their own tokens.
	revocation := catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindToken, ID: id}}
	result, err := c.api.opts.Catalog.Propose(c.Context(), catalog.NewCommand(c.api.opts.Now(), c.Actor().Delegated(), revocation))
	if err == nil && len(result.Errors) > 0 {
		return refused(c.op, result.Errors)
	}
	return err
}
