package text

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/unicode/norm"
	"pgregory.net/rapid"
)

// chunks is a reader that returns text in pieces of the given sizes, which repeat.
type chunks struct {
	text  []byte
	sizes []int
	next  int
}

func (c *chunks) Read(b []byte) (int, error) {
	if len(c.text) == 0 {
		return 0, io.EOF
	}
	size := min(len(b), c.sizes[c.next%len(c.sizes)], len(c.text))
	c.next++
	copy(b, c.text[:size])
	c.text = c.text[size:]
	return size, nil
}

func TestReaderDecodesAllEncodings(t *testing.T) {
	for _, e := range []struct {
		name, charset, letters string
		encoding               encoding.Encoding
	}{
		{"UTF-8", "", "aü\u0308e\u0301ß漢😀\" ,", encoding.Nop},
		{"UTF-8 with a byte order mark", "windows-1252", "aü\u0308e\u0301ß漢😀\" ,", unicode.UTF8BOM},
		{"UTF-16 LE", "", "aü\u0308e\u0301ß漢😀\" ,", unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)},
		{"UTF-16 BE", "", "aü\u0308e\u0301ß漢😀\" ,", unicode.UTF16(unicode.BigEndian, unicode.UseBOM)},
		{"UTF-16 LE without a byte order mark", "", "aü漢😀\" ,", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
		{"UTF-32", "", "aü漢😀\" ,", utf32.UTF32(utf32.LittleEndian, utf32.UseBOM)},
		{"windows-1252", "windows-1252", "aüß€\" ,", charmap.Windows1252},
		{"windows-1251", "Windows-1251", "aЖя\" ,", charmap.Windows1251},
		{"Shift JIS", "shift_jis", "a漢字\" ,", japanese.ShiftJIS},
	} {
		t.Run(e.name, func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				line := rapid.StringOfN(rapid.SampledFrom([]rune(e.letters)), 0, 3000, -1)
				lines := rapid.SliceOfN(line, 1, 5).Draw(t, "lines")
				lines[0] = "{" + lines[0]
				end := rapid.SampledFrom([]string{"\n", "\r\n", "\r"}).Draw(t, "line end")
				written, err := e.encoding.NewEncoder().Bytes([]byte(strings.Join(lines, end)))
				require.NoError(t, err)
				sizes := rapid.SliceOfN(rapid.IntRange(1, 5000), 1, 4).Draw(t, "sizes")
				r, err := NewReader(&chunks{text: written, sizes: sizes}, e.charset)
				require.NoError(t, err)
				got, err := io.ReadAll(r)
				if want := norm.NFC.String(strings.Join(lines, "\n")); err != nil || string(got) != want {
					t.Fatalf("read %q, %v; want %q", got, err, want)
				}
			})
		})
	}
}

func TestByteOrderMarksAreRemoved(t *testing.T) {
	for in, want := range map[string]string{
		"\uFEFFa\r\n\uFEFFb\r\n":                 "a\nb\n",
		"\uFEFF\uFEFFa":                          "a",
		"a\r\uFEFFb\n\r\n\rc":                    "a\nb\n\n\nc",
		"\xFF\xFEa\x00\n\x00\xFF\xFEb\x00\r\x00": "a\nb\n",
		"\x00a\x00b":                             "ab",
		"\x00\x00\xFE\xFF\x00\x00\x00a":          "a",
		"\uFEFF":                                 "",
		"":                                       "",
		"a":                                      "a",
	} {
		if got, err := Decode([]byte(in), ""); err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v; want %q", in, got, err, want)
		}
	}
}

