package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

type applyCommand struct {
	remote
	forceFlag
	Files  []string `name:"file" short:"f" type:"paths" sep:"none" required:"" env:"-" predictor:"file" help:"Catalog file, a folder of them, or - for standard input. Can be repeated." placeholder:"FILE"`
	More   []string `arg:"" optional:"" type:"paths" name:"more" env:"-" predictor:"file" help:"Further files, as the shell makes them of -f catalog/*.yaml."`
	Format string   `env:"-" default:"catalog" enum:"catalog,manifest" help:"Format of the file: catalog, or manifest for a gateway manifest."`
	Owner  string   `env:"-" help:"Owner of entries that don't specify one. Default for manifests: default." placeholder:"OWNER"`
	Prune  bool     `env:"-" help:"For owners in the file, also delete objects that are not in it."`
	DryRun bool     `env:"-" help:"Show the changes without applying them."`
}

func (c *applyCommand) Run(ctx context.Context, env *environment) error {
	c.insists = c.insistence(env)
	up, err := c.upload(ctx, env)
	if err != nil {
		return err
	}

	query := url.Values{
		"owner": {c.Owner},
		"prune": {strconv.FormatBool(c.Prune)}, "dry_run": {strconv.FormatBool(c.DryRun)},
	}
	maps.Copy(query, up.query)
	if isTerminal(env.stderr) {
		query.Set("progress", "true")
	}
	header := up.header
	if len(up.body) > 1<<20 {
		// Only the node knows this user's size limit, so let it refuse the file before the upload begins. A refusal during the
		// upload could surface as a broken pipe.
		header = append(header, "Expect", "100-continue")
	}
	ctx, done := watching(ctx, env, "applying")
	answer, err := c.send(ctx, "POST", "/v1/apply", query, bytes.NewReader(up.body), header...)
	done()
	if err != nil {
		return withOutcome(err)
	}
	defer answer.Body.Close()
	inColor := isTerminal(env.stdout) && os.Getenv("NO_COLOR") == "" // https://no-color.org
	if err := printPlan(env.stdout, answer.Body, inColor); err != nil {
		return err
	}

	if c.DryRun {
		fmt.Fprintln(env.stderr, "dry run: nothing was applied")
	}
	return nil
}

// withOutcome extends the error for a rejected file with whether any part of the file was applied.
func withOutcome(err error) error {
	refused, ok := errors.AsType[*api.Error](err)
	switch {
	case refusesSeveralFiles(err):
		return errors.New("nothing was applied, because the node takes only one file; upgrade it, or join the files with lines of ---")
	case !ok || len(refused.Errors) == 0:
		return err
	case refused.Title == wire.PartlyApplied:
		return errors.Join(err, errors.New("apply the file again to continue"))
	}
	return errors.Join(err, errors.New("nothing was applied"))
}

// planColors are the colors of a plan's lines, by their first character.
var planColors = map[byte]string{'+': "\x1b[32m", '-': "\x1b[31m", '~': "\x1b[33m"}

func printPlan(w io.Writer, plan io.Reader, inColor bool) error {
	if !inColor {
		_, err := io.Copy(w, plan)
		return err
	}

	text, err := io.ReadAll(plan)
	for line := range strings.Lines(string(text)) {
		fmt.Fprint(raw(w), planColors[line[0]])
		fmt.Fprint(w, line)
		fmt.Fprint(raw(w), "\x1b[0m")
	}
	return err
}
