package badge

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWidthTablesAreSortedAndComplete(t *testing.T) {
	for f, table := range widths() {
		if len(table.runs) < 10_000 || table.em == 0 {
			t.Errorf("font %d has %d runs and an em of %v", f, len(table.runs), table.em)
		}
		last := rune(-1)
		for _, r := range table.runs {
			if r.first <= last || r.last < r.first {
				t.Fatalf("font %d: run %+v follows %d", f, r, last)
			}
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
	if err != nil || len(set) != 3 {
		t.Fatalf("%d logos, %v", len(set), err)
	}
	for _, c := range []struct {
		slug, color string
		style       Style
		fill        string
	}{
		{"nodedotjs", "", Flat, "#00FF00"},
		{"node.js", "nonsense", Flat, "#00FF00"},
		{"nodedotjs", "red", Flat, "#dd4343"},
		{"x", "", Flat, "whitesmoke"},
		{"x", "", Social, "#000000"},
		{"x", "ABC", Social, "#abc"},
	} {
		encoded, ok := strings.CutPrefix(set[c.slug].URL(c.color, c.style), "data:image/svg+xml;base64,")
		svg, err := base64.StdEncoding.DecodeString(encoded)
		if !ok || err != nil {
			t.Fatalf("%s: %v", encoded, err)
		}
		if !strings.HasPrefix(string(svg), `<svg fill="`+c.fill+`" role=`) || !strings.HasSuffix(string(svg), `<path d="M0 0h24v24H0z"/></svg>`) {
			t.Errorf("%+v: %s", c, svg)
		}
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
		if _, err := decodeLogos(file); !errors.Is(err, errLogos) {
			t.Errorf("%s: %v", name, err)
		}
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
		if !ok || logo.Slug != slug {
			t.Fatalf("%s is not found", slug)
		}
		encoded := strings.TrimPrefix(logo.URL("", Flat), "data:image/svg+xml;base64,")
		svg, err := base64.StdEncoding.DecodeString(encoded)
		require.NoError(t, err)
		wellFormed(t, svg)
	}
	for name, slug := range map[string]string{"Node.js": "nodedotjs", "GitHub Actions": "githubactions", " docker ": "docker", "github-actions": "githubactions"} {
		if logo, ok := FindLogo(name); !ok || logo.Slug != slug {
			t.Errorf("%q is %q", name, logo.Slug)
		}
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
