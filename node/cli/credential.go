package cli

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/node/api/wire"
)

type credentialSetCommand struct {
	remote
	Registry      string `required:"" env:"-" help:"Host of the registry, as in the catalog, such as ghcr.io, docker.io or HOST:PORT." placeholder:"HOST"`
	Username      string `required:"" env:"-" help:"Username at the registry." placeholder:"NAME"`
	Owner         string `env:"-" help:"Organization or user whose images use the credential. Operators can leave it out, for public images of all owners." placeholder:"OWNER"`
	TokenHost     string `env:"-" help:"Host of the registry's token server. Needed only if it is neither the registry itself nor a well-known one." placeholder:"HOST"`
	ServePrivate  bool   `env:"-" help:"Also use the credential to serve private images to clients with a gateway token."`
	PasswordStdin bool   `env:"-" help:"Read the password from standard input."`
}

func (c *credentialSetCommand) Run(ctx context.Context, env *environment) error {
	if !c.PasswordStdin {
		return usage("the password must be read from standard input: … --password-stdin < FILE")
	}
	password, err := readPassword(env.stdin)
	if err != nil {
		return err
	}
	in := wire.NewCredential{Password: password}
	in.Owner, in.Registry, in.Username = c.Owner, c.Registry, c.Username
	in.TokenHost, in.ServePrivate = c.TokenHost, c.ServePrivate
	var stored wire.Credential
	if err := c.ask(ctx, "POST", "/v1/credentials", nil, in, &stored); err != nil {
		return err
	}
	_, err = fmt.Fprintln(env.stdout, stored.ID)
	return err
}

type credentialListCommand struct {
	remote
	output
}

func (c *credentialListCommand) Run(ctx context.Context, env *environment) error {
	var answer struct {
		Credentials []wire.Credential `json:"credentials"`
	}
	if err := c.ask(ctx, "GET", "/v1/credentials", nil, nil, &answer); err != nil {
		return err
	}
	return list(c.output, env.stdout, answer.Credentials, "ID,OWNER,REGISTRY,USERNAME,SERVES PRIVATE,UPDATED", func(cr wire.Credential) []any {
		return []any{cr.ID, cmp.Or(cr.Owner, "(operator)"), cr.Registry, cr.Username, text.YesNo(cr.ServePrivate), timeCell{cr.UpdatedAt, cr.UpdatedAt.Format(time.DateOnly)}}
	})
}

type credentialDeleteCommand struct {
	remote
	ID string `arg:"" help:"ID of the credential, as shown by credential list."`
}

func (c *credentialDeleteCommand) Run(ctx context.Context, _ *environment) error {
	return c.ask(ctx, "DELETE", "/v1/credentials/"+c.ID, nil, nil, nil)
}
