package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

type tokenListCommand struct {
	remote
	output
	Organization string `env:"-" help:"List only the tokens that belong to this organization." placeholder:"ORGANIZATION"`
}

func (c *tokenListCommand) Run(ctx context.Context, env *environment) error {
	tokens, err := c.tokens(ctx)
	if err != nil {
		return err
	}

	when := func(t time.Time) timeCell {
		if t.IsZero() {
			return timeCell{text: "never"}
		}
		return timeCell{t, t.Local().Format(time.DateTime)}
	}
	return list(c.output, env.stdout, tokens, "ID,NAME,USER,SCOPES,LAST USED,EXPIRES,PACKAGE", func(t wire.KnownToken) []any {
		holder := t.User
		if t.Organization != "" {
			holder = t.Organization + " (organization)"
		}
		return []any{t.ID, t.Name, holder, strings.Join(slicesx.Strings(t.Scopes), ","), when(t.LastUsed), when(t.ExpiresAt), cmp.Or(t.Package, t.PackageID, "all")}
	})
}

func (c *tokenListCommand) tokens(ctx context.Context) ([]wire.KnownToken, error) {
	if c.Organization == "" {
		return c.tokensFor(ctx, c.nonOperator(ctx))
	}

	tokens, err := c.listTokens(ctx, ownerTokensPath(c.Organization))
	return slices.DeleteFunc(tokens, func(t wire.KnownToken) bool { return t.Organization == "" }), err
}

// tokensFor returns a caller's own tokens, and those that it controls as an admin: the tokens of its organizations, and those of
// others for its owners' packages. For nil, it returns all tokens.
func (c *remote) tokensFor(ctx context.Context, caller *api.Caller) ([]wire.KnownToken, error) {
	if caller == nil {
		var answer struct{ Tokens []wire.KnownToken }
		err := c.ask(ctx, "GET", tokensPath(nil), nil, nil, &answer)
		return answer.Tokens, err
	}

	if caller.User == "" {
		return nil, errors.New("a token of an organization can't list or delete tokens; use an admin's own token")
	}

	tokens, err := c.listTokens(ctx, tokensPath(caller))
	if err != nil {
		return nil, err
	}

	for _, owner := range administeredOwners(caller) {
		limited, err := c.listTokens(ctx, ownerTokensPath(owner))
		if err != nil {
			return nil, err
		}
		tokens = append(tokens, slices.DeleteFunc(limited, func(t wire.KnownToken) bool { return t.User == caller.User })...)
	}
	return tokens, nil
}

// administeredOwners returns the caller and the organizations in which it is at least an admin. A token of one package has none.
func administeredOwners(caller *api.Caller) (owners []string) {
	if caller.Token != nil && caller.Token.PackageID != "" {
		return nil
	}

	for _, m := range caller.Organizations {
		if m.Role.Includes(catalog.RoleAdmin) {
			owners = append(owners, m.OrganizationName)
		}
	}
	return append(owners, caller.User)
}

func (c *remote) listTokens(ctx context.Context, path string) (tokens []wire.KnownToken, _ error) {
	all, err := c.list(ctx, path, nil)
	if err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(all)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(encoded, &tokens)
	return tokens, err
}

// tokensPath returns the path of a caller's own tokens. For nil, it returns the path of all tokens.
func tokensPath(caller *api.Caller) string {
	if caller == nil {
		return "/v1/tokens"
	}
	return "/v1/users/" + url.PathEscape(caller.User) + "/tokens"
}

func ownerTokensPath(owner string) string { return "/v1/owners/" + url.PathEscape(owner) + "/tokens" }

type tokenDeleteCommand struct {
	remote
	ID string `arg:"" help:"ID of the token, as shown by token list."`
}

func (c *tokenDeleteCommand) Run(ctx context.Context, _ *environment) error {
	caller := c.withoutClusterScope(ctx)
	path := tokensPath(caller)
	if caller != nil {
		tokens, err := c.tokensFor(ctx, c.nonOperator(ctx))
		if err != nil {
			return err
		}

		token := slicesx.Find(tokens, func(t wire.KnownToken) bool { return t.ID == c.ID })
		if token.Organization != "" {
			path = ownerTokensPath(token.Organization)
		} else if owner, _, isLimited := strings.Cut(token.Package, "/"); isLimited && token.User != caller.User {
			path = ownerTokensPath(owner)
		} else if token.User != "" {
			path = tokensPath(&api.Caller{User: token.User})
		}
	}
	return c.ask(ctx, "DELETE", path+"/"+url.PathEscape(c.ID), nil, nil, nil)
}
