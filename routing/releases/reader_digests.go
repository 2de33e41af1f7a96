package releases

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/origin"
)

const (
	maxHashed = 4 << 30 // bytes

	// silentPause is how long rounds skip the files of a host after a timeout. A release may link to files on any host, and
	// waiting for each of them would hold up all other projects of the forge.
	silentPause = 30 * time.Minute
)

// isSilent reports whether rounds skip the host of a file.
func (r *Reader) isSilent(at string) bool {
	last, ok := r.timedOut.Get(origin.HostOf(at))
	return ok && r.opts.Now().Sub(last).Abs() < silentPause
}

// hashReplaced computes the digests of replaced files if the host doesn't report them, so that people can confirm the new content.
func (r *Reader) hashReplaced(ctx context.Context, s *projectState) {
	l, now := r.lists.List(s.project), r.opts.Now()
	if l == nil || now.Before(s.hashesDue) { // only rounds use hashesDue, so it needs no lock
		return
	}
	for _, release := range l.Releases {
		for _, f := range release.Files {
			if f.Replaced.IsZero() || f.SHA256 != "" || f.Gone || release.Gone || r.isSilent(s.project.URL(&release, &f)) {
				continue
			}
			if err := r.hash(ctx, s, release.Tag, f.Name); err != nil {
				r.logFailure(ctx, s.project, err)
				s.hashesDue = now.Add(day / 4)
			}
		}
	}
}

// hashAgain looks for replaced files in the newest releases. It reads those that the host lists without a size, as GitLab does
// with all files, and Forgejo with external ones. Only their content reveals a replacement.
func (r *Reader) hashAgain(ctx context.Context, s *projectState) (err error) {
	l := r.lists.List(s.project)
	if l == nil || s.project.onGitHub() {
		return nil
	}
	for _, release := range l.Releases[:min(len(l.Releases), keptPerLine)] {
		for _, f := range release.Files {
			if f.Size == 0 && f.SHA256 != "" && !f.Gone && !release.Gone {
				err = errors.Join(err, r.hashFileAgain(ctx, s, &release, f))
			}
		}
	}
	return err
}

func (r *Reader) hashFileAgain(ctx context.Context, s *projectState, release *Release, f File) error {
	at := s.project.URL(release, &f)
	if r.isSilent(at) {
		return origin.ErrTimeout
	}

	digest, err := r.download(ctx, at, 0, io.Discard)
	if err != nil {
		return err
	}
	return r.setDigest(ctx, s, release.Tag, f, digest)
}

// hash downloads a file and stores its digest, unless the digest is already known.
func (r *Reader) hash(ctx context.Context, s *projectState, tag, name string) error {
	if err := s.hashing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.hashing.Release(1)
	release := r.lists.List(s.project).Release(tag)
	f := release.File(name)
	if f == nil || f.SHA256 != "" {
		return nil
	}
	_, err := r.verify(ctx, s, release, f, io.Discard)
	return err
}

// Download copies a released file and returns its SHA-256. It fails if the list states a different digest, and stores the digest
// if the list states none.
func (r *Reader) Download(ctx context.Context, p Project, release *Release, f *File, to io.Writer) (string, error) {
	s := r.stateOf(p)
	if s == nil {
		return "", ErrNotLeader
	}
	if err := s.hashing.Acquire(ctx, 1); err != nil {
		return "", err
	}
	defer s.hashing.Release(1)
	return r.verify(ctx, s, release, f, to)
}

// verify is Download for a caller who holds s.hashing.
func (r *Reader) verify(ctx context.Context, s *projectState, release *Release, f *File, to io.Writer) (string, error) {
	digest, err := r.download(ctx, s.project.URL(release, f), f.Size, to)
	switch {
	case err != nil:
		return "", err
	case digest == f.SHA256:
		return digest, nil
	case f.SHA256 != "":
		return "", errOtherFile
	}

	if err := s.lock.Acquire(ctx, 1); err != nil {
		return "", err
	}
	defer s.lock.Release(1)
	return digest, r.setDigest(ctx, s, release.Tag, *f, digest)
}

var errOtherFile = errors.New("the host sent something other than the file that it lists")

// BusyError is returned for a file if its host limits the rate of requests.
type BusyError struct {
	Wait time.Duration // as the host asks, or zero
}

func (BusyError) Error() string { return "the host answered 429 for a file" }

// FileError returns the error for a response without the file that was requested.
func FileError(resp *http.Response) error {
	if resp.StatusCode == http.StatusTooManyRequests {
		return BusyError{origin.RetryAfter(resp)}
	}
	return fmt.Errorf("the host answered %d for a file", resp.StatusCode)
}

// setDigest stores the digest of a file, unless the file's entry in the list has changed in the meantime.
func (r *Reader) setDigest(ctx context.Context, s *projectState, tag string, hashed File, digest string) error {
	return r.change(ctx, s, func(l *List) {
		release := l.Release(tag)
		if f := release.File(hashed.Name); f != nil && f.ID == hashed.ID && f.SHA256 == hashed.SHA256 {
			if f.SHA256 = digest; hashed.SHA256 != "" || digest == f.First {
				release.changed(f, hashed.SHA256, r.opts.Now(), true)
			}
		}
	})
}

// download copies the file at a URL and returns its SHA-256. size is the expected size in bytes, or zero if unknown.
func (r *Reader) download(ctx context.Context, at string, size int64, to io.Writer) (_ string, err error) {
	ctx, cancel := context.WithTimeout(ctx, digestTimeout)
	defer cancel()
	defer func() {
		if origin.IsTimeout(err) {
			r.timedOut.Add(origin.HostOf(at), r.opts.Now())
		}
	}()

	resp, err := r.fileClient.Get(ctx, at, nil)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", FileError(resp)
	}
	sum := sha256.New()
	n, err := io.Copy(io.MultiWriter(sum, to), io.LimitReader(resp.Body, maxHashed))
	signInPage := size == 0 && strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") && !strings.Contains(path.Ext(at), "htm")
	tooLarge := n == maxHashed
	wrongSize := size != 0 && n != size
	if err == nil && (tooLarge || wrongSize || signInPage) {
		err = errOtherFile
	}
	return hex.EncodeToString(sum.Sum(nil)), err
}
