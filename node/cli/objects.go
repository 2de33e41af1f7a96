package cli

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"strings"
)

// This file implements the commands get, create, update and delete. object_kinds.go lists what they work on.

type getCommand struct {
	remote
	output
	Kind  string   `arg:"" predictor:"kind" help:"Kind of object: package, domain, route, permission, pixel, collection, note, public-count, organization, organization-note, member, invitation, package-invitation, network, exclusion, erasure, import or audit."`
	Names []string `arg:"" optional:"" help:"Owner and name of the object: OWNER[/NAME] or OWNER [NAME]. Without a name, all objects are listed. You can leave out the owner before a package's name, or if you have only one organization."`
	Query []string `name:"query" help:"Filter for the list, such as type=docker or owner=acme. Can be repeated." placeholder:"NAME=VALUE"`
}

func (c *getCommand) Run(ctx context.Context, env *environment) error {
	kind, err := kindNamed(c.Kind)
	if err != nil {
		return err
	}

	mayLackOwner := len(kind.within) > 0 && len(c.Names) <= len(kind.within)
	if !mayLackOwner {
		return c.show(ctx, env, c.Names)
	}
	return c.tryWithOwner(ctx, c.Names, kind.packageWord() >= 0, func(words []string) error { return c.show(ctx, env, words) })
}

// show prints the object or list that words name.
func (c *getCommand) show(ctx context.Context, env *environment, words []string) error {
	t, err := parseTarget(c.Kind, words, listOrObject)
	if err != nil {
		return err
	}
	query, err := c.parseQuery()
	if err != nil {
		return err
	}
	if err := c.find(ctx, &t); err != nil {
		return err
	}

	if !t.one && t.kind.section == "packages" && c.forPeople(env.stdout) {
		return c.printPackages(ctx, env.stdout, t, query)
	}
	if !t.one {
		all, err := c.list(ctx, t.path, query)
		if err != nil {
			return t.missed(err)
		}
		return c.print(env.stdout, t.kind, all)
	}

	value, _, err := c.object(ctx, http.MethodGet, t.path, query, nil, "")
	if err != nil {
		return t.missed(err)
	}
	if c.Output != "table" {
		if value, err = c.withEntry(ctx, t, value); err != nil {
			return err
		}
	}
	return c.printWithAddresses(ctx, c.output, env.stdout, t, value)
}

func (c *getCommand) parseQuery() (url.Values, error) {
	query := url.Values{}
	for _, q := range c.Query {
		name, value, ok := strings.Cut(q, "=")
		if !ok {
			return nil, usage("--query %q: must be NAME=VALUE, such as type=docker", q)
		}
		query.Add(name, value)
	}
	return query, nil
}

type createCommand struct {
	remote
	output
	forceFlag
	File  string   `short:"f" help:"YAML or JSON file with the fields, or - for standard input." placeholder:"FILE"`
	Kind  string   `arg:"" predictor:"kind" help:"Kind of object: package, domain, route, permission, pixel, collection, note, public-count, organization, organization-note, member, invitation, package-invitation, network, exclusion or erasure."`
	Names []string `arg:"" optional:"" help:"Owner and fields of the object: OWNER[/NAME] FIELD=VALUE … Use FIELD:=JSON for values that are not text."`

	DryRun bool `env:"-" help:"Only show what an exclusion would take away."`
	Yes    bool `env:"-" help:"Erase a variable without asking. Required without a terminal."`
}

func (c *createCommand) Run(ctx context.Context, env *environment) error {
	c.changing, c.insists = true, c.insistence(env)
	words, fields, err := readFields(c.Names, c.File, env.stdin)
	if err != nil {
		return err
	}

	if owner, ok := fields["owner"].(string); ok && len(words) == 0 { // as in a catalog file
		words = []string{owner}
	}
	t, err := parseNewTarget(c.Kind, words, fields)
	if err != nil {
		return err
	}
	if t.kind.noCreate {
		return usage("%s is read-only", t.kind.names[0])
	}

	tidyFields(t.kind, fields)
	if len(t.words) > 0 && fields["owner"] == t.words[0] {
		delete(fields, "owner")
	}

	known, err := c.bodyFields(ctx, http.MethodPost, t)
	if err != nil {
		return err
	}
	asEntry := needsEntry(t.kind, known, fields)
	if !asEntry {
		if err := convertFields(t.kind, known, fields); err != nil {
			return err
		}
	}

	if err := c.find(ctx, &t); err != nil {
		return err
	}
	proceed, err := c.announce(ctx, env, t, fields)
	if err != nil || !proceed {
		return err
	}

	if asEntry {
		value, err := c.writeEntry(ctx, http.MethodPost, t, fields)
		if err != nil {
			return err
		}
		return c.printWithAddresses(ctx, c.output, env.stdout, t, value)
	}
	value, _, err := c.object(ctx, http.MethodPost, t.path, t.kind.createQuery, fields, "")
	if err != nil {
		return t.missed(err)
	}
	return c.printWithAddresses(ctx, c.output, env.stdout, t, value)
}

