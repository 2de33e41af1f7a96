package destination

import (
	"context"
	"mime"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/routing/origin"
)

// Verdict is what a URL delivers.
type Verdict uint8

// The verdicts.
const (
	Unknown Verdict = iota
	File
	Page    // HTML, or content without a type
	Missing // 404 or 410
	OnlyGet // the host refuses HEAD, as programs and signed links that deliver files often do
)

// Exists reports whether the URL delivers something.
func (v Verdict) Exists() bool { return v == File || v == Page }

// ask sends HEAD to a URL. Some hosts answer every HEAD with 404, so a GET of the first byte must confirm that.
func ask(ctx context.Context, client *origin.Client, url string) Verdict {
	ctx, cancel := context.WithTimeout(ctx, Wait)
	defer cancel()

	resp, err := client.HeadUncounted(ctx, url)
	switch verdict := verdictOf(resp, err); {
	case err == nil && refusesHead(resp, url):
		return OnlyGet
	case verdict != Missing:
		return verdict
	}
	return verdictOf(client.GetUncounted(ctx, url, http.Header{"Range": {"bytes=0-0"}}))
}

// refusesHead reports whether the response for a URL is about the method. A bucket answers 403 if a link was signed for GET, whereas
// a wall against bots sends a page.
func refusesHead(resp *http.Response, url string) bool {
	if resp.StatusCode == http.StatusForbidden {
		last := resp.Request.URL
		return last.RawQuery != "" && last.String() != url && isFile(resp.Header)
	}
	return resp.StatusCode == http.StatusMethodNotAllowed || resp.StatusCode == http.StatusNotImplemented
}

// verdictOf judges the result of a request, and closes its body.
func verdictOf(resp *http.Response, err error) Verdict {
	if err != nil {
		return Unknown
	}
	defer resp.Body.Close()

	switch answer := origin.AnswerOf(resp); {
	case answer.Missing() && !answer.Temporary:
		return Missing
	case !answer.Served():
		return Unknown
	case isFile(resp.Header):
		return File
	}
	return Page
}

// isFile reports whether a response is labelled as something else than a web page.
func isFile(h http.Header) bool {
	media, _, _ := mime.ParseMediaType(h.Get("Content-Type")) // it is empty if the header is unreadable
	isAttachment := strings.HasPrefix(strings.ToLower(h.Get("Content-Disposition")), "attachment")
	return isAttachment || media != "" && media != "text/html" && media != "application/xhtml+xml"
}
