package life

import (
	"bytes"
	"fmt"
	"net/http"
	"time"
)

// Formats of files, as their extensions.
const (
	accessLog = ".log"
	jsonLines = ".ndjson"
	csvTable  = ".csv"
)

// file is a file that the operator imports.
type file struct {
	name, format string
	packages     []pkg // several only in a log; their owners and names are those at its creation
	lines        []event
	edits        int   // changes other than growth
	importedOn   *node // last
}

// edition names a file until it is edited.
func (f *file) edition() string { return fmt.Sprint(f.name, "#", f.edits) }

func (w *world) newFile(format string, packages ...pkg) *file {
	f := &file{name: w.newName("history") + format, format: format, packages: packages}
	w.files = append(w.files, f)
	return f
}

// grow appends lines: of recent days, of a month that moves to Parquet files, and of days beyond the retention.
func (w *world) grow(f *file, lines int) {
	for range lines {
		w.appendLine(f, oneOf(w, 2, 2, 3, 3, dayInFiles, dayInFiles, firstOldDay, w.oldDay))
	}
}

func (w *world) appendLine(f *file, day int) {
	p := oneOf(w, f.packages...)
	f.lines = append(f.lines, event{
		number:  w.number(),
		pkg:     p.number,
		day:     day,
		version: oneOf(w, versions...),
		email:   f.format != accessLog && p.kind != imagePackage && w.oneIn(3),
		noCount: f.format == accessLog && p.kind == filePackage && w.oneIn(8),
	})
}

// save writes a file, and returns its path.
func (w *world) save(f *file) string {
	var text bytes.Buffer
	if f.format == csvTable {
		text.WriteString("id,time,version,origin_id,user_agent,variables\n")
	}

	packages := map[int]pkg{}
	for _, p := range f.packages {
		packages[p.number] = p
	}

	format := map[string]func(event, pkg, time.Time) string{accessLog: logLine, jsonLines: jsonLine, csvTable: csvRow}[f.format]
	for _, e := range f.lines {
		at := w.today.AddDate(0, 0, -e.day).Add(time.Duration(e.number) * time.Second % (24 * time.Hour))
		text.WriteString(format(e, packages[e.pkg], at) + "\n")
	}
	return w.write(f.name, text.Bytes())
}

func logLine(e event, p pkg, at time.Time) string {
	method := http.MethodGet
	if e.noCount {
		method = http.MethodHead
	}
	return fmt.Sprintf(`%s:443 %s - - [%s] "%s %s HTTP/1.1" 200 90000 "-" %q`,
		p.domain(), e.address(), at.Format("02/Jan/2006:15:04:05 -0700"), method, p.path(e.version), p.userAgent())
}

func jsonLine(e event, p pkg, at time.Time) string {
	variables := ""
	if e.email {
		variables = fmt.Sprintf(`, "email": %q`, emailAddress)
	}
	return fmt.Sprintf(`{"$time": %q, "$version": %q, "$remote_address": %q, "$user_agent": %q%s}`,
		at.Format(time.RFC3339), e.version, e.address(), p.userAgent(), variables)
}

func csvRow(e event, p pkg, at time.Time) string {
	variables := ""
	if e.email {
		variables = fmt.Sprintf(`"{""email"": ""%s""}"`, emailAddress)
	}
	return fmt.Sprintf("row%d,%s,%s,client%d,%s,%s", e.number, at.Format(time.RFC3339), e.version, e.number, p.userAgent(), variables)
}
