package text

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/unicode"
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
		{name: "UTF-8", letters: "\uFFFDaü\u0308e\u0301ß漢😀\" ,", encoding: encoding.Nop},
		{name: "UTF-8 with a byte order mark", charset: "windows-1252", letters: "\uFFFDaü\u0308e\u0301ß漢😀\" ,", encoding: unicode.UTF8BOM},
		{name: "UTF-16 LE", letters: "aü\u0308e\u0301ß漢😀\" ,", encoding: unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)},
		{name: "UTF-16 BE", letters: "aü\u0308e\u0301ß漢😀\" ,", encoding: unicode.UTF16(unicode.BigEndian, unicode.UseBOM)},
		{name: "declared UTF-16 LE", charset: "utf-16le", letters: "aü漢😀\" ,", encoding: unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
		{name: "windows-1252", charset: "windows-1252", letters: "aüß€\" ,", encoding: charmap.Windows1252},
		{name: "windows-1251", charset: "Windows-1251", letters: "aЖя\" ,", encoding: charmap.Windows1251},
		{name: "Shift JIS", charset: "shift_jis", letters: "a漢字\" ,", encoding: japanese.ShiftJIS},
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
				require.NoError(t, err)
				require.Equal(t, norm.NFC.String(strings.Join(lines, "\n")), string(got), "decoded text")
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
		"\uFEFF":                                 "",
		"":                                       "",
		"a":                                      "a",
	} {
		got, err := Decode([]byte(in), "")
		require.NoError(t, err, "%q", in)
		assert.Equal(t, want, string(got), "%q", in)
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
		{"UTF-16 LE without a byte order mark", "", "a\x00b\x00", 1, 2},
		{"UTF-16 BE without a byte order mark", "", "\x00a\x00b", 1, 1},
		{"UTF-32 LE", "", "\xFF\xFE\x00\x00a\x00\x00\x00", 1, 1},
		{"UTF-32 BE", "", "\x00\x00\xFE\xFF\x00\x00\x00a", 1, 1},
		{"UTF-16 after UTF-8", "", "a\n\xFF\xFEb\x00", 2, 1},
		{"UTF-16 without a byte order mark after UTF-8", "", "ab\nc\x00d\x00", 2, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := Decode([]byte(c.text), c.charset)
			var wrong *Error
			require.ErrorAs(t, err, &wrong)
			assert.Equal(t, c.line, wrong.Line, "line of the error")
			assert.Equal(t, c.column, wrong.Column, "column of the error")
		})
	}

	text, err := Decode([]byte("lost: \uFFFD"), "")
	require.NoError(t, err, "replacement character in the text")
	assert.Equal(t, "lost: \uFFFD", string(text), "replacement character in the text")

	_, err = Decode(nil, "windows-9999")
	assert.ErrorContains(t, err, "windows-9999", "unknown charset")
}

func TestSecretRemovesOnlyMarksAndLineEnds(t *testing.T) {
	for in, want := range map[string]string{
		" pass word\u0301 \r\n":                  " pass word\u0301 ",
		"\uFEFF“secret”\n\n":                     "“secret”",
		"\npw\r":                                 "\npw",
		"\xFF\xFEp\x00w\x00\r\x00\n\x00":         "pw",
		"p\x00w\x00\n\x00":                       "p\x00w\x00\n\x00",
		"\uFEFFK\xF6ln":                          "K\xF6ln",
		"\uFEFF\uFEFFpw":                         "\uFEFFpw",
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
		assert.Equal(t, want, IsAddress(address), "IsAddress(%q)", address)
	}
}

func TestQuotesAround(t *testing.T) {
	for value, want := range map[string]bool{"“a”": true, "„a“": true, "«a»": true, `"a"`: false, "“a": false, "éa”": false, "“aé": false, "a”": false, "“": false, "": false} {
		assert.Equal(t, want, QuotesAround(value), "QuotesAround(%q)", value)
	}
}

func TestSkipMark(t *testing.T) {
	for _, in := range []string{"{}", "\xEF\xBB\xBF{}", "\xFF\xFE{\x00}\x00"} {
		got, err := io.ReadAll(SkipMark(strings.NewReader(in)))
		require.NoError(t, err, "%q", in)
		assert.Equal(t, "{}", string(got), "%q", in)
	}
}

func TestCount(t *testing.T) {
	for n, want := range []string{"0 nodes", "1 node", "2 nodes"} {
		if got := Count(n, "node", "nodes"); got != want {
			t.Errorf("count with its noun: got %q, want %q", got, want)
		}
	}
}
