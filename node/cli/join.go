//go:build cgo && unix

package cli

import (
	"context"
	"errors"

	"github.com/alecthomas/kong"

	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/join"
)

func (c *joinCommand) Run(ctx context.Context, env *environment) error {
	if isTerminal(env.stdin) {
		return usage("to join a cluster, run `tallygate add-node` on a member, and run its script here")
	}
	if c.Check {
		return checkConfig(ctx, env)
	}

	plan, err := join.ReadPlan(env.stdin)
	if err != nil {
		return err
	}
	return plan.Install(ctx, askSocket, env.stdout)
}

// checkConfig returns the errors that `tallygate run` would find in the config.yaml on standard input.
func checkConfig(ctx context.Context, env *environment) error {
	var file config.File
	settings, err := file.Load(env.stdin)
	if err != nil {
		return err
	}

	var g grammar
	parser, err := newParser(ctx, &g, &file, env, func(int) {})
	if err != nil {
		return err
	}
	if err := kong.Resolvers(settings).Apply(parser); err != nil {
		return err
	}
	if _, err := parser.Parse([]string{"run"}); err != nil {
		return err
	}

	g.Run.Join = nil // validating --join needs the cluster key, which is written only after this check has passed
	_, err = g.Run.Validate()
	return errors.Join(append(file.Mistakes(), err)...)
}
