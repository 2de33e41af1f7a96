package origin

import "net/http"

// Validators identify a version of a response, so that the origin can confirm it with 304.
type Validators struct{ etag, lastModified string }

// ValidatorsOf returns the validators of a response, or the zero value if they are too long to be cached.
func ValidatorsOf(resp *http.Response) Validators {
	v := Validators{resp.Header.Get("Etag"), resp.Header.Get("Last-Modified")}
	if len(v.etag)+len(v.lastModified) > 1<<10 {
		return Validators{}
	}

	// A file can change again within the second of its date, which then stays the same (RFC 9110, section 8.8.2.2).
	if v.lastModified == resp.Header.Get("Date") {
		v.lastModified = ""
	}
	return v
}

// Header returns the header for a request whose response will be passed to [ReadBody]. The header makes the request
// conditional, unless v is zero.
func (v Validators) Header() http.Header {
	header := http.Header{"Accept-Encoding": {"gzip"}}
	if v.etag != "" {
		header.Set("If-None-Match", v.etag)
	}
	if v.lastModified != "" {
		header.Set("If-Modified-Since", v.lastModified)
	}
	return header
}
