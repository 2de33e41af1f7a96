package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

type tokenCreateCommand struct {
	remote
	Name    string          `arg:"" help:"Name of the token, such as the program that uses it."`
	User    string          `env:"-" xor:"holder" help:"User whose permissions the token has. Default: you; with the scope cluster or on a node, the user operator." placeholder:"USER"`
	Scopes  []catalog.Scope `env:"-" help:"Scopes of the token: read, write, export, sql, cluster. Commands that change objects need both read and write. Default: all that you have, except cluster." placeholder:"SCOPE"`
	Expires string          `env:"-" help:"Time until the token expires, such as 90d or 12h. Default: when your own token expires; with the scope cluster or on a node, never." placeholder:"DURATION"`
	Package *string         `env:"-" help:"Limit the token to one package, such as acme/rocket. It then can't grant access, delete the package or change its addresses." placeholder:"OWNER/NAME"`

	Organization *string `env:"-" xor:"holder" help:"Organization to which the token belongs, so that it keeps working when you leave. It can read, and change the organization's packages." placeholder:"ORGANIZATION"`
}

func (c *tokenCreateCommand) Run(ctx context.Context, env *environment) error {
	in := wire.Token{Name: c.Name, User: cmp.Or(c.User, "operator"), Scopes: c.Scopes}
	lifetime, err := parseLifetime(cmp.Or(c.Expires, "0"))
	if err != nil || lifetime < 0 {
		return usage("--expires %s: must be the time from now on, such as 90d or 12h", c.Expires)
	}
	if lifetime > 0 {
		in.ExpiresAt = time.Now().Add(lifetime).UTC()
	}

	if c.Package != nil { // an empty value, as from an unset variable, must not create a token for all packages
		in.PackageID, err = c.existingPackage(ctx, *c.Package)
		if err != nil {
			return err
		}
	}

	var body any = in
	caller := c.withoutClusterScope(ctx)
	if caller != nil && caller.User == "" {
		return errors.New("a token of an organization can't create tokens; use an admin's own token")
	}
	if caller != nil {
		if c.User != "" && c.User != caller.User {
			return errors.New("only an operator's token with the scope cluster can create tokens for other users; leave out --user")
		}
		body = ownTokenBody(in, cmp.Or(caller.Token, new(api.Token)))
	}

	path := tokensPath(caller)
	if c.Organization != nil {
		if *c.Organization == "" {
			return usage("--organization must not be empty")
		}

		path = "/v1/organizations/" + url.PathEscape(*c.Organization) + "/tokens"
		current := &api.Token{Scopes: []catalog.Scope{catalog.ScopeRead, catalog.ScopeWrite, catalog.ScopeExport, catalog.ScopeSQL}}
		if named := c.namedCaller(ctx); named != nil && named.Token != nil {
			current = named.Token
		}
		body = ownTokenBody(in, current)
	}

	var made wire.Token
	if err := c.ask(ctx, "POST", path, nil, body, &made); err != nil {
		return err
	}

	if in.PackageID != "" && made.PackageID != in.PackageID {
		return otherVersion(fmt.Sprintf("the node didn't limit the new token %q, which has all your rights: delete it", c.Name))
	}

	limit := c.Package
	if limit == nil && caller != nil && caller.Token != nil && caller.Token.Package != "" {
		limit = &caller.Token.Package // a limited token passes its limit on
	}
	fmt.Fprint(env.stderr, describeToken(made, limit))

	if slices.Contains(c.Scopes, catalog.ScopeWrite) && !slices.Contains(c.Scopes, catalog.ScopeRead) {
		fmt.Fprintln(env.stderr, "warning: commands such as update, delete and login also need the scope read; for them, create a token with --scopes read,write")
	}
	fmt.Fprintln(env.stderr, "save this token now; it can't be shown again")
	_, err = fmt.Fprintln(env.stdout, made.Secret)
	return err
}

// describeToken returns what a new token may do, as the node has stored it. packageName is nil if the name is unknown.
func describeToken(made wire.Token, packageName *string) string {
	limit := cmp.Or(made.PackageID, "all")
	if packageName != nil {
		limit = *packageName
	}

	expires := "never"
	if !made.ExpiresAt.IsZero() {
		expires = made.ExpiresAt.Local().Format("2 Jan 2006 15:04 MST")
	}

	holder := "user     " + made.User
	if made.Organization != "" {
		holder = "owner    " + made.Organization + " (organization)"
	}

	return fmt.Sprintf("created token %q\n  %s\n  scopes   %s\n  package  %s\n  expires  %s\n",
		made.Name, holder, strings.Join(slicesx.Strings(made.Scopes), ", "), limit, expires)
}

// ownTokenBody returns the request for another token of the caller. Its defaults are the most that the current token allows.
func ownTokenBody(wanted wire.Token, current *api.Token) map[string]any {
	body := map[string]any{"name": wanted.Name, "scopes": wanted.Scopes}
	if len(wanted.Scopes) == 0 {
		body["scopes"] = slices.DeleteFunc(slices.Clone(current.Scopes), func(s catalog.Scope) bool { return s == catalog.ScopeCluster })
	}
	if wanted.PackageID != "" {
		body["package_id"] = wanted.PackageID
	}

	switch {
	case !wanted.ExpiresAt.IsZero():
		body["expires_at"] = wanted.ExpiresAt
	case current.ExpiresAt != nil:
		body["expires_at"] = time.Time(*current.ExpiresAt)
	}
	return body
}

// parseLifetime is like [time.ParseDuration], but also accepts a number of days, such as 90d.
func parseLifetime(value string) (time.Duration, error) {
	number, inDays := strings.CutSuffix(value, "d")
	if !inDays {
		return time.ParseDuration(value)
	}
	days, err := strconv.ParseUint(number, 10, 16) // more could overflow
	return time.Duration(days) * 24 * time.Hour, err
}
