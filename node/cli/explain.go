package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
)

type explainCommand struct {
	remote
	URL    string `arg:"" optional:"" help:"URL that a client requests, or an install command in quotes, such as 'docker pull get.acme.org/acme/rocket'."`
	Method string `env:"-" default:"GET" help:"HTTP method of the request. With --compare: GET or HEAD."`
	Client string `env:"-" help:"IP address, country code (CN) or network (AS64500) of the client, for routes with mirrors."`
	comparison
	output
}

func (c *explainCommand) Run(ctx context.Context, env *environment) error {
	switch {
	case c.Compare != "" && c.URL != "":
		return usage("give either a URL or --compare; to compare several files, name their folder, or pipe them to --compare -")
	case c.Compare != "":
		return c.compare(ctx, env)
	case c.comparison.hasFlags():
		return usage("--with, --second-name, --domain, --owner, --user-agent, --log-format and --fields need --compare FILE")
	case c.URL == "":
		return usage("missing URL; give one, or a list of URLs or an access log with --compare FILE")
	}

	err := c.explainAll(ctx, env.stdout)
	if needsOperator(err) {
		return c.explainOwn(ctx, env.stdout)
	}
	return err
}

func (c *explainCommand) query() url.Values {
	return url.Values{"url": {c.URL}, "method": {c.Method}, "client": {c.Client}}
}

// explainAll explains the URL with the routes of all owners.
func (c *explainCommand) explainAll(ctx context.Context, w io.Writer) error {
	query := c.query()
	if c.Output == "table" {
		query.Set("format", "text")
	}
	if c.Output == "yaml" {
		var explained json.RawMessage
		if err := c.ask(ctx, "GET", "/v1/explain", query, nil, &explained); err != nil {
			return err
		}
		return c.encode(w, explained)
	}
	return c.show(ctx, w, "GET", "/v1/explain", query, nil)
}

// explainOwn explains the URL with the routes of the user and of the user's organizations.
func (c *explainCommand) explainOwn(ctx context.Context, w io.Writer) error {
	caller, err := c.caller(ctx)
	if err != nil {
		return err
	}

	found := api.Explanation{Summary: "none of your routes serves this URL", Candidates: []api.Candidate{}}
	for _, owner := range append(ownersOf(caller), caller.GuestOf...) {
		var e api.Explanation
		if err := c.ask(ctx, "GET", "/v1/owners/"+url.PathEscape(owner)+"/explain", c.query(), nil, &e); err != nil {
			return err
		}
		if e.Owner == owner {
			found = e
			break
		}
		found.Verdict = cmp.Or(found.Verdict, e.Verdict) // some URLs belong to no owner, such as the status page
		found.NearestHosts = append(found.NearestHosts, e.NearestHosts...)
	}
	if found.Owner == "" && len(found.NearestHosts) > 0 {
		found.Summary += "; did you mean the host " + strings.Join(found.NearestHosts, " or ") + "?"
	}
	if c.Output != "table" {
		return c.encode(w, found)
	}

	lines := []string{found.Summary}
	if found.Location != "" {
		lines = append(lines, "→ "+found.Location)
	}
	if found.Counting != "" {
		lines = append(lines, "Counted as a download: "+found.Counting)
	}
	if found.Verdict != nil {
		lines = append(lines, found.Verdict.Line(found.Summary))
	}
	for _, route := range found.Candidates {
		lines = append(lines, fmt.Sprintf("  %s %s: %s", route.Kind, route.Pattern, route.Why))
	}
	_, err = fmt.Fprintln(w, slicesx.Join(lines, "\n", oneLine))
	return err
}
