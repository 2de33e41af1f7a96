package imports

import (
	"bufio"
	"regexp"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// FindTable returns the rows of a table of events. If r holds no such table, it returns nil and consumes no input.
//
// Call it before [DetectLog]: a row that ends with unquoted JSON also looks like a line of an access log.
func FindTable(r *bufio.Reader) *Rows {
	first, _ := r.Peek(1) // an error will occur again when the first record is read
	if isJSON := string(first) == "{" || string(first) == "["; isJSON {
		return nil
	}
	return NewRows(r, IsHeader)
}

// columns maps the columns of an events export to other names for them. Names are compared
// by their [text.Letters].
var columns = map[string][]string{
	"id": {"event_id", "uuid"}, "type": {"event_type"}, "time": {"timestamp", "date_time", "date"},
	"package": {"package_id"}, "pixel": {"pixel_id", "tracking_pixel"}, "version": nil, "platform": nil, "variables": nil,
	"referer": {"referrer"}, "user_agent": nil, "origin_id": nil, "endpoint_id": nil,
	"origin_country": {"country", "country_code"}, "origin_state": {"state"}, "origin_city": {"city"},
	"origin_latitude": {"latitude", "lat"}, "origin_longitude": {"longitude", "lon", "lng"},
	"origin_connection_type": {"connection_type", "network_type"}, "origin_company": {"company"}, "origin_domain": {"company_domain"}, "confidence": nil,
	"dnt": {"do_not_track"}, "gpc": {"sec_gpc", "global_privacy_control"},
	"mtc_quota_exceeded": nil, // false in all exports; ignored without a warning
}

// FindColumns returns where each known column is.
func FindColumns(header []string) map[string]int {
	at := map[string]int{}
	for i, name := range slices.Backward(header) {
		name, _ = ColumnZone(name)
		at[text.Letters(name)] = i
	}
	found := map[string]int{}
	for name, others := range columns {
		for _, other := range append([]string{name}, others...) {
			if i, ok := at[text.Letters(other)]; ok {
				found[name] = i
				break
			}
		}
	}
	return found
}

// IsHeader reports whether fields are the header of a table of events.
func IsHeader(fields []string) bool {
	found := FindColumns(fields)
	_, id := found["id"]
	_, at := found["time"]
	return id && at
}

// timeZone matches the header of a column with the time zone of its values, as in files from pages:
// time (Europe/Berlin).
var timeZone = regexp.MustCompile(`^(.+) \(([A-Za-z0-9_+/-]+)\)$`)

// ColumnZone splits a column's header into its name and its time zone. The zone is nil if the header names none.
func ColumnZone(header string) (string, *time.Location) {
	if m := timeZone.FindStringSubmatch(header); m != nil && m[2] != "Local" {
		if zone, err := time.LoadLocation(m[2]); err == nil {
			return m[1], zone
		}
	}
	return header, nil
}
