package badge

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"encoding/base64"
	"encoding/binary"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestWidthTablesAreSortedAndComplete(t *testing.T) {
	for f, table := range widths() {
		assert.GreaterOrEqual(t, len(table.runs), 10_000, "runs of font %d", f)
		assert.NotZero(t, table.em, "em of font %d", f)

		last := rune(-1)
		for _, r := range table.runs {
			require.Greater(t, r.first, last, "font %d: the run %+v must begin after the previous run", f, r)
			require.GreaterOrEqual(t, r.last, r.first, "font %d: the run %+v must not end before it begins", f, r)

			last = r.last
		}
	}
}

func TestUnknownCharactersHaveTheWidthOfAnEm(t *testing.T) {
	table := widths()[verdana11]
	for _, r := range []rune{0x10ffff, 0xe0fff} {
		if _, ok := table.of(r); ok {
			t.Errorf("%U is in the table", r)
		}
		if got := verdana11.wholeWidth(strings.Repeat(string(r), 100)); got != float64(int64(table.em*100)) {
			t.Errorf("width of 100 times %U is %v", r, got)
		}
	}
}

func TestDamagedWidthsReturnAnError(t *testing.T) {
	zr, err := gzip.NewReader(bytes.NewReader(compressedWidths))
	require.NoError(t, err)
	data, err := io.ReadAll(zr)
	require.NoError(t, err)
	var half bytes.Buffer
	zw := gzip.NewWriter(&half)
	_, _ = zw.Write(data[:len(data)/2]) // writing to memory can't fail
	_ = zw.Close()
	for name, damaged := range map[string][]byte{"not gzip": []byte("x"), "truncated gzip": compressedWidths[:1000], "truncated data": half.Bytes()} {
		if _, err := decodeWidths(damaged); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// logoFile returns a file in the format of logos.mjs.
func logoFile(t *testing.T, index string, paths ...[]byte) []byte {
	t.Helper()
	deflated := deflate(t, index)
	file := binary.BigEndian.AppendUint32(nil, uint32(len(deflated)))
	return slices.Concat(append([][]byte{file, deflated}, paths...)...)
}

func deflate(t *testing.T, s string) []byte {
	t.Helper()
	var b bytes.Buffer
	w, err := flate.NewWriter(&b, flate.BestCompression)
	require.NoError(t, err)
	_, _ = w.Write([]byte(s)) // writing to memory can't fail
	_ = w.Close()
	return b.Bytes()
}

func TestDecodeLogos(t *testing.T) {
	path := deflate(t, "M0 0h24v24H0z")
	n := len(path)
	line := func(s string) string { return s + "\t" + string(rune('0'+n/10)) + string(rune('0'+n%10)) }
	set, err := decodeLogos(logoFile(t, line("nodedotjs\tnode.js\t00FF00\tNode &amp; js")+"\n"+line("x\t\t000000\tX"), path, path))
	require.NoError(t, err)
	require.Len(t, set, 3, "logos by slug and alias")

	for _, c := range []struct {
		slug, color string
		style       Style
		fill        string
	}{
		{slug: "nodedotjs", style: Flat, fill: "#00FF00"},
		{slug: "node.js", color: "nonsense", style: Flat, fill: "#00FF00"},
		{slug: "nodedotjs", color: "red", style: Flat, fill: "#dd4343"},
		{slug: "x", style: Flat, fill: "whitesmoke"},
		{slug: "x", style: Social, fill: "#000000"},
		{slug: "x", color: "ABC", style: Social, fill: "#abc"},
	} {
		encoded, ok := strings.CutPrefix(set[c.slug].URL(c.color, c.style), "data:image/svg+xml;base64,")
		svg, err := base64.StdEncoding.DecodeString(encoded)
		require.True(t, ok, "%s: want a data URL of an SVG, got %q", c.slug, encoded)
		require.NoError(t, err, "%s: decoding %q", c.slug, encoded)

		assert.Regexp(t, "^"+regexp.QuoteMeta(`<svg fill="`+c.fill+`" role=`), string(svg), "logo for %+v", c)
		assert.Regexp(t, `<path d="M0 0h24v24H0z"/></svg>$`, string(svg), "logo for %+v", c)

		wellFormed(t, svg)
	}
}

func TestDamagedLogosReturnAnError(t *testing.T) {
	good := logoFile(t, "a\t\t000000\tA\t3", []byte("xyz"))
	for name, file := range map[string][]byte{
		"empty":            nil,
		"without an index": good[:6],
		"too few fields":   logoFile(t, "a\t000000\tA\t3", []byte("xyz")),
		"invalid number":   logoFile(t, "a\t\t000000\tA\tx", []byte("xyz")),
		"negative number":  logoFile(t, "a\t\t000000\tA\t-1", []byte("xyz")),
		"truncated path":   good[:len(good)-1],
		"not deflated":     slices.Concat([]byte{0, 0, 0, 1}, []byte{0xff}),
	} {
		_, err := decodeLogos(file)
		assert.ErrorIs(t, err, errLogos, name)
	}
}

func TestAllLogosAreValidSVG(t *testing.T) {
	all := map[string]struct{}{}
	for _, logo := range logos() {
		all[logo.Slug] = struct{}{}
	}
	slugs := slices.Sorted(maps.Keys(all))
	if len(slugs) == 0 {
		t.Skip("logos are missing; run make ui")
	}
	if len(slugs) < 3000 {
		t.Errorf("only %d logos", len(slugs))
	}
	for _, slug := range slugs {
		logo, ok := FindLogo(slug)
		require.True(t, ok, "the logo %q is not found", slug)
		require.Equal(t, slug, logo.Slug, "slug of the logo")

		encoded := strings.TrimPrefix(logo.URL("", Flat), "data:image/svg+xml;base64,")
		svg, err := base64.StdEncoding.DecodeString(encoded)
		require.NoError(t, err)
		wellFormed(t, svg)
	}
	for name, slug := range map[string]string{"Node.js": "nodedotjs", "GitHub Actions": "githubactions", " docker ": "docker", "github-actions": "githubactions"} {
		logo, ok := FindLogo(name)
		require.True(t, ok, "the logo %q is not found", name)
		assert.Equal(t, slug, logo.Slug, "slug of the logo %q", name)
	}
	if _, ok := FindLogo("no such logo"); ok {
		t.Error("FindLogo returned a logo for an unknown name")
	}
}

func FuzzDecodeLogos(f *testing.F) {
	f.Add([]byte{0, 0, 0, 1, 0xff})
	f.Add([]byte("a\t\t000000\tA\t3"))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = decodeLogos(data)
		_, _ = decodeLogos(logoFile(t, string(data), data))
	})
}
