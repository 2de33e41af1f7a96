package badge

import (
	"cmp"
	"unicode/utf8"
)

// Text is drawn ten times as large and scaled down, because browsers place letters on whole
// pixels.
const (
	textScale     = 10
	textTransform = "scale(.1)"
)

const textFonts = "Verdana,Geneva,DejaVu Sans,sans-serif"

// flatLook has the differences between the styles flat, flat-square and plastic.
type flatLook struct {
	height    float64
	textY     float64
	shadow    bool    // text has a shadow
	gradient  bool    // with a gradient from top to bottom
	roundness float64 // radius of the corners
}

var flatLooks = map[Style]flatLook{
	Flat:       {height: 20, textY: 140, shadow: true, gradient: true, roundness: 3},
	FlatSquare: {height: 20, textY: 140},
	Plastic:    {height: 18, textY: 130, shadow: true, gradient: true, roundness: 4},
}

// flatPadding is the padding of text.
const flatPadding = 5

// flatSide is one side of a badge.
type flatSide struct {
	text      string
	textWidth float64
	margin    float64 // space left of the text, without padding
	width     float64
	color     string // background color
}

// flat draws badges in the styles flat, flat-square and plastic.
func (d *drawing) flat(style Style) {
	look := flatLooks[style]
	left, right := d.flatSides()
	d.frame(left.width+right.width, look.height, func() {
		if look.gradient {
			d.flatDefinitions(style, look, left.width+right.width)
		}
		d.flatBackground(look, left, right)
		d.out.tag("g").str("fill", lightText).str("text-anchor", "middle").str("font-family", textFonts).
			str("text-rendering", "geometricPrecision").str("font-size", "110").open()
		d.image(flatPadding, look.height)
		d.flatText(look, left)
		d.flatText(look, right)
		d.out.end("g")
	})
}

// flatSides returns both sides with their widths.
func (d *drawing) flatSides() (left, right flatSide) {
	logo := d.logoWidth + d.logoPadding
	left = flatSide{text: d.label, margin: logo + 1, color: d.labelColor}
	right = flatSide{text: d.message, color: d.color}
	// An empty label with a color still has its own side.
	labelled := d.label != "" || d.labelColor != ""
	switch {
	case !labelled && d.logo == "":
		left.color = d.color
	case d.labelColor == "":
		left.color = defaultLabelColor
	}
	if d.label != "" {
		left.textWidth = verdana11.oddWidth(d.label)
	}
	if labelled {
		left.width = left.textWidth + 2*flatPadding + logo
	}

	right.textWidth = verdana11.oddWidth(d.message)
	right.width = right.textWidth + 2*flatPadding
	right.margin = left.width
	if d.message != "" {
		right.margin--
	}
	switch {
	case labelled:
	case d.logo == "":
		right.margin++
	default:
		right.margin += logo + flatPadding
		right.width += logo
		if d.message != "" {
			right.width += flatPadding - 1
		}
	}
	return left, right
}

// flatDefinitions draws the elements that others refer to: the blur of shadows, the gradient and
// the rounded outline.
func (d *drawing) flatDefinitions(style Style, look flatLook, width float64) {
	d.out.tag("filter").str("id", "blur").open()
	d.out.tag("feGaussianBlur").str("stdDeviation", "16").empty().end("filter")
	d.out.tag("linearGradient").str("id", "s").str("x2", "0").str("y2", "100%").open()
	if style == Plastic {
		d.stop("0", "#fff", ".7")
		d.stop(".1", "#aaa", ".1")
		d.stop(".9", "#000", ".3")
		d.stop("1", "#000", ".5")
	} else {
		d.stop("0", "#bbb", ".1")
		d.stop("1", "", ".1")
	}
	d.out.end("linearGradient")
	d.out.tag("clipPath").str("id", "r").open()
	d.out.tag("rect").num("width", width).num("height", look.height).num("rx", look.roundness).empty()
	d.out.end("clipPath")
}

// stop draws a color stop of a gradient; "" is black.
func (d *drawing) stop(offset, color, opacity string) {
	d.out.tag("stop").str("offset", offset)
	if color != "" {
		d.out.str("stop-color", color)
	}
	d.out.str("stop-opacity", opacity).empty()
}

func (d *drawing) flatBackground(look flatLook, left, right flatSide) {
	d.out.tag("g")
	if look.gradient {
		d.out.str("clip-path", "url(#r)").open()
	} else {
		d.out.str("shape-rendering", "crispEdges").open()
	}
	d.out.tag("rect").num("width", left.width).num("height", look.height).str("fill", left.color).empty()
	d.out.tag("rect").num("x", left.width).num("width", right.width).num("height", look.height).
		str("fill", right.color).empty()
	if look.gradient {
		d.out.tag("rect").num("width", left.width+right.width).num("height", look.height).
			str("fill", "url(#s)").empty()
	}
	d.out.end("g")
}

