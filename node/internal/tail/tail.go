// Package tail reads the lines of a growing log, through both kinds of rotation: the file is renamed and created again,
// or it is copied and truncated. It polls, so it also works on network file systems.
package tail

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Tail reads a log from its beginning. It is not safe for concurrent use.
type Tail struct {
	path  string
	files []*file // oldest first; the last one is the latest that was at path

	// OnLoss is called if the log was truncated and there is no plain copy, so that its last lines may be missing. It may be nil.
	OnLoss func()
}

// file is one generation of the log.
type file struct {
	*os.File
	start  int64 // of the first line
	offset int64 // of the first line that wasn't read
	line   int64 // its number, from 1

	// What the last check saw.
	head  []byte // the first bytes, by which the content is recognized
	size  int64
	grown time.Time
}

const (
	headSize = 1024

	// linger is how long a rotated file stays open after it last grew. A server writes to it until it reopens its log.
	linger = 5 * time.Minute
)

// Open opens a log.
func Open(path string) (*Tail, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return &Tail{path: path, files: []*file{newFile(f)}}, nil
}

func newFile(f *os.File) *file { return &file{File: f, line: 1, grown: time.Now()} }

// Close closes all files.
func (t *Tail) Close() {
	for _, f := range t.files {
		f.Close()
	}
}

// Lines are whole lines of one file, with their line breaks.
type Lines struct {
	Text  []byte
	First int64 // the number of the first one

	Before []byte // the last whole lines before them in their file
	Head   []byte // the file's first bytes

	Behind bool // newer lines may exist: the read reached its limit, or these lines are from a rotated file
}

// Read returns the next lines, up to limit bytes. For context, the result also includes the preceding lines, whose size in bytes
// is limited by the parameter "before". The result is empty if the log has no new lines.
func (t *Tail) Read(limit, before int) (Lines, error) {
	if err := t.Check(); err != nil {
		return Lines{}, err
	}

	for i, f := range t.files {
		lines, err := f.read(limit, before)
		if err != nil || len(lines.Text) > 0 {
			lines.Behind = lines.Behind || i < len(t.files)-1
			return lines, err
		}
	}

	t.closeFinished()
	return Lines{}, nil
}

// Check detects a rotation. Call it even while no lines are being read, so that no rotated file is missed.
func (t *Tail) Check() error {
	current := t.files[len(t.files)-1]
	truncated, err := current.look()
	if err != nil {
		return err
	}
	if truncated {
		t.restart(current)
	}

	next, err := os.Open(t.path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // the rotation hasn't created the new file or set its owner yet
		return nil
	}
	if err != nil {
		return err
	}
	if sameFile(next, current.File) {
		return next.Close()
	}

	current.grown = time.Now()
	t.files = append(t.files, newFile(next))
	return nil
}

func sameFile(a, b *os.File) bool {
	infoA, errA := a.Stat()
	infoB, errB := b.Stat()
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// restart handles a truncated log. It queues the unread rest of the rotated copy, if there is a copy, and resets f to its
// beginning.
func (t *Tail) restart(f *file) {
	if copied := t.findCopy(f); copied != nil {
		rest := *f
		rest.File, rest.grown = copied, time.Now()
		t.files = slices.Insert(t.files, len(t.files)-1, &rest)
	} else if t.OnLoss != nil {
		t.OnLoss()
	}

	*f = *newFile(f.File)
}

// findCopy opens the file in the log's folder that holds the log's content from before the truncation, such as access.log.1. It
// returns nil if there is no such file.
func (t *Tail) findCopy(f *file) *os.File {
	dir, name := filepath.Split(t.path)
	stem := strings.TrimSuffix(name, filepath.Ext(name))
	entries, _ := os.ReadDir(filepath.Clean(dir)) // on an error, no copy is found

	for _, e := range entries {
		if e.Name() == name || !strings.HasPrefix(e.Name(), stem) || !e.Type().IsRegular() {
			continue
		}
		other, err := os.Open(filepath.Join(dir, e.Name()))
		if err != nil {
			continue
		}
		if head, err := readHead(other); err == nil && bytes.HasPrefix(head, f.head) {
			return other
		}
		other.Close()
	}
	return nil
}

// closeFinished closes the rotated files that no longer grow. All of their lines were read.
func (t *Tail) closeFinished() {
	current := t.files[len(t.files)-1]
	t.files = slices.DeleteFunc(t.files, func(f *file) bool {
		// A quiet server may reopen its log much later. Until then, the new file is empty.
		finished := f != current && current.size > 0 && time.Since(f.grown) > linger
		if finished {
			f.Close()
		}
		return finished
	})
}

// look reports whether the file was truncated or overwritten since the last check. If not, it records the file's size and first
// bytes.
func (f *file) look() (truncated bool, err error) {
	info, err := f.Stat()
	if err != nil {
		return false, err
	}
	head, err := readHead(f.File)
	if err != nil {
		return false, err
	}

	if info.Size() < f.offset || !bytes.HasPrefix(head, f.head) {
		return true, nil
	}
	f.head, f.size = head, info.Size()
	return false, nil
}

func readHead(f *os.File) ([]byte, error) { return readAt(f, 0, headSize) }

func readAt(f *os.File, offset int64, limit int) ([]byte, error) {
	return io.ReadAll(io.NewSectionReader(f, offset, int64(limit)))
}

// read returns the next whole lines.
func (f *file) read(limit, before int) (Lines, error) {
	data, err := f.readAfterZeros(limit)
	end := bytes.LastIndexByte(data, '\n') + 1
	if end == 0 && len(data) == limit { // no request has such a long line, so don't wait for the line's end
		end = limit
	}
	if err != nil || end == 0 {
		return Lines{}, err
	}

	from := max(f.offset-int64(before), f.start)
	earlier, err := readAt(f.File, from, int(f.offset-from))
	if err != nil {
		return Lines{}, err
	}
	if from > f.start {
		_, earlier, _ = bytes.Cut(earlier, []byte("\n"))
	}

	// If the file was truncated meanwhile, the data may be from the middle of other lines. The next check handles that.
	if truncated, err := f.look(); truncated || err != nil {
		return Lines{}, err
	}

	lines := Lines{Text: data[:end], First: f.line, Before: earlier, Head: f.head, Behind: len(data) == limit}
	f.offset += int64(end)
	f.line += int64(bytes.Count(lines.Text, []byte("\n")))
	f.grown = time.Now()
	return lines, nil
}

// readAfterZeros reads from the offset. At the beginning of the file, it skips zeros: a server that doesn't append continues
// at its old offset after a truncation.
func (f *file) readAfterZeros(limit int) ([]byte, error) {
	for {
		data, err := readAt(f.File, f.offset, limit)
		zeros := len(data) - len(bytes.TrimLeft(data, "\x00"))
		if err != nil || zeros == 0 || f.offset > f.start {
			return data, err
		}
		f.offset += int64(zeros)
		f.start = f.offset
	}
}
