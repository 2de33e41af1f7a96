// Package sheet writes CSV in which no text becomes a formula when a spreadsheet opens it (CWE-1236). Clients control some of the
// text. Such a text gets an apostrophe in front, which [Read] removes.
//
// It doesn't use encoding/csv, which can't tell an empty text from none, and doesn't quote the other separators of spreadsheets.
package sheet

import (
	"bufio"
	"regexp"
	"strings"
)

// Field is a cell as it is written, with its quotes. The zero value is a cell without a value.
type Field string

// Empty is an empty text, for readers that tell it from no value.
const Empty Field = `""`

// Value returns a field for programs. Numbers and names of packages such as @scope/name stay as they are.
func Value(s string) Field {
	if isFormula(s) && !scopedName.MatchString(s) {
		s = "'" + s
	}
	return quoted(s)
}

// Text returns a field for people. It also keeps spreadsheets from changing a text that looks like a number or a date. They would show
// version 1.10 as 1.1, and 1-2 as a day in January.
func Text(s string) Field {
	changesAsNumber := likeNumber.MatchString(s) && !integer.MatchString(s) && !companySize.MatchString(s)
	switch {
	case changesAsNumber || likeDate.MatchString(s):
		s = `="` + s + `"`
	case isFormula(s):
		s = "'" + s
	}
	return quoted(s)
}

// Read returns the text that [Value] or [Text] was given, from the cell as a CSV reader returns it.
func Read(cell string) string {
	if len(cell) > 2 && strings.HasPrefix(cell, `="`) && strings.HasSuffix(cell, `"`) {
		return cell[2 : len(cell)-1]
	}
	if text, ok := strings.CutPrefix(cell, "'"); ok && isFormula(text) {
		return text
	}
	return cell
}

// WriteRow writes a row as in RFC 4180, but ends it with \n, as most programs do.
func WriteRow(w *bufio.Writer, row []Field) error {
	for i, field := range row {
		if i > 0 {
			_ = w.WriteByte(',') // the writer keeps its first error
		}
		_, _ = w.WriteString(string(field))
	}
	return w.WriteByte('\n')
}

// isFormula reports whether a spreadsheet may run a text. It looks past spaces, which some of them trim, and past apostrophes, so
// that [Read] can tell ours from the text's own.
func isFormula(s string) bool {
	for _, r := range s {
		switch r {
		case ' ', '\'':
		case '+', '-':
			return !number.MatchString(s)
		default:
			return strings.ContainsRune("=@\t\r\n＝＠＋－", r)
		}
	}
	return false
}

// quoted also puts semicolons and tabs in quotes, because a spreadsheet may begin a new cell after them. Without quotes, an import
// would take NULL and \N for no value.
func quoted(s string) Field {
	hasOuterSpace := strings.HasPrefix(s, " ") || strings.HasSuffix(s, " ")
	if !strings.ContainsAny(s, "\",;\t\r\n") && !hasOuterSpace && s != "NULL" && s != `\N` {
		return Field(s)
	}
	return Field(`"` + strings.ReplaceAll(s, `"`, `""`) + `"`)
}

// number matches the signed numbers that programs write.
var number = regexp.MustCompile(`^[-+](\d+\.?\d*|\.\d+)([eE][-+]?\d+)?$|^[-+]Inf$`)

// scopedName matches the name of an npm package. Without parentheses, it can call nothing.
var scopedName = regexp.MustCompile(`^@[\w.~-]+/[\w.~-]+$`)

// Texts that spreadsheets convert, in any language: numbers, dates, times and fractions, and dates with the name of a month.
// Spreadsheets show short integers as they are.
var (
	integer    = regexp.MustCompile(`^-?(0|[1-9]\d{0,14})$`)
	likeNumber = regexp.MustCompile(`^[-+]?[.,]?\d[-+\d.,:/'% ]*([eE][-+]?\d+)?( ?[aApP][mM]?)?$`)
	likeDate   = regexp.MustCompile(`(?i)^(\d{1,4}[-/. ]*` + monthNames + `([-/., ]*\d{1,4})?|` + monthNames + `[-/. ]*\d{1,4}([-/., ]+\d{1,4})?)$`)
)

// companySize matches the sizes of companies in reports, which are neither numbers nor dates.
var companySize = regexp.MustCompile(`^(1-999|1000-9999|10000\+)$`)

// monthNames matches the names of months in English, German, French, Spanish, Italian, Portuguese and Dutch.
const monthNames = `(jan|ene|gen|f[eé][bv]|m[aä]r|mrt|mrz|a[pbv]r|ma[iygj]|mei|ju[nil]|giu|lug|aug|ao[uû]|ago|sep|set|o[ckt]t|out|nov|d[eéi][cz])\p{L}{0,7}`
