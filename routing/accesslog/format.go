package accesslog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Format describes a log that isn't detected automatically. It is immutable, and the zero Format describes nothing.
type Format struct {
	template *template
	names    map[string]alias // of JSON fields, as the user has given them
	named    [fields]bool

	trustsForwarded bool // the user has named X-Forwarded-For as the address, which also applies to lines of text
	forComparison   bool // see NewComparisonFormat
}

// NewFormat returns the format that a user describes, by nginx's log_format or by the names of JSON fields, as in
// "time=started,path=request.url". Both may be empty. The error names the remedy.
func NewFormat(logFormat, jsonFields string) (Format, error) {
	f, err := parseFormat(logFormat, jsonFields)
	if err == nil && f.template != nil && !f.template.hasTime {
		return Format{}, errors.New("the log format needs $time_local, $time_iso8601 or $msec")
	}
	return f, err
}

// NewComparisonFormat is like [NewFormat], for requests that are compared and not counted. Their lines need no time, and a JSON
// field such as "location" is treated as the Location header if it contains a URL. An import makes no such guess, because it would
// leave out downloads if the field means something else.
func NewComparisonFormat(logFormat, jsonFields string) (Format, error) {
	f, err := parseFormat(logFormat, jsonFields)
	f.forComparison = true
	return f, err
}

func parseFormat(logFormat, jsonFields string) (f Format, err error) {
	switch {
	case logFormat != "" && jsonFields != "":
		return f, errors.New("give either a log format or the names of JSON fields")
	case logFormat != "":
		f.template, err = parseTemplate(logFormat)
	case jsonFields != "":
		err = f.nameFields(jsonFields)
	}
	return f, err
}

// Given reports whether a user has described the format.
func (f *Format) Given() bool { return f.template != nil || f.names != nil }

// nameFields reads a list of FIELD=NAME.
func (f *Format) nameFields(list string) error {
	f.names = map[string]alias{}
	for pair := range strings.SplitSeq(list, ",") {
		own, name, _ := strings.Cut(pair, "=")
		own, name = strings.TrimSpace(normalName(own)), strings.TrimSpace(normalName(name))

		at := slices.IndexFunc(known[:], func(k struct{ name, aliases string }) bool { return k.name == own })
		if at < 0 || own == "" || name == "" {
			return fmt.Errorf("%q doesn't name a field; write FIELD=NAME, where FIELD is one of: %s", pair, fieldNames())
		}
		f.names[name] = alias{field(at), bestRank}
		f.named[at] = true

		if field(at) == address {
			f.trustsForwarded = aliases[name].field == forwardedFor
		}
	}
	return nil
}

func fieldNames() string {
	var names []string
	for _, k := range known {
		if k.name != "" {
			names = append(names, k.name)
		}
	}
	return strings.Join(names, ", ")
}

// lookUp returns the field that a name in JSON means. The user's name for a field replaces the usual ones.
func (f *Format) lookUp(name string) (a alias, ok bool) {
	if a, ok = f.names[name]; ok {
		return a, true
	}
	a, ok = aliases[name]
	return a, ok && !f.named[a.field]
}
