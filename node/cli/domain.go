package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/node/certificates/certinfo"
	"github.com/tallygate/tallygate/routing/address"
	"github.com/tallygate/tallygate/routing/domains"
)

type domainAddCommand struct {
	remote
	Name  string `arg:"" help:"Domain name, such as get.acme.org."`
	Owner string `required:"" env:"-" help:"Organization or user that owns the domain." placeholder:"OWNER"`
}

func (c *domainAddCommand) Run(ctx context.Context, env *environment) error {
	var s domains.Status
	if err := c.ask(ctx, "POST", "/v1/domains", nil, map[string]string{"owner": c.Owner, "name": c.Name}, &s); err != nil {
		return err
	}
	return printDomain(env.stdout, &s)
}

type domainListCommand struct {
	remote
	Owner string `env:"-" help:"Show only domains of this organization or user." placeholder:"OWNER"`
	output
}

func (c *domainListCommand) Run(ctx context.Context, env *environment) error {
	all, err := c.domains(ctx, "", c.Owner)
	if err != nil {
		return err
	}
	return list(c.output, env.stdout, all, "DOMAIN,OWNER,STATE,CERTIFICATE,DETAILS", func(s domains.Status) []any {
		return []any{s.Name, s.Owner, s.State, s.Certificate.State, s.Summary}
	})
}

type domainCheckCommand struct {
	remote
	Name  string `arg:"" help:"Domain name, such as get.acme.org."`
	Owner string `env:"-" help:"Check only the claim of this organization or user." placeholder:"OWNER"`
	output
}

func (c *domainCheckCommand) Run(ctx context.Context, env *environment) error {
	c.changing = true
	list, err := c.domains(ctx, c.Name, c.Owner)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return fmt.Errorf("domain %s not found, or you don't have access to it; add it with: tallygate domain add %s --owner OWNER", c.Name, c.Name)
	}
	for i := range list {
		if err := c.ask(ctx, "POST", "/v1/domains/"+url.PathEscape(list[i].ID)+"/check", nil, nil, &list[i]); err != nil {
			return err
		}
	}
	if c.Output != "table" {
		return c.encode(env.stdout, list)
	}
	for i := range list {
		if err := printDomain(env.stdout, &list[i]); err != nil {
			return err
		}
	}
	return nil
}

type domainRemoveCommand struct {
	remote
	Name  string `arg:"" help:"Domain name, such as get.acme.org."`
	Owner string `required:"" env:"-" help:"Organization or user that owns the domain." placeholder:"OWNER"`
}

func (c *domainRemoveCommand) Run(ctx context.Context, _ *environment) error {
	c.changing = true
	list, err := c.domains(ctx, c.Name, c.Owner)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return fmt.Errorf("%s has no domain %s", c.Owner, c.Name)
	}
	return c.ask(ctx, "DELETE", "/v1/domains/"+url.PathEscape(list[0].ID), nil, nil, nil)
}

// domains returns all claims of a domain by an owner. An empty name or owner matches all.
func (c *remote) domains(ctx context.Context, name, owner string) (all []domains.Status, err error) {
	query := url.Values{"per_page": {"1000"}, "name": {name}, "owner": {owner}}

	for {
		var page struct{ Results []domains.Status }
		if err := c.ask(ctx, "GET", "/v1/domains", query, nil, &page); err != nil {
			return nil, err
		}
		all = append(all, page.Results...)
		if len(page.Results) < 1000 {
			return all, nil
		}
		last := page.Results[len(page.Results)-1]
		query.Set("after", last.Name+" "+last.Owner)
	}
}

// printDomain prints the status of a claim and what to do next.
func printDomain(out io.Writer, s *domains.Status) error {
	name := s.Name
	if s.Shown != "" {
		name += " (" + s.Shown + ")"
	}
	fmt.Fprintf(out, "%s (owner %s): %s\n%s\n", name, s.Owner, s.State, s.Summary)
	if s.Todo != "" {
		fmt.Fprintln(out, s.Todo)
	}
	fmt.Fprintln(out)
	err := list(output{"table"}, out, s.Records, "TYPE,NAME,VALUE,FOUND", func(r domains.Record) []any {
		return []any{r.Type, r.Name, r.Value, cmp.Or(string(r.Outcome), "-")}
	})
	if err != nil {
		return err
	}
	for _, r := range s.Records {
		if r.Note != "" {
			fmt.Fprintln(out, r.Type+": "+r.Note+".")
		}
	}
	if only := address.ReachOf(s.Target).Only(); only != "" && len(s.Records) > 0 {
		fmt.Fprintln(out, s.Target, "works", only, "until you set the gateway's address with `tallygate setup`.")
	}
	fmt.Fprintln(out, "\nCertificate:", s.Certificate.Text)
	if s.CheckedAt != nil {
		fmt.Fprint(out, "Checked at ", s.CheckedAt.UTC().Format(time.RFC3339))
		if s.NextCheckAt != nil {
			fmt.Fprint(out, ", next check at ", s.NextCheckAt.UTC().Format(time.RFC3339))
		}
		fmt.Fprintln(out, ".")
	}
	_, err = fmt.Fprintln(out)
	return err
}

