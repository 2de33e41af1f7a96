package cli

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// This file lays out lists for people. Scripts read the tables that go to a pipe or a file, so those must not change.

const (
	usualWidth = 80 // of a terminal that doesn't report its size
	columnGap  = "  "

	// A list may shorten addressTitle to minAddressWidth, because the table of a single package has its addresses in full.
	// No other text is cut: it may be something to copy.
	addressTitle    = "ADDRESS"
	minAddressWidth = 24
)

// terminalWidth returns the number of columns of w, or 0 if it isn't a terminal.
func terminalWidth(w io.Writer) int {
	f, ok := raw(w).(*os.File)
	if !ok || !isTerminal(f) {
		return 0
	}

	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil || width <= 0 {
		return usualWidth
	}
	return width
}

// timeCell is a cell with a time, which a terminal shows in short.
type timeCell struct {
	at   time.Time // zero: a terminal also shows text
	text string    // for a pipe or a file
}

func (c timeCell) String() string { return c.text }

// shortTime returns a time such as "5 min ago" or "in 7 h", or the date if it is more than a day away.
func shortTime(t, now time.Time) string {
	switch away := t.Sub(now).Abs(); {
	case away >= 24*time.Hour:
		return t.In(now.Location()).Format("2 Jan 2006")
	case t.After(now.Add(time.Minute)):
		return "in " + display.Duration(away.Round(time.Minute))
	case away < 2*time.Minute:
		return "just now"
	default:
		return display.Duration(away) + " ago"
	}
}

// terminalTable is the text of a list. Its first row has the titles.
type terminalTable [][]string

// newTerminalTable shortens times, and moves a leading column of IDs to the end.
func newTerminalTable(titles []string, rows [][]any, now time.Time) terminalTable {
	table := terminalTable{titles}
	for _, row := range rows {
		table = append(table, slicesx.Map(row, func(cell any) string {
			if c, ok := cell.(timeCell); ok && !c.at.IsZero() {
				return shortTime(c.at, now)
			}
			return oneLine(fmt.Sprint(cell))
		}))
	}

	if titles[0] == "ID" {
		for i, row := range table {
			table[i] = slices.Concat(row[1:], row[:1])
		}
	}
	return table
}

// format returns the table for a terminal's width. Columns that don't fit are written below each row, with their titles.
func (t terminalTable) format(width int) string {
	t.shortenAddresses(width)

	widths := t.widths()
	common := len(widths) // the number of columns that fit in all rows
	for common > 1 && lineWidth(widths[:common]) > width {
		common--
	}

	// A few long cells in the last column don't move the others out of it.
	fitsWhole := func(row []string) bool {
		return common == len(row)-1 && lineWidth(widths[:common])+utf8.RuneCountInString(columnGap+row[common]) <= width
	}
	keepsLast := fitsWhole(t[0]) && slices.ContainsFunc(t[1:], fitsWhole)

	var out strings.Builder
	for i, row := range t {
		fitting := common
		if keepsLast && fitsWhole(row) {
			fitting++
		}

		line := ""
		for column, text := range row[:fitting] {
			line += fmt.Sprintf("%-*s%s", widths[column], text, columnGap)
		}
		out.WriteString(strings.TrimRight(line, " ") + "\n")

		if i > 0 {
			out.WriteString(labelledCells(t[0][fitting:], row[fitting:], width))
		}
	}
	return out.String()
}

// widths returns the width of each column.
func (t terminalTable) widths() []int {
	widths := make([]int, len(t[0]))
	for _, row := range t {
		for column, text := range row {
			widths[column] = max(widths[column], utf8.RuneCountInString(text))
		}
	}
	return widths
}

// lineWidth returns the width of columns with the gaps between them.
func lineWidth(widths []int) int {
	total := len(columnGap) * (len(widths) - 1)
	for _, width := range widths {
		total += width
	}
	return total
}

// shortenAddresses cuts long addresses, if the table then fits.
func (t terminalTable) shortenAddresses(width int) {
	column := slices.Index(t[0], addressTitle)
	if column < 0 {
		return
	}

	widths := t.widths()
	room := width - lineWidth(widths) + widths[column]
	if room < minAddressWidth {
		return
	}

	for _, row := range t {
		if address := []rune(row[column]); len(address) > room {
			row[column] = string(address[:room-1]) + "…"
		}
	}
}

// isEmptyCell reports whether the text of a cell stands for no value.
func isEmptyCell(text string) bool { return text == "" || text == "-" }

// labelledCells returns indented lines such as "  state: served", with as many cells in each as fit. It skips empty cells.
func labelledCells(titles, cells []string, width int) string {
	var lines []string
	for i, text := range cells {
		if isEmptyCell(text) {
			continue
		}

		labelled, last := columnGap+strings.ToLower(titles[i])+": "+text, len(lines)-1
		if last >= 0 && utf8.RuneCountInString(lines[last]+labelled) <= width {
			lines[last] += labelled
		} else {
			lines = append(lines, wrapWords(labelled, width)...)
		}
	}
	return slicesx.Join(lines, "", func(line string) string { return line + "\n" })
}

// wrapWords breaks a line at spaces so that it fits, and indents the parts after the first. A long word stays whole.
func wrapWords(line string, width int) []string {
	words := strings.Fields(line)
	lines := []string{columnGap + words[0]}
	for i, word := range words[1:] {
		last, followsLabel := &lines[len(lines)-1], i == 0
		if followsLabel || utf8.RuneCountInString(*last+" "+word) <= width {
			*last += " " + word
		} else {
			lines = append(lines, columnGap+columnGap+word)
		}
	}
	return lines
}
