package compare

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/accesslog"
)

// columns describes the layout of a CSV file, as read from its heading.
type columns struct {
	separator rune
	names     []string
	width     int // includes columns without a name at the end
	line, end int // the number of the heading's last line, and the offset after it

	url, host, query, method, count int // -1: none

	isList bool // the file has only a URL and a count per line, so it needn't be valid CSV
}

// These patterns match column names that are reduced to lower-case letters and %. In a list of patterns, earlier patterns take
// priority.
var (
	urlName    = regexp.MustCompile(`^(request|object|file|page)?(ur[li]|path|key)s?$|^(object|file)(name)?$`)
	queryName  = regexp.MustCompile(`query(string|params|parameters)?$|^args$`)
	methodName = regexp.MustCompile(`(^|^cs|http|request)method$`)
	sizeName   = regexp.MustCompile(`^(total|file|object|content)?(bytes|size|bandwidth|length)(sent|bytes|[kmg]b)?$`)
	hostNames  = []*regexp.Regexp{
		regexp.MustCompile(`^host$`),
		regexp.MustCompile(`(^|^cs|^v|http|request)(host|hostname|domain)$`),
	}
	countNames = []*regexp.Regexp{
		regexp.MustCompile(`^count$`),
		regexp.MustCompile(`^(total|edge|sumof|numberof)?(requests|requestcount)(days)?$`),
		regexp.MustCompile(`^(total|edge|sumof|numberof|nb)?(hit|download|view|pageview)(s|count)$`),
		regexp.MustCompile(`^(total|edge|sumof|numberof|nb)?(visit|click|event)(s|count)$`),
	}

	neverURL   = regexp.MustCompile(`refer|(host|hostname|domain)$`)
	targetName = regexp.MustCompile(`target|destination|redirect|location|final`)
	notInName  = regexp.MustCompile(`\+ query.*|[^\pL%]`) // Google Analytics has URLs under "Page path + query string"
)

var (
	beginsAsURL    = regexp.MustCompile(`^(?:\.?/|(?i:https?)://)`)
	beginsAsNumber = regexp.MustCompile(`^\d`)
	totalLabel     = regexp.MustCompile(`^(?i:(?:grand |sub)?totals?|sum):?$`)
)

func isURL(content string) bool {
	return beginsAsURL.MatchString(content) || withHost.MatchString(content) && strings.Contains(content, "/")
}

const (
	maxTitleLines = 20  // how many lines may come before a heading
	sampledRows   = 100 // how many rows are examined to find the columns with URLs
)

// findColumns returns the first heading in the beginning of a file, or [ErrNotCSV].
func (c *Comparison) findColumns(head string) (*columns, error) {
	var ofList *columns // a list's heading; if a later heading follows, this line was only a title
	number, start, lastListed := 0, 0, 0
	for content := range strings.Lines(head) {
		number++
		server, _ := accesslog.Suggest(strings.TrimSpace(content))
		if server != "" || number > maxTitleLines+1 {
			break
		}

		var cols *columns
		for _, separator := range separators {
			if cols == nil || cols.isList { // a decimal comma makes a row look like a pair
				cols = cmp.Or(readHeading(head, start, separator), cols)
			}
		}

		switch {
		case c.isListed(strings.TrimSpace(content)):
			lastListed = number
		case cols == nil, cols.isList && lastListed > 0:
		case cols.isList:
			ofList = cols
		case lastListed > 0:
			return nil, fmt.Errorf("%s:%d: can't tell whether this is a title or a file; remove the lines above the heading in line %d", c.file, lastListed, cols.line)
		case cols.url < 0:
			return nil, fmt.Errorf("%s:%d: can't tell which column has the requested URLs; name it url", c.file, cols.line)
		default:
			return cols, nil
		}
		start += len(content)
	}

	if ofList == nil {
		return nil, ErrNotCSV
	}
	return ofList, nil
}

// readHeading returns the columns if a table begins at an offset, or else nil.
func readHeading(head string, start int, separator rune) *columns {
	r := newCSVReader(strings.NewReader(head[start:]), separator)
	cells, err := r.Read()
	names := trimCells(cells)
	if err != nil || len(names) < 2 || isComment(names[0]) || hasURL(names) {
		return nil
	}

	var keys []string
	for _, name := range names {
		keys = append(keys, notInName.ReplaceAllString(strings.ToLower(name), ""))
	}
	isNumberedRow := wholeNumber.MatchString(names[0]) && bestColumn(keys, urlName) < 0
	if isNumberedRow {
		return nil
	}

	end := start + int(r.InputOffset())
	rows := firstRows(head[end:], separator)

	cols := &columns{
		separator: separator, names: names, width: len(cells),
		line: strings.Count(head[:end], "\n"), end: end,

		url:    urlColumn(keys, rows),
		host:   bestColumn(keys, hostNames...),
		query:  bestColumn(keys, queryName),
		method: bestColumn(keys, methodName),
		count:  bestColumn(keys, countNames...),
	}

	mayHeadList := len(names) == 2 && !hasNumber(names) && cols.url >= 0
	switch {
	case isTable(keys, rows):
		return cols
	case mayHeadList && arePairs(rows, 1-cols.url):
		cols.isList, cols.count = true, 1-cols.url
		return cols
	}
	return nil
}