type certificateSetCommand struct {
	remote
	Domain string `required:"" env:"-" help:"Domain of the certificate, or a wildcard such as *.get.acme.org." placeholder:"NAME"`
	Cert   string `required:"" env:"-" help:"PEM certificate chain, starting with the certificate of the domain." placeholder:"FILE"`
	Key    string `required:"" env:"-" help:"Unencrypted PEM private key for --cert." placeholder:"FILE"`
}

func (c *certificateSetCommand) Run(ctx context.Context, env *environment) error {
	in := wire.NewCertificate{Domain: c.Domain}
	for _, part := range []struct {
		file string
		into *string
	}{{c.Cert, &in.Certificate}, {c.Key, &in.Key}} {
		data, err := os.ReadFile(part.file)
		if err != nil {
			return err
		}
		*part.into = text.Secret(data)
	}
	var set certinfo.Info
	if err := c.ask(ctx, "POST", "/v1/certificates", nil, in, &set); err != nil {
		return err
	}
	if set.Warning != "" {
		fmt.Fprintln(env.stderr, "tallygate: warning:", set.Warning)
	}
	return printServed(env, &set)
}

// printServed prints which certificate clients get now. Nodes are named if one of them serves a certificate other than the new
// one.
func printServed(env *environment, c *certinfo.Info) error {
	until := c.NotAfter.Format("2006-01-02 15:04 MST")
	if !slices.ContainsFunc(c.Nodes, func(s certinfo.Served) bool { return !s.Current }) {
		_, err := fmt.Fprintf(env.stdout, "%s now uses certificate %s, valid until %s\n", c.Domain, c.Serial, until)
		return err
	}
	fmt.Fprintf(env.stdout, "certificate %s for %s is stored, valid until %s, but not every node serves it:\n", c.Serial, c.Domain, until)
	for _, s := range c.Nodes {
		fmt.Fprintf(env.stdout, "node %s %s\n", s.Node, s.Text)
	}
	return nil
}

type certificateListCommand struct {
	remote
	output
}

func (c *certificateListCommand) Run(ctx context.Context, env *environment) error {
	var answer struct {
		Certificates []certinfo.Info `json:"certificates"`
	}
	if err := c.ask(ctx, "GET", "/v1/certificates", nil, nil, &answer); err != nil {
		return err
	}
	return list(c.output, env.stdout, answer.Certificates, "DOMAIN,OWNER,SOURCE,EXPIRES,STATE", func(cert certinfo.Info) []any {
		expires, state := "-", cert.Problem
		if !cert.NotAfter.IsZero() {
			expires = cert.NotAfter.Format("2006-01-02 15:04")
		}
		if state == "" {
			state = "served"
			if cert.Warning != "" {
				state += "; " + cert.Warning
			}
		}
		return []any{cert.Domain, cmp.Or(cert.Owner, "(operator)"), cert.Kind, timeCell{cert.NotAfter, expires}, state}
	})
}

type certificateRenewCommand struct {
	remote
	Domain string `arg:"" help:"Domain of the certificate, as shown by certificate list."`
	Revoke bool   `env:"-" help:"Also revoke the old certificate. Use this if its private key may be compromised."`
}

func (c *certificateRenewCommand) Run(ctx context.Context, env *environment) error {
	var renewed certinfo.Info
	if err := c.ask(ctx, "POST", "/v1/certificates/"+url.PathEscape(c.Domain)+"/renew", nil, wire.Renewal{Revoke: c.Revoke}, &renewed); err != nil {
		return err
	}
	if renewed.Serial == "" {
		_, err := fmt.Fprintf(env.stdout, "the certificate for %s is revoked; it isn't renewed, so there is no new one\n", renewed.Domain)
		return err
	}
	return printServed(env, &renewed)
}

type certificateDeleteCommand struct {
	remote
	Domain string `arg:"" help:"Domain of the certificate, as shown by certificate list."`
}

func (c *certificateDeleteCommand) Run(ctx context.Context, _ *environment) error {
	return c.ask(ctx, "DELETE", "/v1/certificates/"+url.PathEscape(c.Domain), nil, nil, nil)
}
