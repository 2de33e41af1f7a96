package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api/wire"
)

type tokenListCommand struct {
	remote
	output
}

func (c *tokenListCommand) Run(ctx context.Context, env *environment) error {
	var answer struct {
		Tokens []wire.KnownToken `json:"tokens"`
	}
	if err := c.ask(ctx, "GET", "/v1/tokens", nil, nil, &answer); err != nil {
		return err
	}

	when := func(t time.Time) string {
		if t.IsZero() {
			return "never"
		}
		return t.Local().Format(time.DateTime)
	}
	return list(c.output, env.stdout, answer.Tokens, "ID,NAME,USER,SCOPES,LAST USED,EXPIRES", func(t wire.KnownToken) []any {
		return []any{t.ID, t.Name, t.User, strings.Join(slicesx.Strings(t.Scopes), ","), when(t.LastUsed), when(t.ExpiresAt)}
	})
}

type tokenDeleteCommand struct {
	remote
	ID string `arg:"" help:"ID of the token, as shown by token list."`
}

func (c *tokenDeleteCommand) Run(ctx context.Context, _ *environment) error {
	return c.ask(ctx, "DELETE", "/v1/tokens/"+c.ID, nil, nil, nil)
}

type tokenCreateCommand struct {
	remote
	Name    string          `arg:"" help:"Name of the token, such as the program that uses it."`
	User    string          `env:"-" default:"operator" help:"User whose permissions the token has."`
	Scopes  []catalog.Scope `env:"-" help:"Scopes of the token: read, write, export, sql, cluster. Commands that change objects need both read and write. Default: all." placeholder:"SCOPE"`
	Expires string          `env:"-" help:"Time until the token expires, such as 90d or 12h. Default: never." placeholder:"DURATION"`
}

func (c *tokenCreateCommand) Run(ctx context.Context, env *environment) error {
	in := wire.Token{Name: c.Name, User: c.User, Scopes: c.Scopes}
	lifetime, err := parseLifetime(cmp.Or(c.Expires, "0"))
	if err != nil || lifetime < 0 {
		return usage("--expires %s: must be the time from now on, such as 90d or 12h", c.Expires)
	}
	if lifetime > 0 {
		in.ExpiresAt = time.Now().Add(lifetime).UTC()
	}

	var made wire.Token
	if err := c.ask(ctx, "POST", "/v1/tokens", nil, in, &made); err != nil {
		return err
	}

	if slices.Contains(c.Scopes, catalog.ScopeWrite) && !slices.Contains(c.Scopes, catalog.ScopeRead) {
		fmt.Fprintln(env.stderr, "warning: commands such as update, delete and login also need the scope read; for them, create a token with --scopes read,write")
	}
	fmt.Fprintln(env.stderr, "save this token now; it can't be shown again")
	_, err = fmt.Fprintln(env.stdout, made.Secret)
	return err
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
