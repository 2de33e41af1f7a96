package badge

import (
	"bytes"
	"compress/gzip"
	_ "embed" // the table of widths
	"encoding/binary"
	"fmt"
	"io"
	"sort"
	"strconv"
	"sync"
)

// svg is an XML document under construction. Each method appends to it and returns its receiver.
// Elements and attributes are written in the order of the calls.
type svg struct{ b []byte }

// tag starts an element. Write its attributes next, and then call [svg.open] or [svg.empty].
func (s *svg) tag(name string) *svg {
	s.b = append(append(s.b, '<'), name...)
	return s
}

// str writes an attribute.
func (s *svg) str(name, value string) *svg {
	s.attribute(name)
	s.b = appendEscaped(s.b, value)
	s.b = append(s.b, '"')
	return s
}

// num writes a numeric attribute with as few digits as possible.
func (s *svg) num(name string, value float64) *svg {
	s.attribute(name)
	s.b = strconv.AppendFloat(s.b, value, 'f', -1, 64)
	s.b = append(s.b, '"')
	return s
}

func (s *svg) attribute(name string) {
	s.b = append(append(append(s.b, ' '), name...), '=', '"')
}

// open ends the start tag of an element with content.
func (s *svg) open() *svg {
	s.b = append(s.b, '>')
	return s
}

// empty ends an element without content.
func (s *svg) empty() *svg {
	s.b = append(s.b, '/', '>')
	return s
}

// text writes text content.
func (s *svg) text(t string) *svg {
	s.b = appendEscaped(s.b, t)
	return s
}

// end writes an end tag.
func (s *svg) end(name string) *svg {
	s.b = append(append(append(s.b, '<', '/'), name...), '>')
	return s
}

// appendEscaped appends text, with special characters replaced by the five predefined entities
// (XML 1.0, section 4.6).
func appendEscaped(b []byte, s string) []byte {
	from := 0
	for i := range len(s) {
		var entity string
		switch s[i] {
		case '&':
			entity = "&amp;"
		case '<':
			entity = "&lt;"
		case '>':
			entity = "&gt;"
		case '"':
			entity = "&quot;"
		case '\'':
			entity = "&apos;"
		default:
			continue
		}
		b = append(append(b, s[from:i]...), entity...)
		from = i + 1
	}
	return append(b, s[from:]...)
}

// number formats a number for an attribute.
func number(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// font is a font with known character widths.
type font int

// In the order of the table.
const (
	verdana10 font = iota
	verdanaBold10
	verdana11
	helveticaBold11
	fonts
)

// compressedWidths is written by golden/widths.mjs, which describes the format. For the license of
// the data, see widths.LICENSE.
//
//go:embed widths.bin.gz
var compressedWidths []byte

// widthTable has the widths of a font's characters in pixels, as runs of characters.
type widthTable struct {
	runs []widthRun
	em   float64 // width of missing characters
}

type widthRun struct {
	first, last rune
	width       float64
}

// widths decodes the table when the first badge is drawn.
var widths = sync.OnceValue(func() *[fonts]widthTable {
	tables, err := decodeWidths(compressedWidths)
	if err != nil {
		panic(fmt.Sprintf("badge: the built-in table of widths: %v", err))
	}
	return tables
})

// decodeWidths decodes a file written by widths.mjs. It contains the number of runs for each
// font, and for each run the number of characters skipped before it, its length minus one and
// its width in hundredths of a pixel, all as unsigned varints.
func decodeWidths(compressed []byte) (*[fonts]widthTable, error) {
	zr, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(zr)
	if err != nil {
		return nil, err
	}
	tables := new([fonts]widthTable)
	next := func() int {
		v, n := binary.Uvarint(data)
		if n <= 0 {
			err = io.ErrUnexpectedEOF
			return 0
		}
		data = data[n:]
		return int(v)
	}
	for f := range tables {
		t := &tables[f]
		count := next()
		t.runs = make([]widthRun, 0, min(count, len(data)))
		at := 0
		for range count {
			first := at + next()
			at = first + next() + 1
			t.runs = append(t.runs, widthRun{rune(first), rune(at - 1), float64(next()) / 100})
			if err != nil {
				return nil, err
			}
		}
		t.em, _ = t.of('m')
	}
	return tables, err
}

// of returns the width of a character. ok is false if the table doesn't contain it.
func (t *widthTable) of(r rune) (width float64, ok bool) {
	if r < ' ' || r == 0x7f {
		return 0, true
	}
	i := sort.Search(len(t.runs), func(i int) bool { return t.runs[i].first > r }) - 1
	if i < 0 || r > t.runs[i].last {
		return 0, false
	}
	return t.runs[i].width, true
}

// wholeWidth returns the width of text, rounded down.
func (f font) wholeWidth(text string) float64 {
	t := &widths()[f]
	sum := 0.0
	for _, r := range text {
		w, ok := t.of(r)
		if !ok {
			w = t.em
		}
		sum += w
	}
	return float64(int64(sum))
}

// oddWidth returns the width rounded up to an odd number, so that centered text is more likely
// to start on a whole pixel.
func (f font) oddWidth(text string) float64 {
	n := int64(f.wholeWidth(text))
	return float64(n | 1)
}
