// Package badge draws badges for READMEs as SVG. For the same text, colors and logo, it produces the same output as npm
// badge-maker 6.0.0, so that badges of Tallygate and shields.io look alike next to each other. Golden files check this. Only
// letters that are newer than Unicode 15 may differ in case.
//
// The logos are from npm simple-icons (CC0 1.0): "make ui" builds them. The letter widths are from anafanafo (MIT, see
// widths.LICENSE): "npm ci", "npm run widths" and "npm run golden" in the directory golden update them and the golden files.
//
// Package serve provides the data and serves the badges.
package badge

import (
	"cmp"
	"slices"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"
)

// Style is the style of a badge.
type Style string

// The styles.
const (
	Flat        Style = "flat"
	FlatSquare  Style = "flat-square"
	Plastic     Style = "plastic"
	ForTheBadge Style = "for-the-badge"
	Social      Style = "social"
)

// Styles returns all styles, the default first.
func Styles() []Style { return []Style{Flat, FlatSquare, Plastic, ForTheBadge, Social} }

// ParseStyle returns the style with a name. ok is false if none exists.
func ParseStyle(name string) (s Style, ok bool) {
	s = Style(name)
	return s, slices.Contains(Styles(), s)
}

// Badge is the content and look of a badge. The zero Badge has no text and the style flat.
type Badge struct {
	Label   string // left; may be empty
	Message string // right

	// Colors of the message and the label: a name of shields.io ("brightgreen", "critical"),
	// hexadecimal digits with or without #, or a CSS color. For invalid colors, the default is
	// used.
	Color      string
	LabelColor string

	Logo string // URL of an image, usually of a [Logo]; empty: none

	Style Style // empty or unknown: flat
}

// Default colors.
const (
	defaultColor      = "#4b0"
	defaultLabelColor = "#555"
)

// SVG draws the badge.
func (b Badge) SVG() []byte {
	d := drawing{
		label: trim(b.Label), message: trim(b.Message), logo: valid(b.Logo),
		color: svgColor(valid(b.Color)), labelColor: svgColor(valid(b.LabelColor)),
	}
	d.color = cmp.Or(d.color, defaultColor)
	if d.logo != "" {
		d.logoWidth = logoSize
		if d.label != "" {
			d.logoPadding = 3
		}
	}
	d.out.b = make([]byte, 0, 1536+len(d.logo))
	switch b.Style {
	case ForTheBadge:
		d.forTheBadge()
	case Social:
		d.social()
	case FlatSquare, Plastic:
		d.flat(b.Style)
	default:
		d.flat(Flat)
	}
	return d.out.b
}

const logoSize = 14 // pixels

// drawing is the state of drawing a badge. Lengths are in pixels.
type drawing struct {
	label, message         string
	color                  string
	labelColor             string // empty: default
	logo                   string
	logoWidth, logoPadding float64

	out svg
}

// title returns the text for screen readers.
func (d *drawing) title() string {
	if d.label == "" {
		return d.message
	}
	return d.label + ": " + d.message
}

// frame draws the root element around the body.
func (d *drawing) frame(width, height float64, body func()) {
	title := d.title()
	d.out.tag("svg").str("xmlns", "http://www.w3.org/2000/svg").num("width", width).num("height", height)
	d.out.str("role", "img").str("aria-label", title).open()
	d.out.tag("title").open().text(title).end("title")
	body()
	d.out.end("svg")
}

// image draws the logo, if any, vertically centered.
func (d *drawing) image(x, height float64) {
	if d.logo == "" {
		return
	}
	d.out.tag("image").num("x", x).num("y", 0.5*(height-logoSize)).
		num("width", d.logoWidth).num("height", logoSize).str("href", d.logo).empty()
}

// trim removes white space around a text.
func trim(s string) string { return strings.TrimFunc(valid(s), isSpace) }

// isSpace reports whether r is white space in JavaScript, which differs from Go's definition: it
// includes the byte order mark and excludes the next-line control.
func isSpace(r rune) bool {
	switch r {
	case '\t', '\n', '\v', '\f', '\r', ' ', '\u00a0', '\u1680', '\u2028', '\u2029', '\u202f', '\u205f', '\u3000', '\ufeff':
		return true
	}
	return '\u2000' <= r && r <= '\u200a'
}

// valid replaces invalid UTF-8, which XML doesn't allow.
func valid(s string) string { return strings.ToValidUTF8(s, "\ufffd") }

// upper converts to upper case as JavaScript does, with the full mapping of Unicode: ß becomes
// SS. Letters added after Unicode 15 stay unchanged.
func upper(s string) string {
	for i := range len(s) {
		if s[i] >= 0x80 {
			return cases.Upper(language.Und).String(s)
		}
	}
	return strings.ToUpper(s)
}

// utf16Length returns the length of a text in JavaScript.
func utf16Length(s string) float64 {
	n := 0
	for _, r := range s {
		n++
		if r > 0xffff {
			n++
		}
	}
	return float64(n)
}
