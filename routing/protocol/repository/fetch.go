package repository

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/releases"
)

const (
	// usualHead is the number of bytes at the start of a file that contain the metadata of most packages.
	usualHead = 32 << 10

	// Timeouts for fetching the beginning of a file, and for fetching its size.
	headTimeout = time.Minute
	sizeTimeout = 5 * time.Second
)

var errOtherSize = errors.New("the host sent a file of another size than it lists")

// fetchHead returns the start of a file, including its metadata. The size is negative if the host doesn't report it.
func (f *files) fetchHead(ctx context.Context, u upload) (*head, error) {
	ctx, cancel := context.WithTimeout(ctx, headTimeout)
	defer cancel()

	h, err := f.fetchFirst(ctx, u, usualHead)
	if err == nil && len(h.data) == usualHead && f.format.headEnd(h) > usualHead {
		return f.fetchFirst(ctx, u, f.format.headEnd(h))
	}
	return h, err
}

// fetchFirst returns up to the first n bytes of a file. If the host ignores the Range header, it still reads only n bytes.
func (f *files) fetchFirst(ctx context.Context, u upload, n int) (*head, error) {
	resp, err := f.client.Get(ctx, u.url(), http.Header{"Range": {fmt.Sprintf("bytes=0-%d", n-1)}})
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	size := resp.ContentLength
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusPartialContent:
		_, total, _ := strings.Cut(resp.Header.Get("Content-Range"), "/")
		if size, err = strconv.ParseInt(total, 10, 64); err != nil {
			size = -1
		}
	default:
		return nil, releases.FileError(resp)
	}

	data, err := io.ReadAll(io.LimitReader(resp.Body, int64(n)))
	if err != nil {
		return nil, err
	}

	h := &head{data: data, size: size}
	isShort := int64(len(data)) < min(int64(n), size)
	switch listed := u.file.Size; {
	case listed != 0 && size >= 0 && size != listed:
		return nil, errOtherSize
	case isShort, f.format.headEnd(h) == 0:
		h.size = -1 // this may be a sign-in page or the like, so the whole file must be checked against its digest
	case size < 0 && listed != 0:
		h.size = listed
	}
	return h, nil
}

// fetchSize returns the size of a file, or a negative number if the host doesn't report the size.
func (f *files) fetchSize(ctx context.Context, u upload) int64 {
	ctx, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()

	resp, err := f.client.Head(ctx, u.url(), nil)
	if err != nil {
		return -1
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return -1
	}
	return resp.ContentLength
}
