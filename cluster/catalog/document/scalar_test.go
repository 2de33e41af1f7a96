package document

import (
	"bufio"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

// requireReadsBack exports a text as a value, an item of a list and a key, and reads it again.
func requireReadsBack(t require.TestingT, s string) {
	name := strings.ReplaceAll(s, "\n", "") // the catalog refuses line breaks in keys

	var file strings.Builder
	e := &exporter{w: bufio.NewWriter(&file)}
	for _, section := range []string{"first", "last"} {
		e.entry(section, keys{{"list", []string{s}}, {"mapping", keys{{name, s}}}, {"value", s}})
	}
	require.NoError(t, e.w.Flush())

	var got []string
	r := &syntax.Reader{}
	r.Read([]byte(file.String()), func(entry syntax.Entry) {
		list, mapping, value := entry.Value.Content[1], entry.Value.Content[3], entry.Value.Content[5]
		for _, n := range []*syntax.Node{list.Content[0], mapping.Content[0], mapping.Content[1], value} {
			require.Equal(t, "!!str", n.Tag, "type of a value in:\n%s", &file)
			got = append(got, r.Text(n, ""))
		}
	})
	require.Empty(t, r.Finish(), "problems in:\n%s", &file)
	require.Equal(t, []string{s, name, s, s, s, name, s, s}, got, "texts in:\n%s", &file)
}

func TestExportKeepsEveryText(t *testing.T) {
	for _, s := range []string{
		" a\nb", "\ta\nb", "\na", "a\n\n", "a\n", "a\r\nb", "a\n \nb", "e\u0301\nb", "a\u00a0\nb", `"\`, "null", "1.10", "a #b", "a: b",
		"", "<<", "“a”", "a\u2028b", "a\n    b", "a\n---\nb", "\t\u0303", "\uFEFFa", "🚀\n", strings.Repeat("word ", 50) + "end",
	} {
		requireReadsBack(t, s)
	}

	piece := rapid.OneOf(rapid.StringN(0, 2, -1), rapid.SampledFrom([]string{
		"a", "1", " ", "    ", "\t", "\n", "\r", "#", ":", "-", "---", "...", "?", "|", "<", "%", "'", `"`, `\`, "“", "”",
		"\u0085", "\u00a0", "\u0303", "\u2028", "\u2029", "\uFEFF",
	}))
	rapid.Check(t, func(t *rapid.T) {
		requireReadsBack(t, strings.Join(rapid.SliceOfN(piece, 0, 8).Draw(t, "pieces"), ""))
	})
}

func TestExportedTextIsReadable(t *testing.T) {
	for s, want := range map[string]string{
		"https://a.example/{version}": "https://a.example/{version}",
		"Größe":                       "Größe",
		"two\nlines\n":                "|\n    two\n    lines",
		"NO":                          `"NO"`, // false for tools that read YAML 1.1
	} {
		assert.Equal(t, want, scalar(s, "  "), "YAML for %q", s)
	}
}
