package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/accesslog"
)

type importCommand struct {
	remote
	Files   []string `arg:"" name:"file" predictor:"file" help:"Access logs or a folder of them, files with one JSON event per line, or exports of events as CSV or Parquet. Text can be compressed with gzip or zstd. - reads standard input."`
	Owner   string   `env:"-" help:"Organization or user that the events belong to. Required unless --package names it." placeholder:"OWNER"`
	Package string   `env:"-" xor:"target" help:"Package for all events: OWNER/NAME or OWNER/TYPE/NAME, or its name or ID with --owner. For an access log, its routes apply whatever the host. Default: the owner's routes, $$package or $$tracking_pixel in each JSON event, or the columns of a CSV file." placeholder:"PACKAGE"`
	Pixel   string   `env:"-" xor:"target" help:"Name or ID of the tracking pixel for all events." placeholder:"PIXEL"`
	DryRun  bool     `env:"-" xor:"dry" help:"Show what would count, and store nothing."`
	Key     string   `env:"-" help:"Idempotency key for a file of events. Importing it again with the same key resumes an interrupted import and never counts events twice. Default: the SHA-256 of the decompressed file; none for standard input." placeholder:"KEY"`

	Domain    string `env:"-" group:"Access logs" help:"Domain whose routes apply to all lines, if the log has no host or another one." placeholder:"DOMAIN"`
	Server    string `env:"-" group:"Access logs" help:"Name of the server that wrote the log, so that equal lines of several servers all count. Always use the same name for a server." placeholder:"NAME"`
	Redirects string `env:"-" group:"Access logs" enum:",all,none" default:"" help:"Which redirects are downloads: all or none. Default: temporary ones that don't lead to the same host." placeholder:"WHICH"`
	LogFormat string `env:"-" group:"Access logs" xor:"described" help:"nginx's log_format, in single quotes, if the format isn't recognized." placeholder:"FORMAT"`
	Fields    string `env:"-" group:"Access logs" xor:"described" help:"Names of JSON fields that aren't recognized, such as time=started,path=request.url,status=code." placeholder:"FIELD=NAME,..."`
	Follow    bool   `env:"-" group:"Access logs" xor:"dry" help:"Keep importing the lines that are added to the file with the shortest name, also after it is rotated. The other files are imported once."`

	output
}

