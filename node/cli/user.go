package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/address"
)

type userCreateCommand struct {
	remote
	Name          string `arg:"" help:"Name of the user. It must be valid as part of a host name, because users can own packages."`
	Email         string `env:"-" help:"E-mail address of the user at the identity provider (--oidc-issuer of the nodes)." placeholder:"ADDRESS"`
	Operator      bool   `env:"-" help:"Make the user an operator, who manages the cluster."`
	PasswordStdin bool   `env:"-" help:"Read the password from standard input. Otherwise, a sign-in link is printed."`
}

func (c *userCreateCommand) Run(ctx context.Context, env *environment) error {
	in := wire.NewUser{Name: c.Name, Email: c.Email, Operator: c.Operator}
	var err error
	if c.PasswordStdin {
		if in.Password, err = readPassword(env.stdin); err != nil {
			return err
		}
	}
	var made wire.KnownUser
	if err := c.ask(ctx, "POST", "/v1/users", nil, in, &made); err != nil {
		return err
	}
	if c.PasswordStdin {
		_, err = fmt.Fprintf(env.stdout, "%s\n", made.ID)
		return err
	}
	return c.createLink(ctx, env, "/v1/sign-in-links", map[string]string{"user": c.Name})
}

// readPassword reads a password from standard input, because other users of the machine
// can see arguments.
func readPassword(in io.Reader) (string, error) {
	return readSecret(in, "password", "--password-stdin")
}

func readSecret(in io.Reader, what, flag string) (string, error) {
	data, err := io.ReadAll(io.LimitReader(in, 64<<10))
	if err != nil {
		return "", err
	}
	secret := text.Secret(data)
	if !utf8.ValidString(secret) { // JSON would replace the letters
		return "", usage("the %s on standard input has letters that aren't UTF-8; save the file as UTF-8", what)
	}
	if secret == "" {
		return "", usage("no %s on standard input; for example: … %s < FILE", what, flag)
	}
	return secret, nil
}

// createLink sends a request that creates a sign-in link, and prints the link.
func (c *remote) createLink(ctx context.Context, env *environment, path string, in any) error {
	var link wire.SignInLink
	if err := c.ask(ctx, "POST", path, nil, in, &link); err != nil {
		return err
	}
	fmt.Fprintf(env.stderr, "single-use sign-in link for %s, valid until %s:\n", link.User, link.ExpiresAt.Local().Format(time.DateTime))
	_, err := fmt.Fprintln(env.stdout, link.URL)
	if link.ListenerURL != "" {
		fmt.Fprintln(env.stderr, "if that address doesn't work, use the node's own:", link.ListenerURL)
	} else if only := address.ReachIn(link.URL).Only(); only != "" {
		fmt.Fprintln(env.stderr, "it works", only, "until you set the gateway's address with `tallygate setup`")
	}
	return err
}

type userListCommand struct {
	remote
	output
}

func (c *userListCommand) Run(ctx context.Context, env *environment) error {
	var answer struct {
		Users []wire.KnownUser `json:"users"`
	}
	if err := c.ask(ctx, "GET", "/v1/users", nil, nil, &answer); err != nil {
		return err
	}
	return list(c.output, env.stdout, answer.Users, "NAME,E-MAIL,OPERATOR,SIGN-IN,SESSIONS,STATE", func(u wire.KnownUser) []any {
		var ways []string
		if u.Password {
			ways = append(ways, "password")
		}
		if u.Identity != "" {
			ways = append(ways, u.Identity)
		}
		if u.SecondFactor {
			ways = append(ways, "code")
		}
		state := "enabled"
		if u.Disabled {
			state = "disabled"
		}
		return []any{u.Name, u.Email, text.YesNo(u.Operator), cmp.Or(strings.Join(ways, ", "), "link"), u.Sessions, state}
	})
}

type userPasswordCommand struct {
	remote
	Name          string `arg:"" help:"Name of the user."`
	PasswordStdin bool   `env:"-" xor:"how" help:"Read the new password from standard input. The second factor doesn't change."`
	Reset         bool   `env:"-" xor:"how" help:"Remove the password, second factor, and the account and address for the identity provider, end all sessions and tokens, and print a new sign-in link."`
}

func (c *userPasswordCommand) Run(ctx context.Context, env *environment) error {
	if c.Reset {
		return c.createLink(ctx, env, "/v1/users/"+url.PathEscape(c.Name)+"/reset", nil)
	}
	if !c.PasswordStdin {
		return usage("use --password-stdin < FILE to set a password, or --reset to remove it and print a sign-in link")
	}
	password, err := readPassword(env.stdin)
	if err != nil {
		return err
	}
	_, err = changeUser(ctx, &c.remote, c.Name, wire.UserChange{Password: &password})
	return err
}

func changeUser(ctx context.Context, c *remote, name string, change wire.UserChange) (changed wire.KnownUser, err error) {
	err = c.ask(ctx, "PATCH", "/v1/users/"+url.PathEscape(name), nil, change, &changed)
	return changed, err
}

type userDisableCommand struct {
	remote
	Name string `arg:"" help:"Name of the user."`
}

func (c *userDisableCommand) Run(ctx context.Context, env *environment) error {
	changed, err := changeUser(ctx, &c.remote, c.Name, wire.UserChange{Disabled: new(true)})
	if err != nil {
		return err
	}
	for _, name := range changed.OnlyOwnerOf {
		fmt.Fprintf(env.stderr, "tallygate: %s has no other owner; appoint one with: tallygate create member %s username=NAME role=owner\n", name, name)
	}
	_, err = fmt.Fprintf(env.stdout, "%s can't sign in or use API tokens any more\n", c.Name)
	return err
}

type userEnableCommand struct {
	remote
	Name string `arg:"" help:"Name of the user."`
}

func (c *userEnableCommand) Run(ctx context.Context) error {
	_, err := changeUser(ctx, &c.remote, c.Name, wire.UserChange{Disabled: new(false)})
	return err
}

type userEmailCommand struct {
	remote
	Name  string `arg:"" help:"Name of the user."`
	Email string `arg:"" optional:"" help:"E-mail address. The next sign-in with this address at the identity provider links the account there, instead of the present one. Without it, the current address is removed."`
}

func (c *userEmailCommand) Run(ctx context.Context) error {
	_, err := changeUser(ctx, &c.remote, c.Name, wire.UserChange{Email: &c.Email})
	return err
}

type signInLinkCommand struct {
	remote
	User string `arg:"" optional:"" default:"operator" help:"Name of the user. Default: operator."`
}

func (c *signInLinkCommand) Run(ctx context.Context, env *environment) error {
	return c.createLink(ctx, env, "/v1/sign-in-links", map[string]string{"user": c.User})
}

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
