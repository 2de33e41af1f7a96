package accesslog

import (
	"net/textproto"
	"strings"
)

// field identifies one property of a request that a log can record.
type field uint8

const (
	timeOfDay field = iota // includes the date, unless the log has a separate date field
	date
	address
	port
	forwardedFor
	cloudflareClient
	cloudflareColumn // other names for CF-Connecting-IP, trusted only if the request came from Cloudflare
	host
	googleBucket
	method
	path // may have the query, or be a whole URL
	query
	request // the first line of the request, or only its method
	status
	size
	length // of the whole body
	contentType
	requestID
	location
	logger // of Caddy
	rangeStart
	rangeEnd

	// The rest are the request's headers.
	userAgent
	referer
	byteRange
	ifNoneMatch
	ifModifiedSince
	doNotTrack
	privacyControl
	accept
	acceptLanguage
	fetchDest
	fetchMode
	secPurpose
	purpose
	flatpakRef

	fields // the number of fields
)

// known lists each field's name for --fields, and its names in logs, the most reliable first. They are nginx's variables, and the
// keys or columns of Caddy, Traefik, Cloudflare, CloudFront, Google Cloud and the usual JSON formats, as [normalName] writes them.
// The names of headers are added by [newAliases].
var known = [fields]struct{ name, aliases string }{
	timeOfDay: {"time", "msec startutc edgestarttimestamp time_iso8601 time_local ts timestamp @timestamp date_time datetime time"},
	date:      {"date", "date"},
	address: {"address", "request.client_ip request.remote_ip request.remote_addr clienthost clientip c_ip httprequest.remoteip " +
		"remote_addr client_ip remote_ip ip clientaddr"},
	forwardedFor:     {"x_forwarded_for", "proxy_add_x_forwarded_for"},
	cloudflareClient: {"", "request.headers.cf_connecting_ip http_cf_connecting_ip request_cf_connecting_ip"},
	host:             {"host", "request.host requesthost clientrequesthost x_host_header cs_host request_host host http_host vhost cs(host) server_name"},
	method:           {"method", "request.method requestmethod clientrequestmethod cs_method httprequest.requestmethod request_method method"},
	path: {"path", "request.uri requestpath clientrequesturi cs_uri_stem httprequest.requesturl request_uri url request_url " +
		"request_path clientrequestpath uri path"},
	query:      {"query", "cs_uri_query request_query query_string args"},
	request:    {"request", "request"},
	status:     {"status", "downstreamstatus edgeresponsestatus sc_status httprequest.status status response_status status_code"},
	size:       {"size", "downstreamcontentsize edgeresponsebodybytes edgeresponsebytes sc_bytes httprequest.responsesize body_bytes_sent size response_bytes bytes bytes_sent"},
	requestID:  {"request_id", "rayid x_edge_request_id request_id"},
	location:   {"location", "resp_headers.location downstream_location sent_http_location"},
	logger:     {"", "logger"},
	rangeStart: {"", "sc_range_start"},
	rangeEnd:   {"", "sc_range_end"},

	port:             {"", "remote_port"},
	cloudflareColumn: {"", "cf_connecting_ip cs(cf_connecting_ip) requestheaders.cf_connecting_ip headers.cf_connecting_ip"},
	googleBucket:     {"", "gcs_bucket"},
	length:           {"content_length", "resp_headers.content_length downstream_content_length sc_content_len sent_http_content_length"},
	contentType:      {"", "resp_headers.content_type downstream_content_type edgeresponsecontenttype sc_content_type sent_http_content_type"},

	userAgent:       {"user_agent", "clientrequestuseragent httprequest.useragent http.useragent request_user_agent useragent agent"},
	referer:         {"referer", "clientrequestreferer httprequest.referer http.referer request_referer http_referrer referrer"},
	byteRange:       {name: "range"},
	ifNoneMatch:     {name: "if_none_match"},
	ifModifiedSince: {name: "if_modified_since"},
	doNotTrack:      {name: "dnt"},
	privacyControl:  {name: "sec_gpc"},
	accept:          {name: "accept"},
	acceptLanguage:  {name: "accept_language"},
	fetchDest:       {name: "sec_fetch_dest"},
	fetchMode:       {name: "sec_fetch_mode"},
	secPurpose:      {name: "sec_purpose"},
	purpose:         {name: "purpose"},
	flatpakRef:      {name: "flatpak_ref"},
}

// alias is a name that logs use for a field. If a line contains several aliases of one field, the value of the highest-ranked
// alias is used.
type alias struct {
	field field
	rank  uint8
}

// bestRank is the rank of field names that the user has specified. It beats every built-in alias.
const bestRank = 255

var aliases, headerNames = newAliases()

// newAliases returns the fields by their names in logs, and the canonical names of the headers.
func newAliases() (all map[string]alias, headers [fields]string) {
	all = map[string]alias{}
	for f := range fields {
		names := strings.Fields(known[f].aliases)

		if name := known[f].name; f >= userAgent || f == forwardedFor {
			headers[f] = textproto.CanonicalMIMEHeaderKey(strings.ReplaceAll(name, "_", "-"))
			names = append(names, "http_"+name, "request.headers."+name, "request_"+name, "requestheaders."+name, "cs("+name+")", name)
		}

		for i, name := range names {
			all[name] = alias{f, uint8(len(names) - i)}
		}
	}
	return all, headers
}

// NginxVariables returns the nginx variables that a log should record for a [Request]. The parser recognizes their names as JSON
// keys.
func NginxVariables() []string {
	names := []string{"msec", "remote_addr", "http_x_forwarded_for", "host", "request_method", "request_uri", "status", "body_bytes_sent", "sent_http_location"}
	for f := userAgent; f < fields; f++ {
		names = append(names, "http_"+known[f].name)
	}
	return names
}

// normalName returns a name in lower case, with underscores for hyphens.
func normalName(name string) string { return strings.ReplaceAll(strings.ToLower(name), "-", "_") }

// values has the text of a line's fields.
type values struct {
	text [fields]string
	rank [fields]uint8 // zero: the line's format lacks the field

	isEncoded bool // the values use CloudFront's encoding; the line's ID is computed before they are decoded
	isNamed   bool // the line is JSON, and the user has named fields; the values may be in Akamai's style
}

// has reports whether the format of the line has a field, even if it is empty.
func (v *values) has(f field) bool { return v.rank[f] > 0 }

// hasTime reports whether the format of the line has a time or a date.
func (v *values) hasTime() bool { return v.has(timeOfDay) || v.has(date) }

// set sets a field that has one place in the format.
func (v *values) set(f field, text string) { v.offer(alias{f, 1}, text) }

// offer sets a field, unless the field already holds a value of at least the same rank. "-" counts as empty.
func (v *values) offer(a alias, text string) {
	if text == "-" {
		text = ""
	}

	isBetter := text != "" && a.rank > v.rank[a.field]
	if isBetter || v.text[a.field] == "" {
		v.text[a.field], v.rank[a.field] = text, a.rank
	}
}
