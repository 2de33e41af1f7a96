package page

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

const (
	zoneParameter = "tz"
	zoneLifetime  = 365 * 24 * time.Hour
)

// withZone stores the time zone from a page's URL in a cookie. If the URL has no zone, it returns the request with
// the cookie's zone added. Requests for panels and files are left alone, because their page may have been opened
// before the user last chose a zone.
func (s *Site) withZone(w http.ResponseWriter, r *http.Request) *http.Request {
	first, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	isPart := r.Header.Get("HX-Request") != "" || slices.Contains([]string{"panel", "download", "live"}, first)
	if isPart || r.Method != http.MethodGet {
		return r
	}

	query, remembered := r.URL.Query(), CookieValue(r, s.CookieName(r, ZoneCookie))
	if query.Has(zoneParameter) {
		switch zone, ok := report.ParseZone(query.Get(zoneParameter)); {
		case !ok, zone.String() == remembered:
		case zone != time.UTC:
			s.SetCookie(w, r, ZoneCookie, zone.String(), s.Now().Add(zoneLifetime))
		case remembered != "":
			s.ClearCookie(w, r, ZoneCookie)
		}
		return r
	}

	if zone, _ := report.ParseZone(remembered); zone == time.UTC {
		return r
	}
	r = r.Clone(r.Context())
	if r.URL.RawQuery != "" {
		r.URL.RawQuery += "&"
	}
	r.URL.RawQuery += zoneParameter + "=" + url.QueryEscape(remembered)
	return r
}
