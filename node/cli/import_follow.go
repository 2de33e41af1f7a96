package cli

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/node/internal/tail"
	"github.com/tallygate/tallygate/routing/accesslog"
)

// --follow sends the new lines of a log in short requests, which together are one import. It stores no position: after a restart
// it sends the files again, and the lines' IDs keep them from being counted twice.

const (
	// followPause is the time between two checks of the log, and between two attempts while the node is unreachable.
	followPause = time.Second
	// followTimeout limits a request. The node itself waits up to 30 s for a full spool.
	followTimeout = 2 * time.Minute

	// A request carries up to maxFollowed bytes of new lines. It also repeats up to maxContext bytes of the preceding lines, so
	// that the node can tell which downloads and pulls the new lines continue. Rereading the context is work for the node, so
	// every contextPerPause bytes of context add one pause between requests.
	maxFollowed     = 4 << 20
	maxContext      = 1 << 20
	contextPerPause = 128 << 10
)

// follower imports a growing log.
type follower struct {
	*importCommand
	env    *environment
	format accesslog.Format
	log    *tail.Tail

	id     string          // of the import; empty before the first request
	state  *wire.Import    // after the last request with new lines, or nil
	warned map[string]bool // by message
}

// follow imports all files, and then the new lines of the current one until ctx ends.
func (c *importCommand) follow(ctx context.Context, env *environment, format accesslog.Format) error {
	name, err := followedFile(c.Files)
	if err != nil {
		return err
	}
	log, err := tail.Open(name) // before it can be rotated
	if err != nil {
		return err
	}
	defer log.Close()

	log.OnLoss = func() {
		fmt.Fprintf(env.stderr, "warning: %s was truncated, and its last lines may be missing; import its rotated copy, or use delaycompress in logrotate\n", name)
	}

	fmt.Fprintf(env.stderr, "following %s; stop with Ctrl-C\n", name)
	f := &follower{importCommand: c, env: env, format: format, log: log, warned: map[string]bool{}}
	if err := f.run(ctx); ctx.Err() == nil {
		return err
	}

	if f.state == nil {
		return nil
	}
	f.state.Errors, f.state.Warnings = nil, nil // they were printed as they came
	return c.printImport(env, *f.state)
}

// followedFile returns the log that the server writes to. That is the file with the shortest name, because rotation adds a suffix.
func followedFile(names []string) (string, error) {
	const rule = "--follow needs the log that the server writes to, and may get its rotated files"
	byLength := func(a, b string) int { return cmp.Compare(len(filepath.Base(a)), len(filepath.Base(b))) }
	name := slices.MinFunc(names, byLength)

	if slices.ContainsFunc(names, func(other string) bool { return other != name && byLength(other, name) == 0 }) {
		return "", usage("%s; to follow several logs, run a command for each; a log whose name has the date needs a link with a fixed name", rule)
	}
	if info, err := os.Stat(name); name == "-" || err == nil && !info.Mode().IsRegular() {
		return "", usage("%s, not a folder or a pipe", rule)
	}

	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()

	head, _ := io.ReadAll(io.LimitReader(f, 4)) // an error will occur again at the next read
	if imports.IsCompressed(head) {
		return "", usage("%s, but %s is compressed", rule, name)
	}
	return name, nil
}

// run sends lines until ctx ends, or the node refuses them.
func (f *follower) run(ctx context.Context) error {
	if err := f.retry(ctx, func() error { return f.resolveTarget(ctx) }); err != nil {
		return err
	}

	if len(f.Files) > 1 {
		if err := f.retry(ctx, func() error { return f.sendAllFiles(ctx) }); err != nil {
			return err
		}
	}

	for {
		lines, err := f.log.Read(maxFollowed, maxContext)
		if err == nil && len(lines.Text) > 0 {
			err = f.retry(ctx, func() error { return f.sendLines(ctx, lines) })
		}

		if err == nil && !lines.Behind {
			err = f.pause(ctx, 1+len(lines.Before)/contextPerPause)
		}
		if err != nil {
			return err
		}
	}
}

// pause waits for the given multiple of [followPause], and checks for rotations of the log meanwhile.
func (f *follower) pause(ctx context.Context, times int) error {
	for range times {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(followPause):
		}

		if err := f.log.Check(); err != nil {
			return err
		}
	}
	return nil
}

