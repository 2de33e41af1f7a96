package badge

import (
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/mazznoer/csscolorparser"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// shieldsColors are the color names of shields.io, with aliases.
var shieldsColors = map[string]string{
	"brightgreen": "#4b0", "success": "#4b0",
	"green":       "#67ac09",
	"yellow":      "#d8b800",
	"yellowgreen": "#95991a",
	"orange":      "#ea7233", "important": "#ea7233",
	"red": "#dd4343", "critical": "#dd4343",
	"blue": "#007ec6", "informational": "#007ec6",
	"grey": "#555", "gray": "#555",
	"lightgrey": "#939393", "lightgray": "#939393", "inactive": "#939393",
}

// ColorNames returns the color names of shields.io, in order.
func ColorNames() []string { return slices.Sorted(maps.Keys(shieldsColors)) }

// IsColor reports whether a color is valid in a [Badge].
func IsColor(c string) bool { return svgColor(valid(c)) != "" }

// svgColor returns a color for SVG, or "" if it is invalid. Like shields.io, it accepts only
// lower-case names.
func svgColor(c string) string {
	if named := shieldsColors[c]; named != "" {
		return named
	}
	if (len(c) == 3 || len(c) == 6) && allHex(c) {
		return "#" + strings.ToLower(c)
	}
	if _, ok := parseColor(trim(c)); ok {
		return strings.ToLower(c) // SVG ignores the white space
	}
	return ""
}

// lightText is the text color on a dark background.
const lightText = "#fff"

// textColors returns the colors of text and its shadow on a background.
func textColors(ground string) (text, shadow string) {
	if brightness(ground) <= 0.69 {
		return lightText, "#010101"
	}
	return "#333", "#ccc"
}

// brightness returns the perceived brightness of a color from 0 to 1 with two decimals (W3C,
// Techniques for Accessibility Evaluation, 2.2). Invalid colors count as black.
func brightness(c string) float64 {
	rgb, ok := parseColor(c)
	if !ok {
		return 0
	}
	light := (rgb[0]*299 + rgb[1]*587 + rgb[2]*114) / 255000
	rounded, err := strconv.ParseFloat(strconv.FormatFloat(light, 'f', 2, 64), 64)
	if err != nil {
		return 0 // unreachable: FormatFloat wrote it
	}
	return rounded
}

// rgb has integers from 0 to 255.
type rgb [3]float64

// The color functions that shields.io accepts, which are fewer than in CSS: only integers, for example.
const (
	opacitySyntax = `(?:\d+%|[01]|0?\.\d+) *`
	channelSyntax = `(\d+)(%?)`
)

var (
	rgbWithCommas = regexp.MustCompile(`^rgba?\( *` + channelSyntax + ` *, *` + channelSyntax + ` *, *` + channelSyntax + ` *(?:, *` + opacitySyntax + `)?\)$`)
	rgbWithSpaces = regexp.MustCompile(`^rgba?\( *` + channelSyntax + ` +` + channelSyntax + ` +` + channelSyntax + ` *(?:/ *` + opacitySyntax + `)?\)$`)
	hslWithCommas = regexp.MustCompile(`^hsla?\( *(\d+)(deg|rad|grad|turn|) *, *(\d+)% *, *(\d+)% *(?:, *` + opacitySyntax + `)?\)$`)

	degrees = map[string]float64{"": 1, "deg": 1, "rad": 180 / math.Pi, "grad": 0.9, "turn": 360}
)

// parseColor parses a CSS color like npm css-color-converter 2.0.0: names, #rgb, #rgba, #rrggbb, #rrggbbaa, rgb(), rgba(), hsl()
// and hsla(). It ignores the opacity, but checks its syntax.
//
// csscolorparser only reads names and digits. For functions it accepts more, and rounds in another way, so colors wouldn't match
// shields.io.
func parseColor(c string) (rgb, bool) {
	if _, named := csscolorparser.NamedColors[c]; named || strings.HasPrefix(c, "#") && allHex(c[1:]) {
		color, err := csscolorparser.Parse(c)
		r, g, b, _ := color.RGBA255()
		return rgb{float64(r), float64(g), float64(b)}, err == nil
	}
	c = text.ReplaceFunc(c, isSpace, ' ')
	if m := hslWithCommas.FindStringSubmatch(c); m != nil {
		v, ok := numbers(m[1], m[3], m[4])
		hue := math.Floor(v[0]*degrees[m[2]]*1e5+0.5) / 1e5
		return fromHSL(hue/60, v[1]/100, v[2]/100), ok
	}
	m := rgbWithCommas.FindStringSubmatch(c)
	if m == nil {
		m = rgbWithSpaces.FindStringSubmatch(c)
	}
	if m == nil || m[2] != m[4] || m[2] != m[6] { // all are percentages, or none is
		return rgb{}, false
	}
	out, ok := numbers(m[1], m[3], m[5])
	for i, v := range out {
		if m[2] == "%" {
			v = v * 255 / 100
		}
		out[i] = channel(v)
	}
	return out, ok
}

// numbers parses three integers. ok is false if one is too large for a float64.
func numbers(digits ...string) (values [3]float64, ok bool) {
	for i, text := range digits {
		var err error
		if values[i], err = strconv.ParseFloat(text, 64); err != nil {
			return values, false
		}
	}
	return values, true
}

func allHex(s string) bool { return s != "" && strings.Trim(s, "0123456789abcdefABCDEF") == "" }

// fromHSL converts a hue in sixths of the circle, a saturation and a lightness (CSS
// Color 4, section 7.1).
func fromHSL(hue, saturation, lightness float64) rgb {
	chroma := (1 - math.Abs(2*lightness-1)) * saturation
	second := chroma * (1 - math.Abs(math.Mod(hue, 2)-1))
	var out rgb
	switch {
	case hue < 1:
		out = rgb{chroma, second, 0}
	case hue < 2:
		out = rgb{second, chroma, 0}
	case hue < 3:
		out = rgb{0, chroma, second}
	case hue < 4:
		out = rgb{0, second, chroma}
	case hue < 5:
		out = rgb{second, 0, chroma}
	default: // also for angles above 360°
		out = rgb{chroma, 0, second}
	}
	base := lightness - chroma/2
	for i, v := range out {
		out[i] = channel((v + base) * 255)
	}
	return out
}

// channel truncates a number to an integer from 0 to 255. Like the reference implementation, it uses only the leading digits of
// the number as JavaScript would print it, so 5e-15 becomes 5.
func channel(v float64) float64 {
	if a := math.Abs(v); a != 0 && (a < 1e-6 || a >= 1e21) {
		digits := strconv.FormatFloat(a, 'e', -1, 64)
		v = math.Copysign(float64(digits[0]-'0'), v)
	}
	return min(max(math.Trunc(v), 0), 255)
}
