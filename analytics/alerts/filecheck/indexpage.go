package filecheck

import (
	"bufio"
	"bytes"
	"context"
	"hash/maphash"
	"html"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/routing/origin"
)

// maxIndexPage limits the size of a project's page in a package index, in bytes.
const maxIndexPage = 16 << 20

// indexPage is what a project's page in a package index lists.
type indexPage struct {
	files  map[uint64]bool // hashes of the names; nil if the page isn't served
	status int             // of the other files
}

var nameSeed = maphash.MakeSeed()

type pagesKey struct{}

// forTrial returns the context for the requests of one trial. It reads each page of an index once. A destination that fails it
// may never be saved, so its failures don't count against the health of an origin.
func forTrial(ctx context.Context) context.Context {
	return context.WithValue(origin.IgnoreFailures(ctx), pagesKey{}, new(sync.Map))
}

// indexPage returns the page at an address. ctx comes from [forTrial].
func (t *Tester) indexPage(ctx context.Context, address string) indexPage {
	read, _ := ctx.Value(pagesKey{}).(*sync.Map).LoadOrStore(address, sync.OnceValue(func() indexPage { return t.readIndex(ctx, address) }))
	return read.(func() indexPage)()
}

// askIndex checks whether a project's page in a package index lists a file.
func (t *Tester) askIndex(ctx context.Context, address, fileName string) int {
	page := t.indexPage(ctx, address)
	if page.files[maphash.String(nameSeed, fileName)] {
		return http.StatusOK
	}
	return page.status
}

func (t *Tester) readIndex(ctx context.Context, address string) indexPage {
	resp, err := t.originClient.GetUncounted(ctx, address, http.Header{"Accept": {"text/html, */*;q=0.1"}})
	if err != nil {
		return indexPage{status: statusOfError(err)}
	}
	defer resp.Body.Close()

	if answer := origin.AnswerOf(resp); !answer.Served() {
		return indexPage{status: statusOf(answer, nil)}
	}

	page := indexPage{files: map[uint64]bool{}, status: Lacks}
	body := &io.LimitedReader{R: resp.Body, N: maxIndexPage}
	words := bufio.NewScanner(body)
	words.Split(splitMarkup)
	for words.Scan() {
		if bytes.IndexByte(words.Bytes(), '.') < 0 {
			continue
		}
		link, _, _ := strings.Cut(html.UnescapeString(words.Text()), "#")
		name, _ := url.PathUnescape(link) // no file has the empty name
		page.files[maphash.String(nameSeed, name)] = true
	}

	if words.Err() != nil || body.N == 0 {
		page.status = noAnswer
	}
	return page
}

// splitMarkup is a [bufio.SplitFunc] that ends a word wherever a file's name ends in HTML, JSON or a URL.
func splitMarkup(data []byte, atEOF bool) (advance int, word []byte, err error) {
	if end := bytes.IndexAny(data, "\"'<>/?= \t\r\n"); end >= 0 {
		return end + 1, data[:end], nil
	}
	if atEOF && len(data) > 0 {
		return len(data), data, nil
	}
	return 0, nil, nil
}
