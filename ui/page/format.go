package page

import (
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/report"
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
	"lower":    strings.ToLower,
	"json":     jsonText,
	"inc":      func(i int) int { return i + 1 },
	"capital":  display.Capital,
	"ms":       milliseconds,
	"offset":   offset,
	"bytes":    size,
	"num64":    func(n uint64) string { return display.Number(int64(min(n, math.MaxInt64))) },
	"join":     func(s []string) string { return display.Enumerate(s, "and") },
}

// clock returns the time of day of an event in UTC, stamp the full time.
func clock(t time.Time) string { return t.UTC().Format("15:04:05") }
func stamp(t time.Time) string { return t.UTC().Format("2 Jan 2006, 15:04:05.000 UTC") }

// jsonText returns JSON for an attribute. htmx removes script elements from the HTML that it
// loads, so data can't be in one.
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

// size formats bytes with a decimal unit.
func size(n uint64) string {
	v, unit := float64(n), "B"
	for _, u := range []string{"kB", "MB", "GB", "TB", "PB"} {
		if v < 1000 {
			break
		}
		v, unit = v/1000, u
	}
	digits := 0
	if v < 10 && unit != "B" {
		digits = 1
	}
	return strconv.FormatFloat(v, 'f', digits, 64) + " " + unit
}

// SendFile sends a file. If writing fails after the first byte, it aborts the connection, so that a
// partial file doesn't look complete.
func (s *Site) SendFile(w http.ResponseWriter, name string, write func(io.Writer) error) error {
	out := &fileWriter{ResponseWriter: w, name: name}
	err := write(out)
	switch {
	case err == nil:
		out.begin() // also for an empty file
		return nil
	case out.started:
		s.Logger.Warn("download interrupted", "err", err)
		panic(http.ErrAbortHandler)
	case errors.Is(err, report.ErrDisabled):
		return &Error{Status: http.StatusNotFound, Title: "This node doesn’t store analytics"}
	}
	return err
}

// fileWriter sends the headers of a file with its first byte, so that an earlier error can still be
// shown as a page.
type fileWriter struct {
	http.ResponseWriter
	name    string // ends with one of fileTypes
	started bool
}

// FileTypes are media types by file extension.
var FileTypes = map[string]string{
	"csv":  "text/csv; charset=utf-8; header=present", // RFC 4180 section 3
	"json": "application/json", "parquet": "application/vnd.apache.parquet",
}

// byteOrderMark starts CSV files. Without it, Excel reads UTF-8 as Windows-1252.
const byteOrderMark = "\uFEFF"

func (b *fileWriter) begin() {
	if b.started {
		return
	}
	b.started = true
	ending := b.name[strings.LastIndexByte(b.name, '.')+1:]
	b.Header().Set("Content-Type", FileTypes[ending])
	b.Header().Set("Content-Disposition", `attachment; filename="`+b.name+`"`)
	if ending == "csv" {
		_, _ = io.WriteString(b.ResponseWriter, byteOrderMark) // the next write fails, too
	}
}

func (b *fileWriter) Write(p []byte) (int, error) {
	b.begin()
	return b.ResponseWriter.Write(p)
}