// retry calls send until it works, or until it is clear that it never will.
func (f *follower) retry(ctx context.Context, send func() error) error {
	for attempt := 0; ; attempt++ {
		err := send()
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

		if err := f.pause(ctx, 1); err != nil {
			return err
		}
	}
}

// sendAllFiles imports the current contents of all files. It includes the followed file, so that a download whose requests span
// the last rotation counts once.
func (f *follower) sendAllFiles(ctx context.Context) error {
	// A rotation may have removed a file while the node was away.
	names := slices.DeleteFunc(slices.Clone(f.Files), func(name string) bool {
		_, err := os.Stat(name)
		return errors.Is(err, os.ErrNotExist)
	})
	found, err := findImportFiles(f.env, names, f.format)
	if err != nil {
		return &importRefusal{message: err.Error()}
	}

	for _, name := range found.others {
		f.warnOnce(imports.Log{Message: "skipped, because it isn't an access log in a known format: " + name})
	}
	if len(found.logs) == 0 {
		return nil
	}

	i, status, err := f.sendLogs(ctx, f.env, found.logs)
	if err = cmp.Or(err, unfinished(i, status)); err != nil {
		return err
	}
	f.id = i.ID
	return f.printImport(f.env, i)
}

// unfinished returns why an import has ended early, or nil.
func unfinished(i wire.Import, status int) error {
	switch {
	case i.Status == imports.Done:
		return nil
	case status == http.StatusOK:
		return &importRefusal{message: "the import " + i.ID + " was aborted"}
	}
	return errors.New("the node can't store the lines right now")
}

// sendLines sends lines once, and prints their problems.
func (f *follower) sendLines(ctx context.Context, lines tail.Lines) error {
	ctx, cancel := context.WithTimeout(ctx, followTimeout)
	defer cancel()

	earlier := slices.Concat(columnsOf(lines), lines.Before)
	query := f.query()
	query.Set(wire.AppendParam, f.id)
	query.Set(wire.ContextParam, strconv.Itoa(bytes.Count(earlier, []byte("\n"))))

	resp, err := f.do(ctx, http.MethodPost, f.path(), query, compressed(earlier, lines.Text), "Content-Type", wire.ImportMedia)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	i, err := readImport(resp)
	f.id = cmp.Or(i.ID, f.id)
	if err = cmp.Or(err, unfinished(i, resp.StatusCode)); err != nil {
		return err
	}

	if f.state != nil && hasForgottenLines(*f.state, i, lines.Text) {
		f.warnOnce(imports.Log{Message: "warning: the cluster may have lost lines of this import, as in a restore; restart this command to send the files again"})
	}

	f.state = &i
	f.warnOnce(imports.Log{Message: "new lines go to the import " + i.ID})
	for _, l := range i.Errors {
		l.Line += lines.First - 1
		printImportLog(f.env.stderr, l)
	}
	for _, l := range i.Warnings {
		f.warnOnce(l)
	}
	return nil
}

// hasForgottenLines reports whether the node has lost track of lines, because the import's total has grown by less than the number
// of GET requests in the lines that were sent.
func hasForgottenLines(before, after wire.Import, sent []byte) bool {
	atLeast := before.Total
	for line := range bytes.Lines(sent) {
		if bytes.Contains(line, []byte("GET")) { // other lines may be comments, which aren't counted
			atLeast++
		}
	}
	return before.ID == after.ID && after.Total < atLeast
}

// columnsOf returns the line that names the columns of a log in the W3C's format, or nothing.
func columnsOf(lines tail.Lines) []byte {
	for line := range bytes.Lines(lines.Head) {
		if bytes.HasPrefix(line, []byte("#Fields:")) && bytes.HasSuffix(line, []byte("\n")) {
			return line
		}
	}
	return nil
}

// compressed returns texts as gzip.
func compressed(texts ...[]byte) io.Reader {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed) // fails only for an invalid level
	for _, text := range texts {
		_, _ = z.Write(text) // a buffer never fails
	}
	_ = z.Close()
	return &b
}

func (f *follower) warnOnce(l imports.Log) {
	if !f.warned[l.Message] {
		f.warned[l.Message] = true
		printImportLog(f.env.stderr, l)
	}
}
