package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"text/tabwriter"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/node/api"
)

type healthCommand struct {
	remote
	output
	Owner string `arg:"" optional:"" help:"Organization or user to check. Default: your only organization; for operators, all owners and nodes."`
	All   bool   `env:"-" help:"Also list all domains and origins with their state."`
}

func (c *healthCommand) Run(ctx context.Context, env *environment) error {
	owner, err := c.ownerOrDefault(ctx, c.Owner, "tallygate health OWNER")
	if err != nil {
		return err
	}

	path := "/v1/health"
	if owner != "" {
		path = "/v1/owners/" + url.PathEscape(owner) + "/health"
	}
	query := url.Values{}
	if !c.All {
		query.Set("problems", "true")
	}
	var h api.Health
	err = c.ask(ctx, "GET", path, query, nil, &h)
	if needsOperator(err) {
		return errors.New("only operators can check all owners and nodes; to check your own packages, run `tallygate health OWNER`")
	}
	if isNotFound(err) && owner != "" {
		return fmt.Errorf("owner %s not found, or you aren't a member; with access to single packages, their pages show their problems", owner)
	}
	if err != nil {
		return err
	}
	if h.NeedsAttention == nil { // don't report that all is healthy
		return otherVersion("the node sent no list of problems")
	}

	if c.Output != "table" {
		return c.encode(env.stdout, h)
	}
	for i, p := range h.NeedsAttention {
		if i > 0 {
			fmt.Fprintln(env.stdout)
		}
		fmt.Fprintf(env.stdout, "%s: %s\n  cause   %s\n  effect  %s\n  action  %s\n", p.Severity, p.Title, p.Cause, p.Effect, p.Action.Text)
	}
	hasNoProblems := len(h.NeedsAttention) == 0
	beforeNote := "\n"
	switch {
	case h.Incomplete:
		fmt.Fprintln(env.stdout, "Some checks didn't end in time. Try again in a moment.")
	case hasNoProblems && len(h.AbsentNodes) > 0:
		beforeNote = "" // the note that names these nodes is the first line
	case hasNoProblems:
		fmt.Fprintln(env.stdout, "All healthy.")
	}
	for _, note := range h.Notes {
		fmt.Fprintln(env.stdout, beforeNote+"note:", note)
	}

	if !c.All || len(h.Domains)+len(h.Origins) == 0 {
		return nil
	}
	fmt.Fprintln(env.stdout)
	w := tabwriter.NewWriter(env.stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "TYPE\tNAME\tSTATE\tOWNER\tDETAILS")
	for _, d := range h.Domains {
		fmt.Fprintf(w, "domain\t%s\t%s\t%s\t%s\n", d.Name, d.State, d.Owner, d.Summary)
	}
	for _, o := range h.Origins {
		fmt.Fprintf(w, "origin\t%s\t%s\t%s\t%s\n", o.Origin, o.State, text.Some(o.Owners, 3), originWords(&o))
	}
	return w.Flush()
}

func originWords(o *api.OriginHealth) string {
	words := "used by " + count(o.Packages, "package")
	if o.Collections > 0 {
		words += " and " + count(o.Collections, "collection")
	}
	if o.Since != nil {
		words += ", failing since " + time.Time(*o.Since).UTC().Format(time.RFC3339)
	}
	if o.Error != "" {
		words += ": " + o.Error
	}
	return words
}