type updateCommand struct {
	remote
	output
	forceFlag
	File  string   `short:"f" help:"YAML or JSON file with the fields to change, or - for standard input." placeholder:"FILE"`
	Kind  string   `arg:"" predictor:"kind" help:"Kind of object: package, route, pixel, collection, note, organization, organization-note, member or network."`
	Names []string `arg:"" help:"Object and new values of its fields: OWNER/NAME FIELD=VALUE … Use FIELD:=JSON for values that are not text."`
}

// Run updates only the given fields. It never overwrites changes that others make to the
// remaining fields at the same time.
func (c *updateCommand) Run(ctx context.Context, env *environment) error {
	c.changing, c.insists = true, c.insistence(env)
	words, fields, err := readFields(c.Names, c.File, env.stdin)
	if err != nil {
		return err
	}

	t, err := parseTarget(c.Kind, words, objectOnly)
	if err != nil {
		return err
	}
	if t.kind.noCreate {
		return usage("%s is read-only", t.kind.names[0])
	}
	if t.kind.noUpdate {
		return usage("%s objects can't be updated; delete the object and create a new one", t.kind.names[0])
	}

	tidyFields(t.kind, fields)
	if len(fields) == 0 {
		return usage("no fields to change; add FIELD=VALUE, or a file with -f")
	}

	if err := c.find(ctx, &t); err != nil {
		return err
	}
	if c.File != "" {
		if err := c.dropUnchanged(ctx, t, fields); err != nil {
			return err
		}
	}

	value, err := c.change(ctx, t, fields)
	if err != nil {
		return err
	}
	return c.print(env.stdout, t.kind, value)
}

// change sets fields of an object, and returns the object.
func (c *remote) change(ctx context.Context, t target, fields map[string]any) (any, error) {
	known, err := c.bodyFields(ctx, http.MethodPut, t)
	if err != nil {
		return nil, err
	}
	if needsEntry(t.kind, known, fields) {
		return c.writeEntry(ctx, http.MethodPatch, t, fields)
	}

	if err := convertFields(t.kind, known, fields); err != nil {
		return nil, err
	}
	if t.kind.patch {
		value, _, err := c.object(ctx, http.MethodPatch, t.path, nil, fields, "")
		return value, t.missed(err)
	}
	return c.rewrite(ctx, t, fields)
}

// rewrite sets fields of an object that the API can only replace as a whole. It fails if the object changes in between.
func (c *remote) rewrite(ctx context.Context, t target, fields map[string]any) (any, error) {
	current, etag, err := c.object(ctx, http.MethodGet, t.path, nil, nil, "")
	if err != nil {
		return nil, t.missed(err)
	}

	merged, _ := current.(map[string]any)
	if p, ok := merged["package"].(map[string]any); ok {
		merged["package_id"] = p["id"] // updates of a pixel expect package_id
	}
	maps.Copy(merged, fields)

	value, _, err := c.object(ctx, http.MethodPut, t.path, nil, merged, etag)
	return value, err
}

type deleteCommand struct {
	remote
	Kind  string   `arg:"" predictor:"kind" help:"Kind of object: package, domain, route, permission, pixel, collection, note, public-count, organization, organization-note, member, invitation, package-invitation, network or exclusion."`
	Names []string `arg:"" help:"Object to delete: OWNER/NAME."`
}

func (c *deleteCommand) Run(ctx context.Context, _ *environment) error {
	c.changing = true
	t, err := parseTarget(c.Kind, c.Names, objectOnly)
	if err != nil {
		return err
	}
	if t.kind.noDelete {
		return usage("%s is read-only", t.kind.names[0])
	}

	if err := c.find(ctx, &t); err != nil {
		return err
	}
	_, _, err = c.object(ctx, http.MethodDelete, t.path, nil, nil, "")
	return t.missed(err)
}

// object sends a request to the public API. The value is nil if the response has no body.
func (c *remote) object(ctx context.Context, method, path string, query url.Values, in any, ifMatch string) (value any, etag string, err error) {
	header, err := c.askIf(ctx, ifMatch, method, path, query, in, &value)
	return value, header.Get("ETag"), err
}
