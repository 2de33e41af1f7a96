package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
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
	DryRun bool     `env:"-" help:"Show the changes without applying them. A token needs only the scope read for this."`

	ExitCode bool   `env:"-" help:"With --dry-run: exit with 3 if there are changes, and with 1 if the file has errors or would be refused."`
	Output   string `env:"-" short:"o" default:"text" enum:"text,json,yaml" help:"Output format: text, json or yaml."`
}

// errChanges is returned if apply --exit-code finds changes. It isn't printed.
var errChanges = errors.New("the catalog differs from the file")

func (c *applyCommand) Run(ctx context.Context, env *environment) error {
	if c.ExitCode && !c.DryRun {
		return usage("--exit-code requires --dry-run")
	}

	c.insists = c.insistence(env)
	up, err := c.upload(ctx, env)
	if err != nil {
		return errors.Join(withOutcome(err), c.printRefusal(env, err))
	}

	query := url.Values{
		"owner": {c.Owner},
		"prune": {strconv.FormatBool(c.Prune)}, "dry_run": {strconv.FormatBool(c.DryRun)},
	}
	maps.Copy(query, up.query)
	if c.needsPlan() {
		query.Set("output", "json")
	}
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
		return errors.Join(withOutcome(err), c.printRefusal(env, err))
	}
	defer answer.Body.Close()

	plan, err := c.readPlan(answer)
	if err != nil {
		return err
	}
	if err := c.print(env, plan); err != nil {
		return err
	}

	if c.DryRun {
		fmt.Fprintln(env.stderr, "dry run: nothing was applied")
	}
	switch {
	case c.ExitCode && plan.Refused:
		return errors.New("the file would be refused, because it breaks downloads; correct it, or add --force")
	case c.ExitCode && len(plan.Changes) > 0:
		return errChanges
	}
	return nil
}

// needsPlan reports whether the command needs more than the text of the changes.
func (c *applyCommand) needsPlan() bool { return c.ExitCode || c.Output != "text" }

// readPlan reads the node's response. Without [applyCommand.needsPlan], only the plan's text is set.
func (c *applyCommand) readPlan(answer *http.Response) (*wire.Plan, error) {
	outcome := "the file was applied"
	if c.DryRun {
		outcome = "nothing was applied"
	}

	body, err := io.ReadAll(answer.Body)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s, but the node's response is incomplete: %w", outcome, err)
	case !c.needsPlan():
		return &wire.Plan{Diff: string(body)}, nil
	case mediaType(answer) != "application/json":
		return nil, otherVersion("the node can't report changes for --output or --exit-code (" + outcome + ")")
	}

	var plan wire.Plan
	if err := json.Unmarshal(body, &plan); err != nil {
		return nil, fmt.Errorf("%s, but the node's response is invalid: %w", outcome, err)
	}
	return &plan, nil
}

func (c *applyCommand) print(env *environment, plan *wire.Plan) error {
	if c.Output != "text" {
		return output{c.Output}.encode(env.stdout, plan)
	}

	inColor := isTerminal(env.stdout) && os.Getenv("NO_COLOR") == "" // https://no-color.org
	return printPlan(env.stdout, strings.NewReader(plan.Text()), inColor)
}

// printRefusal writes the errors of a file for programs, which can then show them at their lines.
func (c *applyCommand) printRefusal(env *environment, err error) error {
	refused, ok := errors.AsType[*api.Error](err)
	if c.Output == "text" || !ok || len(refused.Errors) == 0 {
		return nil
	}
	return output{c.Output}.encode(env.stdout, map[string]any{"refused": true, "errors": refused.Errors})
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