func (c *importCommand) Run(ctx context.Context, env *environment) error {
	format, err := accesslog.NewFormat(c.LogFormat, c.Fields)
	if err != nil {
		return usage("%v", err)
	}
	if err := c.requireOwner(); err != nil {
		return err
	}
	if c.Follow {
		return c.follow(ctx, env, format)
	}
	if err := c.resolveTarget(ctx); err != nil {
		return err
	}

	found, err := findImportFiles(env, c.Files, format)
	if err != nil {
		return err
	}
	if c.Key != "" && len(found.others) > 1 {
		return usage("--key is for one file of events; leave it out, or import the files one by one")
	}

	var errs []error
	if len(found.logs) > 0 {
		i, status, err := c.sendLogs(ctx, env, found.logs)
		if err == nil {
			err = c.conclude(env, i, status)
		}
		errs = append(errs, err)
	}
	for _, name := range found.others {
		if ctx.Err() != nil {
			break
		}
		err := c.importFile(ctx, env, name)
		if err != nil && len(c.Files) > 1 {
			err = fmt.Errorf("%s: %w", name, err)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// importFile imports a file of events, or a pipe, whose format the node finds out.
func (c *importCommand) importFile(ctx context.Context, env *environment, name string) (err error) {
	body := io.NopCloser(env.stdin)
	if name != "-" {
		if body, err = os.Open(name); err != nil {
			return err
		}
	}
	defer body.Close()

	var file *io.SectionReader // nil for a pipe
	from, size := io.Reader(body), int64(-1)
	if f, ok := body.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			// A log may grow during the import. Fix its size here, so that the idempotency key covers exactly the
			// bytes that are sent.
			file = io.NewSectionReader(f, 0, info.Size())
			from, size = wholeFile{file}, file.Size()
		}
	}

	isParquet, from := sniffParquet(file, from)
	if isParquet {
		var lines *parquetLines
		if lines, err = parquetAsLines(file, from); err != nil {
			return err
		}
		defer func() { err = cmp.Or(lines.failure(), err) }()
		from, size = lines, -1
	}

	key := c.Key
	header := []string{"Content-Type", wire.ImportMedia}
	if file != nil && key == "" && !isParquet && !c.DryRun { // the rows of an export have IDs, and never count twice
		var earlier []string
		if key, earlier, err = c.keys(ctx, file); err != nil {
			return err
		}
		if len(earlier) > 0 {
			header = append(header, wire.ContinuesHeader, strings.Join(earlier, ","))
		}
	}
	if key != "" {
		header = append(header, wire.KeyHeader, key)
	}

	watched, bar := sending(env, from, size, "importing")
	defer bar.Clear() //nolint:errcheck // fails only if the terminal is closed

	i, status, err := c.upload(ctx, env, watched, header...)
	if err != nil {
		return err
	}

	if name == "-" && i.AccessLog && status == http.StatusBadRequest {
		fmt.Fprintln(env.stderr, "a pipe may pause for a minute at most; for a growing log, use --follow with its file")
	}
	return c.conclude(env, i, status)
}

// path returns the path of the API for the command's target.
func (c *importCommand) path() string {
	owner := url.PathEscape(c.Owner)
	switch {
	case c.Package != "":
		return packageImportPath(c.Owner, c.Package)
	case c.Pixel != "":
		return "/v2/tracking-pixels/" + owner + "/" + url.PathEscape(c.Pixel) + "/import"
	}
	return "/v2/" + owner + "/import"
}

// query returns the parameters for the flags that are set.
func (c *importCommand) query() url.Values {
	query := url.Values{}
	for name, value := range map[string]string{
		wire.DomainParam:    c.Domain,
		wire.ServerParam:    c.Server,
		wire.RedirectsParam: c.Redirects,
		wire.LogFormatParam: c.LogFormat,
		wire.FieldsParam:    c.Fields,
	} {
		if value != "" {
			query.Set(name, value)
		}
	}

	if c.DryRun {
		query.Set(wire.DryRunParam, "true")
	}
	return query
}

// upload sends a body, and waits until reports include its events. status is the HTTP status code of the response.
func (c *importCommand) upload(ctx context.Context, env *environment, body io.Reader, header ...string) (i wire.Import, status int, err error) {
	watching, done := watching(ctx, env, "adding to reports")
	defer done()

	query := c.query()
	query.Set("progress", "true")
	resp, err := c.do(watching, http.MethodPost, c.path(), query, body, header...)

	switch {
	case err != nil && ctx.Err() != nil:
		return i, 0, errors.New("import interrupted: " + resume)
	case closedByNode(err):
		return i, 0, errors.New("the node closed the connection during the import: " + resume)
	case err != nil:
		return i, 0, err
	}
	defer resp.Body.Close()

	i, err = readImport(resp)
	return i, resp.StatusCode, err
}

// conclude prints the result of an import, and returns the error of the command.
func (c *importCommand) conclude(env *environment, i wire.Import, status int) error {
	if err := c.printImport(env, i); err != nil {
		return err
	}
	return failureOf(i, status)
}

const resume = "run the same command again to continue; no event is counted twice"

// wholeFile is a reader that fails if its file shrinks, so that a partial upload isn't recorded as an import of the whole file.
type wholeFile struct{ file *io.SectionReader }

func (w wholeFile) Read(p []byte) (int, error) {
	n, err := w.file.Read(p)
	if at, _ := w.file.Seek(0, io.SeekCurrent); errors.Is(err, io.EOF) && at < w.file.Size() {
		err = errors.New("the file got shorter during the import; if it is a log that was rotated, import the rotated copy")
	}
	return n, err
}