// flatText draws the text of one side.
func (d *drawing) flatText(look flatLook, side flatSide) {
	if side.text == "" {
		return
	}
	x := textScale * (side.margin + 0.5*side.textWidth + flatPadding)
	length := textScale * side.textWidth
	text, shadow := textColors(side.color)
	if !look.shadow {
		d.out.tag("text").num("x", x).num("y", look.textY).num("textLength", length).str("transform", textTransform)
		d.fill(text)
		d.out.open().text(side.text).end("text")
		return
	}
	d.out.tag("g").str("transform", textTransform).open()
	d.out.tag("g").str("aria-hidden", "true").str("fill", shadow).open()
	d.out.tag("text").num("x", x).num("y", look.textY+textScale).str("fill-opacity", ".8").
		str("filter", "url(#blur)").num("textLength", length).open().text(side.text).end("text")
	d.out.tag("text").num("x", x).num("y", look.textY+textScale).str("fill-opacity", ".3").
		num("textLength", length).open().text(side.text).end("text")
	d.out.end("g")
	d.out.tag("text").num("x", x).num("y", look.textY).num("textLength", length)
	d.fill(text)
	d.out.open().text(side.text).end("text")
	d.out.end("g")
}

// fill writes the color of text, unless the text inherits that color from its group.
func (d *drawing) fill(color string) {
	if color != lightText {
		d.out.str("fill", color)
	}
}

// Lengths of the style for-the-badge, in pixels.
const (
	bigHeight     = 28
	bigTextMargin = 12
	bigLogoMargin = 9
	bigGutter     = 6 // between logo and text
	bigSpacing    = 1.25
	bigTextY      = 175
)

// forTheBadge draws badges in the style for-the-badge, with upper-case text.
func (d *drawing) forTheBadge() {
	d.label, d.message = upper(d.label), upper(d.message)
	labelWidth := spaced(verdana10, d.label)
	messageWidth := spaced(verdanaBold10, d.message)

	gutter := float64(bigGutter)
	if d.label == "" && d.message == "" {
		gutter -= bigLogoMargin
	}
	labelX := float64(bigTextMargin)
	if d.logo != "" {
		labelX = bigLogoMargin + d.logoWidth + gutter
	}
	// A logo without a label has its own side if it has a color.
	split := d.label != "" || d.logo != "" && d.labelColor != ""
	left := 0.0
	switch {
	case d.label != "":
		left = labelX + labelWidth + bigTextMargin
	case split:
		left = 2*bigLogoMargin + d.logoWidth
	}
	messageX := left + bigTextMargin
	right := 2*bigTextMargin + messageWidth
	if !split && d.logo != "" {
		messageX += d.logoWidth + gutter
		right += d.logoWidth + gutter
	}
	labelColor := cmp.Or(d.labelColor, defaultLabelColor)

	d.frame(left+right, bigHeight, func() {
		d.out.tag("g").str("shape-rendering", "crispEdges").open()
		if split {
			d.out.tag("rect").num("width", left).num("height", bigHeight).str("fill", labelColor).empty()
			d.out.tag("rect").num("x", left)
		} else {
			d.out.tag("rect")
		}
		d.out.num("width", right).num("height", bigHeight).str("fill", d.color).empty()
		d.out.end("g")

		d.out.tag("g").str("fill", lightText).str("text-anchor", "middle").str("font-family", textFonts).
			str("text-rendering", "geometricPrecision").str("font-size", "100").open()
		d.image(bigLogoMargin, bigHeight)
		if d.label != "" {
			d.bigLetters(d.label, labelX, labelWidth, labelColor, false)
		}
		d.bigLetters(d.message, messageX, messageWidth, d.color, true)
		d.out.end("g")
	})
}

// spaced returns the width of text with the letter spacing of badge-maker, which is per UTF-16
// unit.
func spaced(f font, text string) float64 {
	if text == "" {
		return 0
	}
	return f.wholeWidth(text) + bigSpacing*utf16Length(text)
}

func (d *drawing) bigLetters(text string, x, width float64, background string, bold bool) {
	color, _ := textColors(background)
	d.out.tag("text").str("transform", textTransform).num("x", textScale*(x+0.5*width)).num("y", bigTextY).
		num("textLength", textScale*width)
	if bold {
		d.out.str("font-weight", "bold")
	}
	d.fill(color)
	d.out.open().text(text).end("text")
}

