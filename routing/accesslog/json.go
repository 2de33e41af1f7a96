package accesslog

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

var (
	errJSON     = errors.New("not valid JSON; if the object continues on the next line, use `jq -c .`")
	errNoTime   = errors.New("no field with the time was found; name it, as in --fields time=started_at")
	errNoPath   = errors.New("no field with the path was found; name it, as in --fields path=request.url")
	errNoStatus = errors.New("no field with the status was found; name it, as in --fields status=response.code")
)

// cutObject splits a line that ends with a JSON object.
func cutObject(line string) (prefix, object string, ok bool) {
	start := strings.Index(line, `{"`)
	if start <= 0 || !strings.HasSuffix(line, "}") {
		return "", "", false
	}
	return line[:start], line[start:], true
}

// splitPrefixedJSON splits a line in which text precedes the JSON object. The prefix is either a syslog header, or the time,
// level, logger and message of Caddy's console format.
func (f *Format) splitPrefixedJSON(prefix, object string, v *values) error {
	console := strings.Split(prefix, "\t")
	if len(console) < 4 {
		return f.splitJSON(object, v)
	}

	v.set(timeOfDay, console[0])
	v.set(logger, console[2])
	if !strings.HasPrefix(console[2], accessLogger) {
		return ErrNoRequest
	}
	return f.splitJSON(object, v)
}

// accessLogger begins the names of Caddy's access logs.
const accessLogger = "http.log.access"

// notJSON returns the error for a line that isn't valid JSON.
func notJSON(line string) error {
	err := json.Unmarshal([]byte(line), new(struct{}))
	if err == nil || syntax.IsCutOff(err) {
		return errJSON
	}
	return fmt.Errorf("not valid JSON: %w", err)
}

// splitJSON splits a line that is a JSON object.
func (f *Format) splitJSON(line string, v *values) error {
	if !gjson.Valid(line) {
		// Without escape=json, nginx writes \x22 for a quote.
		line = strings.ReplaceAll(line, `\x`, `\u00`)
		if !gjson.Valid(line) {
			return notJSON(line)
		}
	}

	w := walk{format: f, values: v}
	w.visit("", gjson.Parse(line))

	// Caddy also logs errors with their request and status, and the requests of its proxy.
	isOtherLogger := strings.HasPrefix(v.text[logger], "http.") && !strings.HasPrefix(v.text[logger], accessLogger)
	isOtherMessage := w.hasLevel && !v.has(status)
	switch {
	case w.isEvent:
		return errEvent
	case isOtherLogger, isOtherMessage:
		return ErrNoRequest
	case !v.hasTime() && !f.forComparison:
		return errNoTime
	case !v.has(path) && !v.has(request):
		return errNoPath
	case !v.has(status):
		return errNoStatus
	}

	lacksLocation := !v.has(location) && !f.named[location]
	if f.forComparison && lacksLocation && looksLikeURL(w.likelyLocation) {
		v.set(location, w.likelyLocation)
	}

	switch {
	case v.has(requestID) && w.isCloudFront:
		decodeCloudFront(v)
	case w.hasW3CAgent:
		v.isEncoded = true
	default:
		v.isNamed = f.names != nil
	}
	return nil
}

// likelyLocations are common field names for the Location header. Some logs use them for the client's geographic location instead.
var likelyLocations = []string{"location", "response_location", "response.location", "response.headers.location", "upstream_http_location"}

func looksLikeURL(text string) bool {
	return strings.HasPrefix(text, "/") || strings.Contains(text, "://")
}

// walk collects the known fields of an object.
type walk struct {
	format *Format
	values *values

	isEvent      bool // it has a field such as $time
	isCloudFront bool
	hasW3CAgent  bool // the User-Agent field has CloudFront's name, which also identifies logs with only some of CloudFront's fields
	hasLevel     bool // the object has a "level" field, like every message of Caddy and Traefik

	likelyLocation string // the value of one of likelyLocations
}

// maxDepth limits how deep objects are searched for fields.
const maxDepth = 5

// visit reads an object. The names of its fields begin with prefix.
func (w *walk) visit(prefix string, object gjson.Result) {
	object.ForEach(func(key, value gjson.Result) bool {
		name := prefix + normalName(key.Str)
		w.note(name)

		if value.IsObject() {
			if strings.Count(name, ".") < maxDepth {
				w.visit(name+".", value)
			}
			return true
		}

		if a, ok := w.format.lookUp(name); ok {
			w.values.offer(a, textOf(value))
		} else if slices.Contains(likelyLocations, name) {
			w.likelyLocation = textOf(value)
		}
		return true
	})
}

// note records what the name of a field shows about the line.
func (w *walk) note(name string) {
	switch {
	case strings.HasPrefix(name, "$"):
		w.isEvent = true
	case name == "level":
		w.hasLevel = true
	case name == "x_edge_request_id":
		w.isCloudFront = true
	case name == "cs(user_agent)":
		w.hasW3CAgent = true
	case name == "request.headers": // Caddy logs every header that the client sent
		w.values.set(byteRange, "")
	}
}

// textOf returns a value as text. For a list, such as a header's values, it returns the first element.
func textOf(value gjson.Result) string {
	if value.IsArray() {
		value = value.Get("0")
	}
	if value.Type == gjson.Number {
		return value.Raw // a float64 would round a time in nanoseconds
	}
	return value.String()
}
