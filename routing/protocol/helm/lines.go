package helm

import (
	"bytes"
	"iter"
)

// role is what a line is in the YAML of an index.
type role int

const (
	blank      role = iota // also a comment
	topKey                 // such as "entries:"
	chartStart             // the first key of a chart's version, after the dash
	chartKey               // a further key
	chartValue             // below a key
	between                // in the entries, but left of the keys, such as a chart's name
	outside                // below another top key
)

// line is a line of an index.
type line struct {
	text    []byte // with its end
	content []byte // without indentation, and without the dash of a chartStart
	column  int    // of content
	isItem  bool   // content begins with a dash
	role    role
}

// linesOf returns the lines of an index in YAML's block style, as Helm writes it. Indexes are read line by line, because a YAML
// parser loses the original formatting, and needs 30 times their size in memory. A key's column shows whether it belongs to a
// chart: text in descriptions and annotations is indented further.
func linesOf(data []byte) iter.Seq[line] {
	return func(yield func(line) bool) {
		inEntries := false
		keys := -1 // the column of a chart's keys; -1: not known yet

		for text := range bytes.Lines(data) {
			l := line{text: text, content: bytes.TrimLeft(text, " ")}
			l.column, l.isItem = len(text)-len(l.content), bytes.HasPrefix(l.content, []byte("- "))

			startsChart := false
			if l.isItem && inEntries {
				inner := bytes.TrimLeft(l.content[2:], " ")
				if start := len(text) - len(inner); keys < 0 || start == keys {
					keys, l.column, l.content, l.isItem, startsChart = start, start, inner, false, true
				}
			}

			switch {
			case startsChart:
				l.role = chartStart
			case len(bytes.TrimSpace(l.content)) == 0 || l.content[0] == '#':
				l.role = blank
			case l.column == 0 && !l.isItem:
				l.role, inEntries, keys = topKey, bytes.HasPrefix(l.content, []byte("entries:")), -1
			case !inEntries:
				l.role = outside
			case keys < 0 || l.column < keys:
				l.role = between
			case l.column == keys && !l.isItem:
				l.role = chartKey
			default:
				l.role = chartValue
			}
			if !yield(l) {
				return
			}
		}
	}
}
