package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"

	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

type applyCommand struct {
	remote
	forceFlag
	File   string `short:"f" required:"" env:"-" predictor:"file" help:"Catalog file, or - for standard input." placeholder:"FILE"`
	Format string `env:"-" default:"catalog" enum:"catalog,manifest" help:"Format of the file: catalog, or manifest for a gateway manifest."`
	Owner  string `env:"-" help:"Owner of entries that don't specify one. Default for manifests: default." placeholder:"OWNER"`
	Prune  bool   `env:"-" help:"For owners in the file, also delete objects that are not in it."`
	DryRun bool   `env:"-" help:"Show the changes without applying them."`
}

func (c *applyCommand) Run(ctx context.Context, env *environment) error {
	c.insists = c.insistence(env)
	name, data, err := c.read(env.stdin)
	refused, _ := errors.AsType[*api.Error](err)
	isTooLarge := refused != nil && refused.Status == http.StatusRequestEntityTooLarge
	if isTooLarge && c.nonOperator(ctx) != nil {
		return wire.FileTooLarge(wire.MaxOwnersBytes)
	}
	if err != nil {
		return err
	}
	if len(bytes.TrimSpace(bytes.TrimPrefix(data, []byte("\uFEFF")))) == 0 {
		return fmt.Errorf("%s is empty, so nothing was applied; check the command or editor that wrote it", name)
	}

	query := url.Values{
		"name": {name}, "format": {c.Format}, "owner": {c.Owner},
		"prune": {strconv.FormatBool(c.Prune)}, "dry_run": {strconv.FormatBool(c.DryRun)},
	}
	if isTerminal(env.stderr) {
		query.Set("progress", "true")
	}
	if isTerminal(env.stdout) && os.Getenv("NO_COLOR") == "" { // https://no-color.org
		query.Set("color", "true")
	}
	var header []string
	if len(data) > 1<<20 {
		// Only the node knows this user's size limit, so let it refuse the file before the upload begins. A refusal during the
		// upload could surface as a broken pipe.
		header = []string{"Expect", "100-continue"}
	}
	ctx, done := watching(ctx, env, "applying")
	answer, err := c.send(ctx, "POST", "/v1/apply", query, bytes.NewReader(data), header...)
	done()
	if err != nil {
		return withOutcome(err)
	}
	defer answer.Body.Close()
	if _, err := io.Copy(env.stdout, answer.Body); err != nil {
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
	case !ok || len(refused.Errors) == 0:
		return err
	case refused.Title == wire.PartlyApplied:
		return errors.Join(err, errors.New("apply the file again to continue"))
	}
	return errors.Join(err, errors.New("nothing was applied"))
}

// read returns the name and the content of the file, unless it is too large for any node.
func (c *applyCommand) read(stdin io.Reader) (name string, data []byte, err error) {
	name, in, size := "stdin", stdin, int64(-1)
	if c.File != "-" {
		file, err := os.Open(c.File)
		if err != nil {
			return "", nil, err
		}
		defer file.Close()
		name, in = filepath.Base(c.File), file
	}
	if file, ok := in.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			size = info.Size()
		}
	}
	data, err = wire.ReadFile(in, size, wire.MaxApplyBytes)
	return name, data, err
}
