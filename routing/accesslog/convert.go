package accesslog

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/clientaddress"
	"github.com/tallygate/tallygate/routing/protocol/collect/timestamp"
)

// convert builds p.request from p.values.
func (p *Parser) convert() (err error) {
	v, r := &p.values, &p.request

	r.Time = time.Time{}
	if v.hasTime() || !p.format.forComparison {
		if r.Time, err = p.clock.parse(v.text[date], v.text[timeOfDay]); err != nil {
			return err
		}
	}

	if r.Status, err = strconv.Atoi(strings.TrimSuffix(cmp.Or(v.text[status], "0"), ".0")); err != nil {
		return errors.New("the status is not a number")
	}
	if r.Size, err = strconv.ParseInt(strings.TrimSuffix(v.text[size], ".0"), 10, 64); err != nil {
		r.Size = -1
	}

	r.Method, r.Host, r.Target = requestLine(v)
	if v.isNamed && lacksFirstSlash(r.Method, v.text[path]) {
		v.text[path] = "/" + v.text[path]

		// If a URL in the query was taken for the target, the line's ID is computed from that URL, and the target is corrected below.
		if !strings.HasPrefix(r.Target, "/") {
			_, r.Host, r.Target = requestLine(v)
		}
	}
	if !strings.HasPrefix(r.Target, "/") {
		return ErrNoRequest
	}
	if strings.ContainsFunc(r.Method, func(c rune) bool { return (c < 'A' || c > 'Z') && c != '-' }) && r.Status < http.StatusBadRequest {
		return errors.New("the method is not a word such as GET")
	}

	r.ID = v.text[requestID]
	logged := findAddress(v.text[address], v.loggedHops(), isPublicOrShared)
	r.identity = identityOf(r, v.text[userAgent], logged)

	// The line's ID is fixed at this point. Changing the code above would change the IDs of lines that are already stored.
	if v.isEncoded {
		decodeCloudFront(v)
		_, _, r.Target = requestLine(v)
	}
	if v.isNamed {
		v.text[userAgent] = decodeIfEncoded(v.text[userAgent])
		_, r.Host, r.Target = requestLine(v)
	}
	if p.format.template != nil {
		p.format.template.decode(v, r)
	}
	r.Length = 0
	if v.text[length] != "" {
		r.Length, _ = strconv.ParseInt(v.text[length], 10, 64) // unknown unless it is a number
	}

	r.ContentType = v.text[contentType]
	r.Location = v.text[location]
	r.LeadsBack = leadsBack(r.Location, r, v.text[host])
	p.convertClient()
	p.convertHeaders()
	return nil
}

// leadsBack reports whether a location, which may be empty, is on the server of a request. authority is the logged host,
// which may have a port.
func leadsBack(location string, r *Request, authority string) bool {
	if location == "" {
		return false
	}
	u, err := url.Parse(location)
	if err != nil || u.Host == "" {
		return err == nil
	}

	// A different port means a different server, unless the path stays the same, as in a redirect from HTTP to HTTPS.
	sameServer := u.Port() == "" || u.Host == authority || u.EscapedPath() == r.Path()
	return clientaddress.Host(u.Host) == r.Host && sameServer
}

// convertHeaders sets the headers of p.request.
func (p *Parser) convertHeaders() {
	v, r := &p.values, &p.request

	r.LogsRanges = v.has(byteRange)
	if r.Status == http.StatusPartialContent && v.text[byteRange] == "" && v.text[rangeStart] != "" {
		v.text[byteRange] = "bytes=" + v.text[rangeStart] + "-" + v.text[rangeEnd]
	}

	clear(r.Header)
	for f := userAgent; f < fields; f++ {
		isEmpty := v.text[f] == "" || strings.Trim(v.text[f], `" `) == "-" // the placeholder "-" may have been encoded or quoted
		if !isEmpty {
			p.headers[f] = v.text[f]
			r.Header[headerNames[f]] = p.headers[f : f+1 : f+1]
		}
	}

	if hops := v.forwarded(); hops != "" { // kept so that these addresses can be removed from other fields
		r.Header["X-Forwarded-For"] = []string{hops}
	}
}

// requestLine returns the method, the host, and the path with the query.
func requestLine(v *values) (verb, hostName, target string) {
	verb, target, _ = strings.Cut(v.text[request], " ")
	if strings.HasPrefix(verb, "/") {
		verb, target = "", v.text[request]
	}
	target, _, _ = strings.CutLast(target, " HTTP/")

	// Prefer the request line, which shows what the client sent. nginx's $uri is decoded, and may have been rewritten.
	hasOwnPath := target == "" || v.rank[path] == bestRank
	if hasOwnPath {
		target = v.text[path]
	}
	if q := strings.TrimPrefix(v.text[query], "?"); q != "" && !strings.Contains(target, "?") {
		target += "?" + q
	}

	hostName = v.text[host]
	if !strings.HasPrefix(target, "/") {
		if _, rest, isURL := strings.Cut(target, "://"); isURL {
			hostName, rest, _ = strings.Cut(rest, "/")
			target = "/" + rest
		}
	}

	verb = strings.ToUpper(strings.TrimSpace(cmp.Or(v.text[method], verb, http.MethodGet)))
	return verb, clientaddress.Host(hostName), target
}

// clock parses timestamps. It caches the last result, because consecutive lines often share a timestamp.
type clock struct {
	text string
	time time.Time
}

// commonTime is the layout of times in the common log format.
const commonTime = "02/Jan/2006:15:04:05 -0700"

// parse parses a time. day is ignored if the time has its own date.
func (c *clock) parse(day, text string) (time.Time, error) {
	lacksDate := text == "" || strings.IndexByte(text, ':') == len("15")
	if day != "" && lacksDate {
		text = day + " " + text
	}

	text = strings.Trim(text, "[] ")
	if text == "" {
		return time.Time{}, errors.New("the time is missing")
	}
	if text == c.text {
		return c.time, nil
	}

	t, err := parseTime(text)
	if err == nil {
		c.text, c.time = text, t
	}
	return t, err
}

func parseTime(text string) (time.Time, error) {
	if strings.IndexByte(text, ':') == len("02/Jan/2006") && text[2] == '/' {
		if !strings.Contains(text, " ") {
			text += " +0000" // HAProxy writes no time zone
		}
		t, err := time.Parse(commonTime, text)
		if err != nil {
			return t, errors.New("the time is not like 17/May/2015:10:05:03 +0000")
		}
		return t.UTC(), nil
	}

	t, err := timestamp.Parse(text)
	if err != nil {
		return t, fmt.Errorf("the time %w", err)
	}
	return t, nil
}
