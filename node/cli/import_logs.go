package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime/multipart"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/accesslog"
)

// importFiles are the arguments of an import.
type importFiles struct {
	logs   []logFile // oldest first
	others []string  // files of events, and pipes
}

// logFile is an access log.
type logFile struct {
	name    string
	info    fs.FileInfo
	hasText bool
	start   time.Time // of its first request
}

// findImportFiles sorts the named files into access logs and other files. From a folder, it takes only the access logs.
func findImportFiles(env *environment, names []string, format accesslog.Format) (found importFiles, err error) {
	for _, name := range names {
		if name == "-" {
			found.others = append(found.others, name)
			continue
		}

		info, err := os.Stat(name)
		if err != nil {
			return found, err
		}
		if info.IsDir() {
			logs, err := logsIn(env, name, format)
			if err != nil {
				return found, err
			}
			found.logs = append(found.logs, logs...)
			continue
		}

		log, isLog, err := examineLog(name, info, format)
		switch {
		case err != nil:
			return found, err
		case isLog:
			found.logs = append(found.logs, log)
		case info.Mode().IsRegular() && !log.hasText && len(names) > 1: // a log that has just been rotated
		default:
			found.others = append(found.others, name)
		}
	}

	slices.SortStableFunc(found.logs, func(a, b logFile) int {
		return cmp.Or(a.start.Compare(b.start), a.info.ModTime().Compare(b.info.ModTime()))
	})
	return found, nil
}

// logsIn returns the access logs in a folder and below it, and names the other files.
func logsIn(env *environment, dir string, format accesslog.Format) (logs []logFile, err error) {
	var skipped []string
	err = filepath.WalkDir(dir+string(filepath.Separator), func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}

		log, isLog, err := examineLog(name, info, format)
		if isLog {
			logs = append(logs, log)
		} else if log.hasText {
			skipped = append(skipped, entry.Name())
		}
		return err
	})

	switch {
	case err != nil:
		return nil, err
	case len(logs) == 0:
		return nil, usage("%s is a directory without access logs in a known format; describe theirs with --log-format or --fields, "+
			"name files of events themselves, or, if it is an archive, run `tallygate restore --statistics-only` with it", dir)
	case len(skipped) > 0:
		fmt.Fprintf(env.stderr, "skipped, because they aren't access logs in a known format: %s\n", text.Some(skipped, 10))
	}
	return logs, nil
}

// examineLog reads the first lines of a file.
func examineLog(name string, info fs.FileInfo, format accesslog.Format) (log logFile, isLog bool, err error) {
	if !info.Mode().IsRegular() { // a pipe can be read only once
		return log, false, nil
	}

	f, err := os.Open(name)
	if err != nil {
		return log, false, err
	}
	defer f.Close()

	log = logFile{name: name, info: info, hasText: true}
	content, err := imports.OpenLog(f)
	if err != nil {
		return log, false, nil // the node reports a damaged file
	}
	if _, err := content.Peek(1); errors.Is(err, io.EOF) {
		return logFile{}, false, nil
	}

	if !format.Given() && imports.FindTable(content) != nil {
		return log, false, nil
	}

	d := imports.DetectLog(content, format)
	log.start = d.Start
	return log, d.IsLog, nil
}

// sendLogs uploads access logs as one import.
func (c *importCommand) sendLogs(ctx context.Context, env *environment, logs []logFile) (i wire.Import, status int, err error) {
	var size int64
	for _, log := range logs {
		size += log.info.Size()
	}

	body, pipe := io.Pipe()
	defer func() { _ = body.Close() }() // ends the writer if the node stops reading
	form := multipart.NewWriter(pipe)

	failed := make(chan error, 1)
	go func() {
		err := writeLogs(form, logs)
		if err != nil && !errors.Is(err, io.ErrClosedPipe) {
			failed <- err
		}
		pipe.CloseWithError(err)
	}()

	watched, bar := sending(env, body, size, "importing")
	defer bar.Clear() //nolint:errcheck // fails only if the terminal is closed
	i, status, err = c.upload(ctx, env, watched, "Content-Type", form.FormDataContentType())

	select {
	case cause := <-failed:
		return i, 0, fmt.Errorf("%w; %s", cause, resume)
	default:
		return i, status, err
	}
}

// writeLogs writes each log as a part of a form.
func writeLogs(form *multipart.Writer, logs []logFile) error {
	for _, log := range logs {
		part, err := form.CreateFormFile("log", filepath.Base(log.name))
		if err != nil {
			return err
		}
		if err := copyLog(part, log); err != nil {
			return err
		}
	}
	return form.Close()
}

// copyLog copies a log up to the size that it had when it was examined, so that the copy ends even if the log keeps growing.
func copyLog(to io.Writer, log logFile) error {
	f, err := os.Open(log.name)
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !os.SameFile(info, log.info) {
		return fmt.Errorf("%s was rotated during the import", log.name)
	}

	_, err = io.Copy(to, wholeFile{io.NewSectionReader(f, 0, log.info.Size())})
	return err
}
