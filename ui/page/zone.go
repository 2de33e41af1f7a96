package page

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// The browser remembers a time zone in a cookie. Only the period menu replaces it. The zone of a link applies to the link's
// page, and is remembered only if there is no cookie yet.

const (
	zoneParameter = "tz"
	zoneLifetime  = 365 * 24 * time.Hour

	// RememberZone is the URL parameter that the period menu sends along with its time zone.
	RememberZone = "remember-tz"
)

// choosesZone reports whether a request comes from the form in the period menu.
func choosesZone(r *http.Request) bool {
	return r.Method == http.MethodGet && r.URL.Query().Has(RememberZone)
}

// chooseZone remembers the time zone of the period menu. It redirects to the same page without [RememberZone], so that an
// address that is copied from the browser doesn't replace the zone of its next reader.
func (s *Site) chooseZone(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	if zone, ok := report.ParseZone(query.Get(zoneParameter)); ok {
		s.rememberZone(w, r, zone)
	}

	query.Del(RememberZone)
	return SeeOther(w, r, LocalPath(r.URL.EscapedPath()+"?"+query.Encode()))
}

func (s *Site) rememberZone(w http.ResponseWriter, r *http.Request, zone *time.Location) {
	s.SetCookie(w, r, ZoneCookie, zone.String(), s.Now().Add(zoneLifetime))
}

// withZone remembers the time zone of a page's URL, if it is the browser's first. If the URL has no zone, it returns the request
// with the remembered zone added. Requests for panels and files are left alone, because their page may have been opened
// before the user last chose a zone.
func (s *Site) withZone(w http.ResponseWriter, r *http.Request) *http.Request {
	first, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	isPart := r.Header.Get("HX-Request") != "" || slices.Contains([]string{"panel", "download", "live"}, first)
	if isPart || r.Method != http.MethodGet {
		return r
	}

	query, remembered := r.URL.Query(), CookieValue(r, s.CookieName(r, ZoneCookie))
	if query.Has(zoneParameter) {
		zone, _ := report.ParseZone(query.Get(zoneParameter))
		if remembered == "" && zone != time.UTC { // links in messages name UTC, which says nothing about their reader
			s.rememberZone(w, r, zone)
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
