package importexport

import (
	"bytes"
	"regexp"
)

const splitArray = "use `jq -c '.[]'` to put each object on one line"

// arrayStart matches the first line of an array of objects, but not the line of a log that starts with a time in brackets.
var arrayStart = regexp.MustCompile(`^\[\s*(\{|$)`)

// arrayDetector finds out whether a file is a JSON array. Its later lines look like those of indented objects, but the remedy differs.
type arrayDetector struct {
	decided bool
	found   bool
}

// add takes the next line of the file.
func (d *arrayDetector) add(line []byte) {
	if line = bytes.TrimSpace(line); !d.decided && len(line) > 0 {
		d.decided, d.found = true, arrayStart.Match(line)
	}
}
