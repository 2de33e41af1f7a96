package syntax

import (
	"bytes"
	"regexp"
)

// pieceBytes is approximately how much of a list is parsed at a time. Nodes need about fifteen
// times the memory of their text, and files may have 100,000 packages.
const pieceBytes = 256 << 10

// piece is a part of a YAML document that can be parsed separately: some elements of a top-level
// block list, or the lines between such lists.
type piece struct {
	key     []byte // the line of the list's key; nil if text is a mapping instead of a list
	keyLine int    // line number of the key, from zero
	first   int    // index of the first element in its list
	line    int    // line number of the text in the file, from zero
	text    []byte
	starts  []int // offsets of the elements in text
}

var (
	listKey = regexp.MustCompile(`^("?)([A-Za-z_][A-Za-z0-9_-]*)("?):[ \t]*(?:#.*)?$`)
	dash    = regexp.MustCompile(`^( *)-(?: |$)`)
	// Documents with directives, or with content in the line of the marker, are read as a whole.
	plainMarker = regexp.MustCompile(`^---[ \t]*(?:#.*)?$`)
)

// pieces splits a document at the start of its top-level block lists and of their elements. It
// only uses indentation, so it may split a quoted scalar or a flow collection that spans
// several lines. That is harmless: such a piece doesn't parse, and the document is then read as
// a whole. A block scalar is always indented more than the dash of its element.
func pieces(document []byte, line int) []piece {
	var out []piece
	var misc *piece // collects the lines between lists
	lines := newLines(document, line)
	for text, number, ok := lines.next(); ok; text, number, ok = lines.next() {
		if len(out) == 0 && plainMarker.Match(trimEnd(text)) {
			continue
		}
		if listKey.Match(trimEnd(text)) {
			if list, ok := listPieces(lines, trimEnd(text), number); ok {
				out, misc = append(out, list...), nil
				continue
			}
		}
		if misc == nil {
			if blank(text) {
				continue
			}
			out = append(out, piece{line: number})
			misc = &out[len(out)-1]
			misc.text = text
			continue
		}
		misc.text = misc.text[:len(misc.text)+len(text)] // the lines are consecutive in memory
	}
	return out
}

// listPieces reads the elements of the list after a key. If there is no block list, it reads
// nothing.
func listPieces(lines *lineReader, key []byte, keyLine int) ([]piece, bool) {
	mark := *lines
	var indent int
	for {
		before := *lines
		text, _, ok := lines.next()
		if ok && blank(text) {
			continue
		}
		m := dash.FindSubmatch(trimEnd(text))
		if !ok || m == nil {
			*lines = mark
			return nil, false
		}
		indent = len(m[1])
		*lines = before
		break
	}
	out := []piece{{key: key, keyLine: keyLine, line: lines.line, text: lines.rest()[:0]}}
	count := 0
	for {
		before := *lines
		text, number, ok := lines.next()
		if !ok {
			return out, true
		}
		p := &out[len(out)-1]
		switch n := indentation(text); {
		case blank(text):
		case n < indent, n == indent && !dash.Match(trimEnd(text)):
			*lines = before
			return out, true
		case n == indent:
			if len(p.text) >= pieceBytes {
				out = append(out, piece{
					key: key, keyLine: keyLine, first: count, line: number, text: before.rest()[:0],
				})
				p = &out[len(out)-1]
			}
			p.starts = append(p.starts, len(p.text))
			count++
		}
		p.text = p.text[:len(p.text)+len(text)]
	}
}

// element returns one element of a piece.
func (p piece) element(i int) piece {
	start, end := p.starts[i], len(p.text)
	if i+1 < len(p.starts) {
		end = p.starts[i+1]
	}
	return piece{
		key: p.key, keyLine: p.keyLine, first: p.first + i,
		line: p.line + bytes.Count(p.text[:start], []byte("\n")),
		text: p.text[start:end], starts: []int{0},
	}
}

// documents splits a file at document markers, which are always at the start of a line (YAML 1.2.2,
// section 9.1.2). Comments and directives before a marker belong to the next document.
func documents(data []byte) (texts [][]byte, firstLines []int) {
	start, startLine := 0, 0
	lines := newLines(data, 0)
	for {
		at := lines.at
		text, number, ok := lines.next()
		if !ok {
			break
		}
		if !bytes.HasPrefix(text, []byte("---")) && !bytes.HasPrefix(text, []byte("...")) {
			continue
		}
		if len(trimEnd(text)) > 3 && text[3] != ' ' && text[3] != '\t' {
			continue
		}
		if text[0] == '-' && onlyPrefix(data[start:at]) {
			continue
		}
		if at > start {
			texts, firstLines = append(texts, data[start:at]), append(firstLines, startLine)
		}
		start, startLine = at, number
		if text[0] == '.' {
			start, startLine = lines.at, number+1
		}
	}
	return append(texts, data[start:]), append(firstLines, startLine)
}

// onlyPrefix reports whether the text only contains comments and directives.
func onlyPrefix(text []byte) bool {
	lines := newLines(text, 0)
	for text, _, ok := lines.next(); ok; text, _, ok = lines.next() {
		if !blank(text) && text[0] != '%' {
			return false
		}
	}
	return true
}

// lineReader iterates over lines, including their line breaks.
type lineReader struct {
	data []byte
	at   int
	line int // number of the next line
}

func newLines(data []byte, line int) *lineReader { return &lineReader{data: data, line: line} }

func (l *lineReader) rest() []byte { return l.data[l.at:] }

func (l *lineReader) next() (text []byte, number int, ok bool) {
	if l.at == len(l.data) {
		return nil, l.line, false
	}
	text, number = l.rest(), l.line
	if end := bytes.IndexByte(text, '\n'); end >= 0 {
		text = text[:end+1]
	}
	l.at += len(text)
	l.line++
	return text, number, true
}

func trimEnd(line []byte) []byte { return bytes.TrimRight(line, "\r\n") }

func indentation(line []byte) int { return len(line) - len(bytes.TrimLeft(line, " ")) }

// blank reports whether a line is empty or only contains a comment.
func blank(line []byte) bool {
	line = bytes.TrimLeft(line, " \t\r\n")
	return len(line) == 0 || line[0] == '#'
}