// Lengths of the style social, in pixels.
const (
	socialHeight         = 20
	socialInner          = 19
	socialLabelPadding   = 5
	socialMessagePadding = 4
	socialGutter         = 6 // between the label and the bubble of the message
	socialTextY          = 140
)

const socialFonts = "Helvetica Neue,Helvetica,Arial,sans-serif"

// social draws badges in the style social: a button and a speech bubble, with fixed colors.
func (d *drawing) social() {
	d.label = capitalized(d.label)
	logo := d.logoWidth + d.logoPadding
	labelWidth, messageWidth := helveticaBold11.oddWidth(d.label), helveticaBold11.oddWidth(d.message)
	left := labelWidth + logo + 2*socialLabelPadding
	bubble := messageWidth + 2*socialMessagePadding
	width := left + 1
	if d.message != "" {
		width += socialGutter + bubble
	}

	d.frame(width, socialHeight, func() {
		d.out.tag("style").open().text("a:hover #llink{fill:url(#b);stroke:#ccc}a:hover #rlink{fill:#4183c4}").end("style")
		d.out.tag("linearGradient").str("id", "a").str("x2", "0").str("y2", "100%").open()
		d.stop("0", "#fcfcfc", "0")
		d.stop("1", "", ".1")
		d.out.end("linearGradient")
		d.out.tag("linearGradient").str("id", "b").str("x2", "0").str("y2", "100%").open()
		d.stop("0", "#ccc", ".1")
		d.stop("1", "", ".1")
		d.out.end("linearGradient")

		d.out.tag("g").str("stroke", "#d5d5d5").open()
		d.out.tag("rect").str("stroke", "none").str("fill", "#fcfcfc").str("x", ".5").str("y", ".5").
			num("width", left).num("height", socialInner).str("rx", "2").empty()
		if d.message != "" {
			d.socialBubble(left+socialGutter, bubble)
		}
		d.out.end("g")
		d.image(socialLabelPadding, socialHeight)

		// The root element has a title.
		d.out.tag("g").str("aria-hidden", "true").str("fill", "#333").str("text-anchor", "middle").
			str("font-family", socialFonts).str("text-rendering", "geometricPrecision").
			str("font-weight", "700").str("font-size", "110px").str("line-height", "14px").open()
		d.socialLabel(textScale*(logo+labelWidth/2+socialLabelPadding), textScale*labelWidth, left)
		if d.message != "" {
			d.socialMessage(left+socialGutter, bubble, textScale*messageWidth)
		}
		d.out.end("g")
	})
}

// socialBubble draws the speech bubble of the message.
func (d *drawing) socialBubble(x, width float64) {
	d.out.tag("rect").num("x", x+0.5).str("y", ".5").num("width", width).num("height", socialInner).
		str("rx", "2").str("fill", "#fafafa").empty()
	d.out.tag("rect").num("x", x).str("y", "7.5").str("width", ".5").str("height", "5").
		str("stroke", "#fafafa").empty()
	d.out.tag("path").str("d", "M"+number(x+0.5)+" 6.5 l-3 3v1 l3 3").str("fill", "#fafafa").empty()
}

// socialLabel draws the text of the label, centered at x.
func (d *drawing) socialLabel(x, length, width float64) {
	d.out.tag("rect").str("id", "llink").str("stroke", "#d5d5d5").str("fill", "url(#a)").
		str("x", ".5").str("y", ".5").num("width", width).num("height", socialInner).str("rx", "2").empty()
	d.socialShadow(d.label, x, length)
	d.out.tag("text").num("x", x).num("y", socialTextY).str("transform", textTransform).
		num("textLength", length).open().text(d.label).end("text")
}

// socialMessage draws the text of the message.
func (d *drawing) socialMessage(left, width, length float64) {
	x := textScale * (left + width/2)
	d.socialShadow(d.message, x, length)
	d.out.tag("text").str("id", "rlink").num("x", x).num("y", socialTextY).
		str("transform", textTransform).num("textLength", length).open().text(d.message).end("text")
}

func (d *drawing) socialShadow(text string, x, length float64) {
	d.out.tag("text").str("aria-hidden", "true").num("x", x).num("y", socialTextY+textScale).str("fill", "#fff").
		str("transform", textTransform).num("textLength", length).open().text(text).end("text")
}

// capitalized returns text with an upper-case first letter. Like badge-maker, which looks at
// UTF-16 units, it doesn't change letters beyond the basic plane.
func capitalized(s string) string {
	r, size := utf8.DecodeRuneInString(s)
	if r > 0xffff {
		return s
	}
	return upper(s[:size]) + s[size:]
}
