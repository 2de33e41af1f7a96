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

// withZone remembers the time zone in the URL of a page, or returns the request with the remembered one if it has
// none. Panels and files are left alone: they belong to a page that may have been opened before the last choice.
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
