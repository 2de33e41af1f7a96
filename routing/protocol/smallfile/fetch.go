package smallfile

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"
	"unicode/utf8"

	"github.com/tallygate/tallygate/routing/origin"
)

// File is an origin's answer. It is immutable.
type File struct {
	// Refusal is the origin's status if the file is missing or private, such as 404 or 403. Otherwise, it is 0.
	Refusal int

	// TooLarge is true for a file of more than [MaxSize].
	TooLarge bool

	// The remaining fields are only set if Refusal and TooLarge aren't.
	Body        []byte
	ContentType string // a type that browsers don't execute
	ETag        string

	// Hosts lists the origin's host and the hosts that it redirected to, with their ports.
	Hosts []string

	originETag string
}

// fetch requests a file from its origin. The parameter "known" is the origin's previous answer, or nil.
func (s *share) fetch(ctx context.Context, url string, known *File) (*File, error) {
	header := http.Header{"Accept-Encoding": {"identity"}}
	header.Set("Dnt", "1") // the origin may be a gateway, which must not count this fetch

	// Only the ETag is used. If-Modified-Since would miss that the owner has gone back to an older file.
	isConditional := known != nil && known.originETag != ""
	if isConditional {
		header.Set("If-None-Match", known.originETag)
	}

	resp, err := s.client.Get(ctx, url, header)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	answer := origin.AnswerOf(resp)
	switch {
	case resp.StatusCode == http.StatusNotModified && isConditional:
		return known, nil
	case answer.Withheld():
		return &File{Refusal: resp.StatusCode}, nil
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("the origin answered %d", resp.StatusCode)
	case resp.ContentLength > MaxSize:
		return &File{TooLarge: true}, nil
	}
	return read(resp, url)
}

// read returns the file of a response with the status 200.
func read(resp *http.Response, url string) (*File, error) {
	name, _, _ := strings.Cut(url, "?")
	extension := strings.ToLower(path.Ext(name))

	// Ignore a misleading Content-Encoding. Some servers send "gzip" for Packages.gz, but the file must stay compressed to match
	// its checksum. Other servers repeat any label from the upload, such as UTF-8.
	isCompressedFile := extension == ".gz" || extension == ".tgz"
	isGzip := strings.Contains(strings.ToLower(resp.Header.Get("Content-Encoding")), "gzip")
	if isCompressedFile || !isGzip {
		resp.Header.Del("Content-Encoding")
	}

	body, err := origin.ReadBody(resp, MaxSize)
	if errors.Is(err, origin.ErrTooLarge) {
		return &File{TooLarge: true}, nil
	}
	if err != nil {
		return nil, err
	}

	return &File{
		Body:        bytes.Clone(body), // without the spare capacity
		ContentType: contentTypeOf(body, extension),
		ETag:        fmt.Sprintf(`"%.16x"`, sha256.Sum256(body)),
		Hosts:       hostsOf(resp),
		originETag:  origin.ValidatorsOf(resp).Header().Get("If-None-Match"),
	}, nil
}

func hostsOf(resp *http.Response) (hosts []string) {
	for ; resp != nil && resp.Request != nil; resp = resp.Request.Response {
		hosts = append(hosts, strings.Clone(resp.Request.URL.Host)) // a signed URL can be long
	}
	return hosts
}

// contentTypeOf returns a content type that makes a browser either show the file as text or save it. With the origin's content
// type, a browser could run the file as a page or script on a host that also serves the admin pages.
func contentTypeOf(body []byte, extension string) string {
	switch {
	case bytes.IndexByte(body, 0) >= 0 || !strings.HasPrefix(http.DetectContentType(body), "text/"):
		return "application/octet-stream"
	case !utf8.Valid(body):
		return "text/plain" // PowerShell runs a script only if it is text
	case extension == ".json" && json.Valid(body):
		return "application/json"
	}
	return "text/plain; charset=utf-8"
}
