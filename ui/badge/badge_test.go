package badge

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestParseStyle(t *testing.T) {
	for _, s := range Styles() {
		got, ok := ParseStyle(string(s))
		assert.True(t, ok, "%q must be accepted as a style", s)
		assert.Equal(t, s, got, "parsed style")
	}
	for _, name := range []string{"", "FLAT", "flat ", "popout"} {
		if _, ok := ParseStyle(name); ok {
			t.Errorf("%q is accepted as a style", name)
		}
	}
}

func TestUnknownStylesAreFlat(t *testing.T) {
	b := Badge{Label: "a", Message: "b", Style: "nonsense"}
	got := string(b.SVG())
	b.Style = Flat
	assert.Equal(t, string(b.SVG()), got)
}

func TestInvalidUTF8ProducesValidXML(t *testing.T) {
	const broken = "a\xffb\xc3"
	for _, s := range Styles() {
		b := Badge{Label: broken, Message: broken, Logo: broken, Color: broken, Style: s}
		wellFormed(t, b.SVG())
	}
}

// wellFormed fails the test if svg isn't well-formed XML or contains script.
func wellFormed(t *testing.T, svg []byte) {
	t.Helper()
	d := xml.NewDecoder(strings.NewReader(string(svg)))
	for depth := 0; ; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatalf("%v in %s", err, svg)
		}
		switch e := token.(type) {
		case xml.StartElement:
			depth++
			require.NotEqual(t, "script", e.Name.Local, "an element of %s", svg)
			for _, a := range e.Attr {
				if strings.HasPrefix(strings.ToLower(a.Name.Local), "on") {
					t.Fatalf("the event handler %s is in %s", a.Name.Local, svg)
				}
			}
		case xml.EndElement:
			depth--
		case xml.CharData:
			if depth == 0 {
				t.Fatalf("text outside of the image: %s", svg)
			}
		}
	}
}

// controls reports whether XML can't represent a character. Badges don't remove such characters,
// like the reference implementation, and our texts don't contain any.
func controls(r rune) bool {
	return r < ' ' && !strings.ContainsRune("\t\n\r", r) || r == 0xfffe || r == 0xffff
}

func FuzzSVG(f *testing.F) {
	f.Add("label", "message", "red", "#abc", "logo", uint8(0))
	f.Add("", "", "", "", "", uint8(4))
	f.Add("<a>&\"'", "]]>", "rgb(1,2,3)", "hsl(1,2%,3%)", "\"/><script>", uint8(3))
	f.Add("ß", "\U00010428", "", " gold", "", uint8(4))
	f.Fuzz(func(t *testing.T, label, message, color, labelColor, logo string, style uint8) {
		for _, s := range []string{label, message, color, labelColor, logo} {
			if strings.ContainsFunc(s, controls) {
				t.Skip("XML can't represent the text")
			}
		}
		wellFormed(t, Badge{
			Label: label, Message: message, Color: color, LabelColor: labelColor,
			Logo: logo, Style: Styles()[int(style)%len(Styles())],
		}.SVG())
	})
}

func FuzzColor(f *testing.F) {
	for _, c := range []string{"red", "#fff", "rgb(1, 2, 3)", "rgb(1% 2% 3% / .5)", "hsla(1turn,2%,3%,4%)", "\ufeffgold"} {
		f.Add(c)
	}
	f.Fuzz(func(t *testing.T, c string) {
		got := svgColor(c)
		if got == "" {
			return
		}
		for _, r := range got {
			if !unicode.IsSpace(r) && r != '\ufeff' && !strings.ContainsRune("#(),./%0123456789abcdefghijklmnopqrstuvwxyz", r) {
				t.Errorf("%q became %q, which has the unsafe character %q", c, got, r)
			}
		}
		if v := brightness(got); v < 0 || v > 1 {
			t.Errorf("brightness of %q is %v, want 0 to 1", got, v)
		}

		if again := svgColor(got); again != got {
			t.Errorf("%q became %q and then %q", c, got, again)
		}
	})
}
