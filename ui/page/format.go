package page

import (
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"io"
	"math"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/routing/address"
)

// funcs are the functions of templates.
var funcs = template.FuncMap{
	"num":      display.Number,
	"compact":  display.Compact,
	"clock":    clock,
	"stamp":    stamp,
	"iso":      func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
	"span":     display.Duration,
	"date":     func(t time.Time) string { return t.Format("2 Jan 2006") },
	"when":     func(t time.Time) string { return t.UTC().Format("2 Jan 2006, 15:04") },
	"moment":   func(t time.Time) string { return t.Format("2 Jan 15:04:05") },
	"named":    func(column string, code any) string { return display.Name(column, fmt.Sprint(code)) },
	"typeName": display.TypeName,
	"pkgPath":  display.PackagePath,
	"pkgName":  display.PackageName,
	"plural":   display.Plural,
	"reach":    func(text string) string { return address.ReachIn(text).Only() },
	"prose":    prose,
	"brief":    brief,
	"briefAt":  briefAt,
	"folded":   folded,
	"lower":    strings.ToLower,
	"json":     jsonText,
	"inc":      func(i int) int { return i + 1 },
	"capital":  display.Capital,
	"ms":       milliseconds,
	"offset":   offset,
	"bytes":    display.Bytes,
	"size":     func(n int64) string { return display.Bytes(uint64(max(n, 0))) },
	"percent":  display.Percent,
	"num64":    func(n uint64) string { return display.Number(int64(min(n, math.MaxInt64))) },
	"join":     func(s []string) string { return display.Enumerate(s, "and") },
}

// prose converts a message that is also printed in terminals to HTML. Text between backticks becomes a code element.
func prose(text string) template.HTML {
	return template.HTML(quoted.ReplaceAllString(template.HTMLEscapeString(text), "<code>$1</code>"))
}

var quoted = regexp.MustCompile("`([^`]+)`")

// clock returns the time of day of an event in UTC, stamp the full time.
func clock(t time.Time) string { return t.UTC().Format("15:04:05") }
func stamp(t time.Time) string { return t.UTC().Format("2 Jan 2006, 15:04:05.000 UTC") }

// jsonText returns JSON for an attribute.
func jsonText(v any) (string, error) {
	b, err := json.Marshal(v)
	return string(b), err
}

// milliseconds formats a short duration, offset also adds the sign.
func milliseconds(d time.Duration) string {
	digits := 0
	if d.Abs() < 10*time.Millisecond {
		digits = 1
	}
	return strconv.FormatFloat(float64(d.Microseconds())/1000, 'f', digits, 64) + " ms"
}

func offset(d time.Duration) string {
	sign := "+"
	if d < 0 {
		sign = "−"
	}
	if d = d.Abs(); d >= time.Second {
		return sign + display.Duration(d)
	}
	return sign + milliseconds(d)
}

// SendFile sends a file, whose name ends with one of [FileTypes]. See [exports.Respond] for errors.
func (s *Site) SendFile(w http.ResponseWriter, r *http.Request, name string, write func(io.Writer) error) error {
	err := exports.Respond(w, r, s.Logger, func() {
		ending := name[strings.LastIndexByte(name, '.')+1:]
		w.Header().Set("Content-Type", FileTypes[ending])
		w.Header().Set("Content-Disposition", `attachment; filename="`+name+`"`)
		if ending == "csv" {
			_, _ = io.WriteString(w, byteOrderMark) // the next write fails, too
		}
	}, write)
	if errors.Is(err, report.ErrDisabled) {
		return &Error{Status: http.StatusNotFound, Title: "This node doesn’t store analytics"}
	}
	return err
}

// FileTypes are media types by file extension.
var FileTypes = map[string]string{
	"csv":  "text/csv; charset=utf-8; header=present", // RFC 4180 section 3
	"json": "application/json", "parquet": "application/vnd.apache.parquet",
}

// byteOrderMark starts CSV files. Without it, Excel reads UTF-8 as Windows-1252.
const byteOrderMark = "\uFEFF"
