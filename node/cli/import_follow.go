package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/transfer/imports"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/node/internal/tail"
	"github.com/tallygate/tallygate/routing/accesslog"
)

// --follow sends the new lines of a log in short requests, which together are one import. It stores no position: after a
// restart it sends the file again, and the IDs of the lines let them count once.

const (
	// followPause is the time between two looks at the log, and between two attempts while the node is away.
	followPause = time.Second
	// followTimeout limits a request. The node itself waits up to 30 s for a full spool.
	followTimeout = 2 * time.Minute

	// A request has up to maxFollowed bytes of new lines. Up to maxContext of the lines before them show the node which
	// downloads and pulls they continue.
	maxFollowed = 4 << 20
	maxContext  = 1 << 20
)

// follower imports a growing log.
type follower struct {
	*importCommand
	env *environment
	log *tail.Tail

	sent   []byte          // the last lines that the node has confirmed
	state  wire.Import     // after the last request
	warned map[string]bool // by message
}

// follow imports all files but the first, and then follows that one until ctx ends.
func (c *importCommand) follow(ctx context.Context, env *environment, format accesslog.Format) error {
	name := c.Files[0]
	if err := checkFollowed(name); err != nil {
		return err
	}
	log, err := tail.Open(name) // before it can be rotated
	if err != nil {
		return err
	}
	defer log.Close()

	log.OnLoss = func() {
		fmt.Fprintf(env.stderr, "warning: %s was truncated before all lines were read; import its rotated copy\n", name)
	}
	if err := c.importRotated(ctx, env, format); err != nil {
		return err
	}

	fmt.Fprintf(env.stderr, "following %s; stop with Ctrl-C\n", name)
	f := &follower{importCommand: c, env: env, log: log, warned: map[string]bool{}}
	if err := f.run(ctx); ctx.Err() == nil {
		return err
	}

	if f.state.ID == "" {
		return nil
	}
	f.state.Errors, f.state.Warnings = nil, nil // they were printed as they came
	return c.printImport(env, f.state)
}

// checkFollowed returns an error unless a file is one that a server can append lines to.
func checkFollowed(name string) error {
	const rule = "--follow needs the log that the server writes to as the first file"
	info, err := os.Stat(name)
	if name == "-" || err == nil && !info.Mode().IsRegular() {
		return usage("%s, not a folder or a pipe", rule)
	}

	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()

	head, _ := io.ReadAll(io.LimitReader(f, 4)) // the next read has the same error
	if imports.IsCompressed(head) {
		return usage("%s, but %s is compressed", rule, name)
	}
	return nil
}

// importRotated imports the files after the first.
func (c *importCommand) importRotated(ctx context.Context, env *environment, format accesslog.Format) error {
	if len(c.Files) == 1 {
		return nil
	}

	found, err := findImportFiles(env, c.Files, format)
	if err != nil {
		return err
	}
	for _, name := range found.others {
		if name != c.Files[0] {
			fmt.Fprintf(env.stderr, "skipped, because it isn't an access log in a known format: %s\n", name)
		}
	}

	// The followed log is among them, so that downloads and equal lines across its last rotation count as in one file.
	if len(found.logs) == 0 {
		return nil
	}
	return c.importLogs(ctx, env, found.logs)
}

// run sends new lines until ctx ends, or the node refuses them.
func (f *follower) run(ctx context.Context) error {
	for {
		lines, err := f.log.Read(maxFollowed)
		if err != nil {
			return err
		}
		if len(lines.Text) > 0 {
			if err := f.deliver(ctx, lines); err != nil {
				return err
			}
		}

		if isBehind := len(lines.Text) > maxFollowed/2; !isBehind {
			if err := pause(ctx, followPause); err != nil {
				return err
			}
		}
	}
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// deliver sends lines until the node has stored them.
func (f *follower) deliver(ctx context.Context, lines tail.Lines) error {
	for attempt := 0; ; attempt++ {
		err := f.send(ctx, lines)
		refusal, isRefused := errors.AsType[*importRefusal](err)
		_, isUsage := errors.AsType[*usageError](err)

		switch {
		case err == nil && attempt > 0:
			fmt.Fprintln(f.env.stderr, "the node takes lines again")
			return nil
		case err == nil, ctx.Err() != nil, isUsage, isRefused && !refusal.temporary:
			return err
		case attempt == 0:
			fmt.Fprintf(f.env.stderr, "warning: %v; trying again until it works\n", err)
		}

		if err := errors.Join(pause(ctx, followPause), f.log.Check()); err != nil {
			return err
		}
	}
}

// send sends lines once, and prints their problems.
func (f *follower) send(ctx context.Context, lines tail.Lines) error {
	ctx, cancel := context.WithTimeout(ctx, followTimeout)
	defer cancel()

	query := f.query()
	query.Set(wire.AppendParam, f.state.ID)
	query.Set(wire.ContextParam, strconv.Itoa(bytes.Count(f.sent, []byte("\n"))))
	body := slices.Concat(f.sent, lines.Text)

	resp, err := f.do(ctx, http.MethodPost, f.path(), query, bytes.NewReader(body), "Content-Type", wire.ImportMedia)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	i, err := readImport(resp)
	switch {
	case err != nil:
		return err
	case i.Status != imports.Done && resp.StatusCode == http.StatusOK:
		return &importRefusal{message: "the import " + i.ID + " was aborted"}
	case i.Status != imports.Done:
		return errors.New("the node can't store the lines right now")
	}

	if i.ID != f.state.ID {
		fmt.Fprintf(f.env.stderr, "the lines go to the import %s\n", i.ID)
	}
	f.state, f.sent = i, lastLines(body, maxContext)
	f.printProblems(lines.First)
	return nil
}

// lastLines returns the whole lines in the last bytes of a text.
func lastLines(text []byte, limit int) []byte {
	if len(text) <= limit {
		return text
	}
	_, lines, _ := bytes.Cut(text[len(text)-limit:], []byte("\n"))
	return lines
}

// printProblems prints the errors of the last request, whose first line has a number in its file, and new warnings.
func (f *follower) printProblems(first int64) {
	for _, l := range f.state.Errors {
		l.Line += first - 1
		printImportLog(f.env.stderr, l)
	}

	for _, l := range f.state.Warnings {
		if !f.warned[l.Message] {
			f.warned[l.Message] = true
			printImportLog(f.env.stderr, l)
		}
	}
}
