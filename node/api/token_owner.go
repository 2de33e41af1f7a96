package api

import (
	"cmp"
	"iter"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// ownerTokens mounts the operations with which an owner's admins control who can change its packages. They never show a token
// that has rights for another owner.
func (a *API) ownerTokens(tag string) {
	op := func(path, id, summary string) operation {
		return operation{subject: ofOwner, need: catalog.RoleAdmin, path: "/v1/owners/{owner}/tokens" + path, id: id, summary: summary, tag: tag, ours: true}
	}

	tokens := resource[catalog.Token, Token]{show: showToken, put: func(t *catalog.Token) catalog.Op { return catalog.Op{Token: t} }}
	list(a, tokens,
		op("", "getPackageTokens", "List an organization's own tokens, and the tokens of all users that are limited to one of the owner's packages"), (*Call).tokensOfOwner)

	createSecret(a, tokens, operation{
		subject: ofOrganization, path: "/v1/organizations/{organization_name}/tokens", id: "createOrganizationToken", tag: tag, ours: true,
		summary: "Create a token that belongs to the organization. If the request uses a token, the new one can't have more scopes or a later expiry",
	}, "tgt_", newToken, revealToken)

	revoke := op("/{token_id}", "deletePackageToken", "Revoke an organization's own token, or one that is limited to one of the owner's packages")
	revoke.method = http.MethodDelete
	register(a, revoke, func(c *Call, _ *none) (*none, error) { return nil, c.revokeOwnerToken(c.PathValue("token_id")) })
}

func (c *Call) tokensOfOwner() iter.Seq[*catalog.Token] {
	return slices.Values(slices.SortedFunc(only(c.view.Tokens(), c.isOwnersToken), func(a, b *catalog.Token) int { return cmp.Compare(a.ID, b.ID) }))
}

// isOwnersToken reports whether a token belongs to the organization in the path, or is limited to one of the owner's packages.
func (c *Call) isOwnersToken(t *catalog.Token) bool {
	if p := c.view.Package(t.PackageID); p != nil {
		return p.Owner == c.owner
	}
	return t.OrganizationID != "" && c.view.HolderName(t) == c.owner
}

func (c *Call) revokeOwnerToken(id string) error {
	t := c.view.Token(id)
	if t == nil || !c.isOwnersToken(t) {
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