func TestDecodeReportsThePositionOfAnError(t *testing.T) {
	for _, c := range []struct {
		name, charset, text string
		line, column        int
	}{
		{"undeclared code page", "", "ü\r\nK\xF6ln", 2, 2},
		{"byte that the code page doesn't define", "windows-1253", "ab\xD2", 1, 3},
		{"half a surrogate pair", "", "\xFF\xFEa\x00\x3D\xD8b\x00", 1, 2},
		{"odd number of bytes in UTF-16", "", "\xFE\xFF\x00a\x00", 1, 2},
		{"UTF-16 after UTF-8", "", "a\n\xFF\xFEb\x00", 2, 1},
		{"UTF-16 without a byte order mark after UTF-8", "", "ab\nc\x00d\x00", 2, 2},
	} {
		_, err := Decode([]byte(c.text), c.charset)
		var wrong *Error
		if !errors.As(err, &wrong) || wrong.Line != c.line || wrong.Column != c.column {
			t.Errorf("%s: got %v; want an error at line %d, column %d", c.name, err, c.line, c.column)
		}
	}
	if text, err := Decode([]byte("lost: \uFFFD"), ""); err != nil || string(text) != "lost: \uFFFD" {
		t.Errorf("replacement character in the text: %q, %v", text, err)
	}
	if _, err := Decode(nil, "windows-9999"); err == nil || !strings.Contains(err.Error(), "windows-9999") {
		t.Errorf("unknown charset: %v", err)
	}
}

func TestSecretRemovesOnlyMarksAndLineEnds(t *testing.T) {
	for in, want := range map[string]string{
		" pass word\u0301 \r\n":                  " pass word\u0301 ",
		"\uFEFF“secret”\n\n":                     "“secret”",
		"\npw\r":                                 "\npw",
		"\xFF\xFEp\x00w\x00\r\x00\n\x00":         "pw",
		"p\x00w\x00\n\x00":                       "pw",
		"\xFF\xFE\x3D\xD8 random bytes \x80\x81": "\xFF\xFE\x3D\xD8 random bytes \x80\x81",
		"K\xF6ln\n":                              "K\xF6ln",
		"":                                       "",
	} {
		if got := Secret([]byte(in)); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
	for in, want := range map[string]string{
		"secret":             "secret",
		"\xFF\xFEsecret\r":   "secret", // $(cat FILE) of a file in UTF-16
		"\xFE\xFFsecret":     "secret",
		"\uFEFFsecret\r":     "secret",
		"\xFF\xFErandom\x80": "\xFF\xFErandom\x80",
	} {
		if got := SecretVariable(in); got != want {
			t.Errorf("variable %q: got %q, want %q", in, got, want)
		}
	}
}

func TestIsAddress(t *testing.T) {
	for address, want := range map[string]bool{
		"kim@example.org":           true,
		"o'neil+builds@example.org": true,
		"zoë@bücher.example":        true,
		"“kim@example.org”":         false,
		"kim\u00a0@example.org":     false,
		"kim@example.org\u200b":     false,
		" kim@example.org":          false,
		"Kim <kim@example.org>":     false,
		"kim":                       false,
		"":                          false,
	} {
		if got := IsAddress(address); got != want {
			t.Errorf("IsAddress(%q) = %t", address, got)
		}
	}
}

func TestQuotesAround(t *testing.T) {
	for value, want := range map[string]bool{"“a”": true, "„a“": true, "«a»": true, `"a"`: false, "“a": false, "éa”": false, "“aé": false, "a”": false, "“": false, "": false} {
		if got := QuotesAround(value); got != want {
			t.Errorf("%s: got %t", value, got)
		}
	}
}

func TestSkipMark(t *testing.T) {
	for _, in := range []string{"{}", "\xEF\xBB\xBF{}", "\xFF\xFE{\x00}\x00"} {
		if got, err := io.ReadAll(SkipMark(strings.NewReader(in))); err != nil || string(got) != "{}" {
			t.Errorf("%q: got %q, %v", in, got, err)
		}
	}
}

func TestCount(t *testing.T) {
	for n, want := range []string{"0 nodes", "1 node", "2 nodes"} {
		if got := Count(n, "node", "nodes"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