// arePairs reports whether most rows have two cells, and at least one of those rows has a whole number in the column with the index
// "count".
func arePairs(rows [][]string, count int) bool {
	pairs, hasCount := 0, false
	for _, row := range rows {
		if isPair(row) {
			pairs++
			hasCount = hasCount || wholeNumber.MatchString(row[count])
		}
	}
	return hasCount && 2*pairs > len(rows)
}

// isTable reports whether keys are the heading of a table, as opposed to a plain list of URLs and their counts.
func isTable(keys []string, rows [][]string) bool {
	// Only totals may come between a heading and the first URL.
	first := slices.IndexFunc(rows, func(row []string) bool { return hasURL(row) || !hasNumber(row) })
	precedesURL := first >= 0 && hasURL(rows[first])
	hasURLs := precedesURL || bestColumn(keys, urlName) >= 0

	if len(keys) == 2 && bestColumn(keys, sizeName) >= 0 { // if the file were read as a list, the size would be taken for a count
		return hasURLs && slices.ContainsFunc(rows, func(row []string) bool { return len(row) > 1 })
	}
	if len(keys) == 2 { // if the file were read as a list, the second cell would be taken for a part of the URL
		return precedesURL && len(rows[first]) == 2 && !hasNumber(rows[first]) && bestColumn(keys, countNames...) < 0
	}

	isWide := len(rows) == 0 || slices.ContainsFunc(rows, func(row []string) bool { return len(row) > 2 })
	return isWide && hasURLs
}

func isPair(row []string) bool    { return len(row) >= 2 && len(trimCells(row)) <= 2 }
func hasURL(row []string) bool    { return slices.ContainsFunc(row, isURL) }
func hasNumber(row []string) bool { return slices.ContainsFunc(row, beginsAsNumber.MatchString) }

// firstRows returns the first readable rows with content.
func firstRows(content string, separator rune) (rows [][]string) {
	r := newCSVReader(strings.NewReader(content), separator)
	for range sampledRows {
		cells, err := r.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil && len(trimCells(cells)) > 0 && !isComment(cells[0]) {
			rows = append(rows, cells)
		}
	}
	return rows
}

// urlColumn returns the column named url, or else the only one that may have the requested URLs, or else -1.
func urlColumn(keys []string, rows [][]string) int {
	var exact, possible []int
	for i, key := range keys {
		hasFile := func(row []string) bool { return isURL(cell(row, i)) || anyFileName.MatchString(cell(row, i)) }
		switch {
		case key == "url":
			exact = append(exact, i)
		case neverURL.MatchString(key), queryName.MatchString(key):
		case urlName.MatchString(key), slices.ContainsFunc(rows, hasFile):
			possible = append(possible, i)
		}
	}

	if len(exact) > 0 {
		possible = exact
	}
	if len(possible) != 1 || targetName.MatchString(keys[possible[0]]) {
		return -1
	}
	return possible[0]
}

// bestColumn returns the first column that matches the earliest pattern, or -1.
func bestColumn(keys []string, patterns ...*regexp.Regexp) int {
	for _, pattern := range patterns {
		if i := slices.IndexFunc(keys, pattern.MatchString); i >= 0 {
			return i
		}
	}
	return -1
}

// hasNoRequest reports whether a row is empty, a comment, a total, or the heading of a further page.
func (cols *columns) hasNoRequest(cells []string) bool {
	if len(cells) == 0 || slices.Equal(cells, cols.names) {
		return true
	}

	address := cell(cells, cols.url)
	isTotal := totalLabel.MatchString(address) || address == "" && slices.ContainsFunc(cells, totalLabel.MatchString)
	return isTotal || isComment(cells[0])
}

// whyNoCount explains why the row in a line has no count.
func (cols *columns) whyNoCount(file string, number int) string {
	if cols.count < 0 {
		return fmt.Sprintf(`no column of counts was found in %s; if it has one, name it "count"`, file)
	}
	return fmt.Sprintf("%s:%d has no whole number under %q", file, number, cols.names[cols.count])
}

// rank matches the heading and the cells of a ranking column, such as "#" and "#1".
var rank = regexp.MustCompile(`^#\d*$`)

// isComment reports whether a row's first cell begins a comment.
func isComment(first string) bool { return strings.HasPrefix(first, "#") && !rank.MatchString(first) }
