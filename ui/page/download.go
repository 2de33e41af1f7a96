package page

import (
	"cmp"
	"mime"
	"net/http"
)

// Download is a request to the API whose response the browser saves as a file.
type Download struct {
	Path string
	Body any
	File string

	// Check can refuse the response by its header, before the browser gets any of it.
	Check func(http.Header) error
}

// SendDownload is like [Site.Ask], but streams the response to the browser. If it returns an error, it has sent nothing. If
// the API reports a later failure in its trailer, it aborts the response: browsers ignore trailers, and would keep half a file.
func (s *Site) SendDownload(w http.ResponseWriter, r *http.Request, d Download) error {
	out := &downloadResponse{header: http.Header{}, browser: w, download: d}
	err := s.call(out, r, http.MethodPost, d.Path, d.Body)

	switch {
	case err != nil || out.refusal != nil:
		return cmp.Or(err, out.refusal)
	case !out.begun:
		return apiError(out.status, out.body.Bytes())
	case out.header.Get(out.header.Get("Trailer")) != "":
		panic(http.ErrAbortHandler)
	}
	return nil
}

// downloadResponse keeps an error response in memory, and passes the body of any other on to the browser.
type downloadResponse struct {
	bufferedResponse
	browser  http.ResponseWriter
	download Download

	begun   bool
	refusal error // from [Download.Check]
}

func (d *downloadResponse) Write(p []byte) (int, error) {
	if d.status >= http.StatusBadRequest {
		return d.bufferedResponse.Write(p)
	}
	if d.begun {
		return d.browser.Write(p)
	}

	d.refusal = d.download.Check(d.header)
	if d.refusal != nil {
		return 0, d.refusal
	}

	d.begun = true
	d.browser.Header().Set("Content-Type", d.header.Get("Content-Type"))
	d.browser.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": d.download.File}))
	return d.browser.Write(p)
}

// Unwrap lets the API set deadlines.
func (d *downloadResponse) Unwrap() http.ResponseWriter { return d.browser }
