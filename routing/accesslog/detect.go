package accesslog

import (
	"errors"
	"strings"
	"time"
)

// maxDetected is how many lines are searched for a request. Servers write other messages when they start.
const maxDetected = 1000

// Detector decides from the first lines of a file whether it is an access log.
type Detector struct {
	parser *Parser
	lines  int

	IsLog bool
	Start time.Time // of the first request
}

// NewDetector returns a detector for logs in a format, which may be the zero Format.
func NewDetector(f Format) *Detector { return &Detector{parser: NewParser(f)} }

// Add reads the next non-empty line, and reports whether the detector has reached its decision.
func (d *Detector) Add(line string) (decided bool) {
	d.lines++
	r, err := d.parser.Parse(line, false)
	v := &d.parser.values

	// An export of events has a time, a path and a status too, but no method.
	hasMethod := v.has(method) || v.has(request)
	lacksField := errors.Is(err, errNoTime) || errors.Is(err, errNoPath) || errors.Is(err, errNoStatus)
	isUndescribedJSON := strings.HasPrefix(line, "{") && !d.parser.format.Given()
	looksLikeData := !hasMethod && (v.has(status) || lacksField)
	isOtherJSON := isUndescribedJSON && looksLikeData

	switch {
	case errors.Is(err, errEvent), isOtherJSON:
		return true
	case err == nil:
		d.IsLog, d.Start = true, r.Time
		return true
	case hasMethod && v.has(status), v.has(logger), d.parser.table.columns != nil:
		d.IsLog = true // keep reading: Start is still unknown
	}
	return d.lines >= maxDetected
}
