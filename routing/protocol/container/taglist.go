package container

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Limits of one list of tags. They leave room for 100,000 tags of any length, even at 50 a page.
const (
	maxTags     = 150_000
	maxTagPages = 2000
	maxTagBytes = 32 << 20

	// tagPageTimeout limits the body of a page. The transport limits the wait for its header.
	tagPageTimeout = 20 * time.Second
)

// The gateway asks for pages of 1,000 tags, which is the most that Amazon's registries accept. Others send fewer.
const (
	tagsPerPage    = 1000
	firstPageQuery = "n=1000"
)

// ErrListTooLong is returned for a list of tags that exceeds a limit. The error's text names the limit.
var ErrListTooLong = errors.New("the list of tags is too long")

var (
	errTooManyTags  = fmt.Errorf("%w: it has more than 150,000 tags; delete unused ones at the registry", ErrListTooLong)
	errTooManyPages = fmt.Errorf("%w: it has more than 2,000 pages; delete unused tags at the registry", ErrListTooLong)
	errTooManyBytes = fmt.Errorf("%w: it is larger than 32 MiB; delete unused tags at the registry", ErrListTooLong)

	errSlowPage = refuse(http.StatusGatewayTimeout, codeUnavailable, "the registry took more than 20 seconds to send a page of tags")
)

// Tags returns all tags of a package's image, including the tags of withdrawn versions. It never returns a part of the list,
// because registries list tags by name or age, so the missing part usually has the newest releases.
func (h *Handler) Tags(ctx context.Context, pkg *catalog.Package) ([]string, error) {
	return h.readTags(ctx, pkg, func() {})
}

// readTags is [Handler.Tags]. It calls the function "continues" after each page that isn't the last.
func (h *Handler) readTags(ctx context.Context, pkg *catalog.Package, continues func()) ([]string, error) {
	return h.ownPull(pkg, http.MethodGet, target{kind: tags}).readTags(ctx, continues)
}

// readTags is [Handler.readTags] with a pull of the list.
func (p *pull) readTags(ctx context.Context, continues func()) ([]string, error) {
	list := &tagList{pull: p, bytesLeft: maxTagBytes}
	requested := map[string]bool{}

	for query := firstPageQuery; query != ""; {
		if requested[query] {
			return nil, badAnswer("its list of tags has the same page twice")
		}
		if len(requested) == maxTagPages {
			return nil, errTooManyPages
		}
		requested[query] = true

		next, err := list.readPage(ctx, query)
		if err != nil {
			return nil, err
		}
		if next != "" {
			continues()
		}
		query = next
	}
	return list.tags, nil
}

// tagList is a list of tags that is being read.
type tagList struct {
	pull *pull
	tags []string // the valid ones

	entries   int    // number of entries read, including invalid tags
	last      string // the last entry
	bytesLeft int64

	hasLinks  bool // the registry has named a next page
	isProbing bool // it names no pages, so the current page is requested only because the previous one was full
}

// readPage adds the tags of one page, and returns the query of the next page, or "" at the end of the list.
func (l *tagList) readPage(ctx context.Context, query string) (next string, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	l.pull.onward.query = query
	resp, from, err := l.pull.fetch(ctx)
	if l.isProbing && refusesCursor(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	l.pull.upstream.endpoints = []endpoint{from} // a failover can't continue another registry's list

	deadline := time.AfterFunc(tagPageTimeout, func() { cancel(errSlowPage) })
	defer deadline.Stop()

	entriesBefore, lastBefore := l.entries, l.last
	body := &io.LimitedReader{R: resp.Body, N: l.bytesLeft}
	err = l.decode(json.NewDecoder(body))
	l.bytesLeft = body.N

	switch {
	case err == nil:
	case errors.Is(err, ErrListTooLong):
		return "", err
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case body.N == 0:
		return "", errTooManyBytes
	default:
		return "", badAnswer("its list of tags is invalid")
	}

	entries := l.entries - entriesBefore
	if l.isProbing && entries > 0 && l.last == lastBefore {
		// The registry ignores "last", but may have cut its list at "n". So ask for everything at once.
		*l = tagList{pull: l.pull, bytesLeft: l.bytesLeft}
		return "n=" + strconv.Itoa(maxTags+1), nil
	}
	return l.nextQuery(resp.Header, query, entries)
}

// nextQuery returns the query of the page after the one with the given header, query and number of entries, or "".
func (l *tagList) nextQuery(header http.Header, query string, entries int) (string, error) {
	next, ok := nextPage(header["Link"])
	switch {
	case !ok:
		return "", badAnswer("its link to the next page of tags is invalid")
	case next == query && entries == 0:
		return "", nil
	case next != "":
		l.hasLinks, l.isProbing = true, false
		return next, nil
	}

	// The distribution specification lets a registry send no links. Its list then continues after each full page.
	l.isProbing = !l.hasLinks && entries == tagsPerPage
	if l.isProbing {
		return firstPageQuery + "&last=" + url.QueryEscape(l.last), nil
	}
	return "", nil
}

// refusesCursor reports whether an error means that the registry doesn't accept a tag as the parameter "last". Such a registry
// names its pages in links, so a list without a link has ended.
func refusesCursor(err error) bool {
	e, ok := errors.AsType[*refusal](err)
	return ok && (e.status == http.StatusBadRequest || e.status == http.StatusMethodNotAllowed)
}

// decode adds the tags of a page one by one, so that it stops as soon as there are too many.
func (l *tagList) decode(page *json.Decoder) error {
	if err := expectToken(page, '{'); err != nil {
		return err
	}

	for page.More() {
		key, err := page.Token()
		if err != nil {
			return err
		}

		if name, _ := key.(string); strings.EqualFold(name, "tags") {
			err = l.decodeTags(page)
		} else {
			err = page.Decode(new(json.RawMessage))
		}
		if err != nil {
			return err
		}
	}
	return expectToken(page, '}')
}

// decodeTags reads the value of the field "tags". Registries send null for an image without tags.
func (l *tagList) decodeTags(page *json.Decoder) error {
	start, err := page.Token()
	if err != nil || start == nil {
		return err
	}
	if start != json.Delim('[') {
		return errors.New("the tags are not a list")
	}

	for page.More() {
		if l.entries == maxTags {
			return errTooManyTags
		}
		if err := page.Decode(&l.last); err != nil {
			return err
		}

		l.entries++
		if validTag.MatchString(l.last) {
			l.tags = append(l.tags, l.last)
		}
	}
	return expectToken(page, ']')
}

func expectToken(page *json.Decoder, want json.Delim) error {
	got, err := page.Token()
	if err == nil && got != want {
		return fmt.Errorf("got %v instead of %v", got, want)
	}
	return err
}
