package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/tools/serverconfig"
)

type exportCommand struct {
	remote
	passphrase
	Format     string `env:"-" default:"catalog" enum:"catalog,caddy,nginx" help:"catalog, or caddy or nginx for a configuration that serves the same addresses without Tallygate."`
	Members    bool   `env:"-" help:"Also write the members of each organization, with their roles."`
	File       string `short:"f" env:"-" predictor:"file" help:"Read a catalog file or backup instead of asking a node." placeholder:"FILE"`
	BaseDomain string `name:"base-domain" default:"gateway.localhost" help:"With --file: the --base-domain of the nodes." placeholder:"NAME"`
}

func (c *exportCommand) Run(ctx context.Context, env *environment) error {
	if c.Members && c.Format != "catalog" {
		return usage("--members is only for the format catalog")
	}

	var out bytes.Buffer
	if err := c.write(ctx, &out); err != nil {
		return err
	}
	if c.Format != "catalog" {
		for _, d := range serverconfig.Differences(out.String()) {
			fmt.Fprintln(env.stderr, "tallygate:", d)
		}
	}
	_, err := out.WriteTo(env.stdout)
	return err
}

func (c *exportCommand) write(ctx context.Context, w io.Writer) error {
	if c.File == "" {
		format := c.Format
		if c.Members {
			format = wire.MembersFormat
		}

		answer, err := c.send(ctx, "GET", "/v1/export", url.Values{"format": {format}}, nil)
		if refused, ok := errors.AsType[*api.Error](err); ok && c.Members && refused.Status == http.StatusBadRequest {
			return otherVersion("the node can't export members")
		}
		var dial *net.OpError
		if errors.Is(err, errNoNode) || errors.As(err, &dial) {
			return fmt.Errorf("%w. If all nodes are off, use --file with a catalog file or backup", err)
		}
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if c.Format != "catalog" && answer.Header.Get("Content-Type") == "application/yaml" {
			return otherVersion("the node sent its catalog instead of a configuration")
		}
		_, err = io.Copy(w, answer.Body)
		return err
	}
	view, err := c.readFile()
	if err != nil {
		return err
	}
	base, _, _ := strings.Cut(c.BaseDomain, ",")
	t, err := table.Build(view, table.Options{BaseDomain: base})
	if err != nil {
		return usage("--base-domain: %v", err)
	}
	for _, text := range t.ExportWarnings(nil) {
		fmt.Fprintln(c.warnings, "warning:", text)
	}
	if c.Format == "catalog" {
		for _, text := range append(document.ErasureWarnings(view), filter.ExportWarnings(view)...) {
			fmt.Fprintln(c.warnings, "warning:", text)
		}
		return document.ExportWith(view, w, document.ExportOptions{Members: c.Members, RoutesOf: table.RoutesByPrecedence})
	}
	return serverconfig.Write(ctx, w, t, serverconfig.Options{Format: c.Format, TokenServer: container.TokenServers(http.DefaultTransport)})
}

// readFile returns the catalog in a backup or catalog file.
func (c *exportCommand) readFile() (*catalog.View, error) {
	// Open the file once and stream it, because a backup may be large, and the file may be a pipe.
	f, err := os.Open(c.File)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	in := bufio.NewReader(f)
	if start, _ := in.Peek(in.Size()); backup.Is(start) {
		return c.readBackup(in)
	}

	data, err := io.ReadAll(in)
	if err != nil {
		return nil, err
	}
	store := catalog.NewStore()
	doc, _ := document.Parse(filepath.Base(c.File), data)
	if !c.Members {
		for i := range doc.Organizations {
			doc.Organizations[i].Members = nil // their users may exist only on the nodes
		}
	}
	plan, problems := doc.Plan(store.View(), document.PlanOptions{
		NewID: catalog.NewID, Now: time.Now().UTC(), Actor: catalog.Actor{Kind: "node", Operator: true},
	})
	if len(problems) > 0 {
		return nil, errors.Join(slicesx.Map(problems, func(p *document.Problem) error { return p })...)
	}
	for _, cmd := range plan.Commands(0, catalog.NewID) {
		result, _ := store.Apply(cmd)
		for _, e := range result.Errors {
			return nil, fmt.Errorf("%s: %w", c.File, e)
		}
	}
	return store.View(), nil
}

// readBackup returns the catalog in a backup, without reading its statistics.
func (c *exportCommand) readBackup(file *bufio.Reader) (*catalog.View, error) {
	secret, former, err := c.read(storedPassphrase)
	if err != nil {
		return nil, err
	}
	content, err := catalogOfBackup(file, secret)
	if err != nil {
		return nil, explainPassphrase(err, secret)
	}

	b, err := backup.Read(bytes.NewReader(content), secret)
	if errors.Is(err, keys.ErrPassphrase) && former != secret {
		b, err = backup.Read(bytes.NewReader(content), former)
	}
	if err != nil {
		return nil, explainPassphrase(err, secret)
	}
	return b.View(), nil
}

// catalogOfBackup returns the part of a backup that [backup.Read] takes.
func catalogOfBackup(file *bufio.Reader, secret string) ([]byte, error) {
	if !backup.IsFull(file) {
		return io.ReadAll(file)
	}
	full, err := backup.OpenFull(file, secret)
	if err != nil {
		return nil, err
	}
	return full.Catalog, nil
}
