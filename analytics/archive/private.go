package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
)

// privateNetworkParam is the parameter of a bucket's URL by which an operator says that only trusted machines can read it without keys.
const privateNetworkParam = "private-network"

// ErrPublic is returned instead of writing to a bucket that needs no keys to be read.
var ErrPublic = errors.New("the bucket is public: a request without keys has read a test file. Make it private, or choose another one. " +
	"If only a private network can reach it, add the parameter " + privateNetworkParam + "=true to its URL")

const (
	// privacyLifetime is how long files may be written after a bucket has refused a request without keys.
	privacyLifetime = time.Minute
	// keylessTimeout limits the attempt to read a test file without keys.
	keylessTimeout = 10 * time.Second
)

// privacy is what is known about who can read a bucket.
type privacy struct {
	isTrusted bool // the URL has privateNetworkParam

	mu       sync.Mutex // held during a check; guards the fields below
	file     string     // the test file, which keeps its name so that failed deletions don't add up
	verified time.Time  // when the bucket last refused a request without keys
}

// checkPrivate returns [ErrPublic] if the destination is a bucket that anybody can read at its address. An earlier check counts for maxAge.
// Every write to a bucket is checked anyway. Call checkPrivate to find out before a file is prepared.
func checkPrivate(ctx context.Context, to Destination, maxAge time.Duration) error {
	switch to := to.(type) {
	case watchedDestination:
		return to.watch(ctx, func(ctx context.Context, _ func()) error { return checkPrivate(ctx, to.to, maxAge) })
	case *s3:
		return to.checkPrivate(ctx, maxAge)
	}
	return nil
}

// checkPrivate writes a test file and requests it without keys. The file is below the prefix and new, because a policy may open
// only some prefixes, and a default ACL only new objects.
func (b *s3) checkPrivate(ctx context.Context, maxAge time.Duration) error {
	p := &b.privacy
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isTrusted || time.Since(p.verified) < maxAge {
		return nil
	}

	p.file, p.verified = cmp.Or(p.file, probeDir+rand.Text()), time.Time{}
	if err := b.upload(ctx, p.file, strings.NewReader(p.file), int64(len(p.file)), minio.PutObjectOptions{}); err != nil {
		return err
	}
	got, err := b.readWithoutKeys(ctx, p.file)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	_ = b.Remove(ctx, p.file) // the next check tries again

	switch {
	case err != nil:
		return fmt.Errorf("check that the bucket is private: %w", err)
	case got == p.file:
		return ErrPublic
	}
	p.verified = time.Now()
	return nil
}

// readWithoutKeys returns what a plain request for a small file gets. A refusal isn't an error, but an answer that says nothing
// about access is.
func (b *s3) readWithoutKeys(ctx context.Context, name string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, keylessTimeout)
	defer cancel()

	if !b.signed || b.preferAnonymous.Load() {
		got, err := b.Read(ctx, name)
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
			return "", nil
		}
		return string(got), err
	}

	// Let the signing client build the URL. The host may depend on the region, which a client without keys can't look up.
	address, err := b.client.PresignedGetObject(ctx, b.name, b.prefix+name, time.Minute, nil)
	if err != nil {
		return "", redact(err, b.secrets)
	}
	address.RawQuery = "" // remove the signature

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return "", err
	}
	response, err := (&http.Client{Transport: b.transport}).Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()

	status := response.StatusCode
	if status == http.StatusTooManyRequests || status >= http.StatusInternalServerError && status != http.StatusNotImplemented {
		return "", fmt.Errorf("a request without keys got %s", response.Status)
	}
	got, err := io.ReadAll(io.LimitReader(response.Body, 1<<10))
	return string(got), err
}

// removeExpired deletes the salts and the events whose time is over. It takes the place of a round while nothing may be written.
// The list and the table still name these files until the next complete round.
func (r *round) removeExpired(ctx context.Context) error {
	isSuperseded := r.superseded()
	var expired []string
	for name := range r.present {
		hasEvents := monthFile.MatchString(name) || dayFile.MatchString(name)
		if hasEvents && r.hasExpired(monthOf(name)) && isSuperseded(name) {
			expired = append(expired, name)
		}
	}
	for name := range r.copies {
		if r.hasExpired(monthOf(name)) {
			expired = append(expired, name)
		}
	}
	return errors.Join(r.removeExpiredSalts(ctx), r.remove(ctx, expired))
}
