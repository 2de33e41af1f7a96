package syntax

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
	"pgregory.net/rapid"
)

// entries returns the entries of a file as "document path value@line:column".
func entries(t *testing.T, name, data string) (out, problems []string) {
	t.Helper()
	r := &Reader{File: name}
	r.Read([]byte(data), func(e Entry) {
		out = append(out, fmt.Sprintf("%d %s %s@%d:%d", e.Document, e.Path, show(e.Value), e.Value.Line, e.Value.Column))
	})
	for _, p := range r.Finish() {
		problems = append(problems, p.Error())
	}
	return out, problems
}

func show(n *Node) string {
	n = Follow(n)
	var parts []string
	for _, c := range n.Content {
		parts = append(parts, show(c))
	}
	switch n.Kind {
	case yaml.MappingNode:
		return "{" + strings.Join(parts, " ") + "}"
	case yaml.SequenceNode:
		return "[" + strings.Join(parts, " ") + "]"
	}
	return n.Value
}

func TestEveryTopLevelValueIsAnEntry(t *testing.T) {
	for _, c := range []struct {
		name, data string
		want       []string
	}{
		{"block lists", "a:\n  - x: 1\n    y: 2\n  # why\n  - z\nb:\n- q\n", []string{
			"0 a[0] {x 1 y 2}@2:5", "0 a[1] z@5:5", "0 b[0] q@7:3",
		}},
		{"flow lists and plain values", "owner: acme # me\na: [x,\n  y]\nb: []\n", []string{
			"0 owner acme@1:8", "0 a[0] x@2:5", "0 a[1] y@3:3", "0 b []@4:4",
		}},
		{"several documents", "# first\n---\na:\n - x\n---\nb: 1\n...\n# the end\n", []string{
			"0 a[0] x@4:4", "1 b 1@6:4",
		}},
		{"a document on the line of its marker", "--- {a: [x]}\n", []string{"0 a[0] x@1:10"}},
		{"directives", "%YAML 1.1\n---\na:\n - x\n", []string{"0 a[0] x@4:4"}},
		{"a block scalar that looks like a list", "a:\n  - |\n    - no\n     - no\n  - yes\n", []string{
			"0 a[0] - no\n - no\n@2:5", "0 a[1] yes@5:5",
		}},
		{"a quoted scalar with a line that looks like an element", "a:\n  - \"x\n  - y\"\n  - z\n", []string{
			"0 a[0] x - y@2:5", "0 a[1] z@4:5",
		}},
		{"aliases of other entries", "x-one: &one {p: 1}\na:\n  - *one\n  - <<: *one\n", []string{
			"0 x-one {p 1}@1:8", "0 a[0] {p 1}@3:5", "0 a[1] {<< {p 1}}@4:5",
		}},
		{"windows line ends", "a:\r\n  - x\r\n  - y\r\n", []string{"0 a[0] x@2:5", "0 a[1] y@3:5"}},
		{"a byte order mark", "\ufeffa:\n  - x\n", []string{"0 a[0] x@2:5"}},
		{"UTF-16", "\xff\xfea\x00:\x00\n\x00 \x00-\x00 \x00x\x00", []string{"0 a[0] x@2:4"}},
		{"JSON", "{\"a\": [{\"x\": 1.50},\n null], \"é\": \"\\ud83d\\ude80\"}", []string{
			"0 a[0] {x 1.50}@1:8", "0 a[1] null@2:2", "0 é 🚀@2:14",
		}},
		{"several JSON documents", "{\"a\": 1}\n{\"a\": []}", []string{"0 a 1@1:7", "1 a []@2:7"}},
		{"YAML that looks like JSON", "{a: [x, # why\n 'y']}\n", []string{"0 a[0] x@1:6", "0 a[1] y@2:2"}},
		{"only a comment", "# only words\n", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, problems := entries(t, "f.yaml", c.data)
			assert.Equal(t, c.want, got, "entries")
			assert.Empty(t, problems, "problems")
		})
	}
}

func TestReadContinuesAfterSyntaxErrors(t *testing.T) {
	got, problems := entries(t, "f.yaml", strings.Join([]string{
		"a:",
		"  - name: good",
		"  - name: bad: worse",
		"  - {path: /dl/{version}, x: y}",
		"  - name: fine",
		"b:",
		"\t- tab",
		"c:",
		"  - last",
	}, "\n"))
	want := []string{"0 a[0] {name good}@2:5", "0 a[3] {name fine}@5:5", "0 c[0] last@9:5"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("entries read despite syntax errors (document, path, value@line:column): got %q, want %q", got, want)
	}
	require.GreaterOrEqual(t, len(problems), 3, "problems: %q", problems)
	for i, position := range []string{`^f\.yaml:3:`, `^f\.yaml:4:`, `^f\.yaml:7:`} {
		assert.Regexp(t, position, problems[i], "position of problem %d in %q", i, problems)
	}
}

func TestErrorsHavePositions(t *testing.T) {
	for _, c := range []struct{ name, file, data, want string }{
		{"not UTF-8", "f.yaml", "a: x\nb: y\xffz", "f.yaml:2:5: this character can't be decoded; save the file as UTF-8"},
		{"a list at the top", "f.yaml", "- x\n", "f.yaml:1:1: the top of the file is not a mapping; start it with a key, such as \"packages:\""},
		{"JSON with a trailing comma", "f.json", "{\n\"a\": [1,]}", "f.json:2:8: this is not JSON: invalid character ',' looking for beginning of value"},
		{"truncated JSON", "f.json", "{\"a\": [1", "f.json:1:9: this is not JSON: unexpected end of the file"},
		{"an unknown anchor", "f.yaml", "a:\n  - *x\n", "f.yaml:2:3: this is not YAML: unknown anchor 'x' referenced; define it earlier in this file, or quote values that start with \"*\""},
		{"a line of Markdown", "f.yaml", "```yaml\na: b\n", "f.yaml:1:1: this is not YAML: found character that cannot start any token; remove the lines that start with ```"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, problems := entries(t, c.file, c.data)
			assert.Equal(t, []string{c.want}, problems, "problems")
		})
	}
}

// Compares reading a file in pieces with reading it as a whole.
func TestReadingInPiecesGivesTheSameEntries(t *testing.T) {
	line := rapid.SampledFrom([]string{
		"a:", "b:", "a: 1", "  - x", "- x", "  - k: v", "    l: w", "  - |", "    text", "   - text", "  - \"open",
		"    close\"", "  - [1,", "    2]", "# c", "", "x: &a {k: v}", "  - *a", "  - 'it''s", "---", "  -", "    - n", "b: [", "]",
	})
	rapid.Check(t, func(t *rapid.T) {
		data := strings.Join(rapid.SliceOfN(line, 0, 12).Draw(t, "lines"), "\n")
		var pieced, whole []string
		r := &Reader{File: "f"}
		r.Read([]byte(data), func(e Entry) { pieced = append(pieced, e.Path+show(e.Value)) })
		if len(r.Problems) > 0 {
			return
		}
		texts, lines := documents([]byte(data))
		number := 0
		for i := range texts {
			top, err := parseYAML(texts[i], lines[i])
			if err != nil {
				t.Fatalf("%q can be parsed in pieces, but not as a whole: %v", data, err)
			}
			if top != nil {
				emit(number, top, func(e Entry) { whole = append(whole, e.Path+show(e.Value)) })
				number++
			}
		}
		if !reflect.DeepEqual(pieced, whole) {
			t.Fatalf("%q\npieces %q\nwhole  %q", data, pieced, whole)
		}
	})
}

func FuzzRead(f *testing.F) {
	for _, seed := range []string{
		"a:\n  - x: 1\n", "{\"a\": [1]}", "---\na: [x]\n...\n", "%YAML 1.1\n---\n- x", "a: &x\n  - *x\n", "a:\n\t- x", "\"a\":\n- ? x\n",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		r := &Reader{File: "f"}
		r.Read(data, func(e Entry) {
			if m := r.Mapping(e.Value, e.Path); m != nil {
				m.Text("a")
				m.Texts("b")
				m.Close(nil)
			}
		})
		for _, p := range r.Finish() {
			require.NotEmpty(t, p.Message, "message of the problem %+v", p)
			require.NotEmpty(t, p.File, "file of the problem %+v", p)
		}
	})
}

func TestErrorsNameInvisibleCharacters(t *testing.T) {
	for data, want := range map[string]string{
		"owner:\u00A0acme\na:\n  - b: 1\n":          "f.yaml:1:7: there is a no-break space (U+00A0) here; replace it with a normal space",
		"a:\n  - name: x\n    type:\u00A0docker\n":  "f.yaml:3:10: there is a no-break space (U+00A0) here; replace it with a normal space",
		"a:\n  - b: 1\n  \u00A0 c: 2\n":             "f.yaml:3:3: there is a no-break space (U+00A0) here; replace it with a normal space",
		"a:\n  -\u202Fb: 1\n    c: 2\n":             "f.yaml:2:4: there is a narrow no-break space (U+202F) here; replace it with a normal space",
		"a: 1\nb: \"x\u200B\n":                      "f.yaml:2:6: there is a zero-width space (U+200B) here; remove it",
		"a:\n  - b: 1\n\tc: 2\n":                    "f.yaml:3:2: this is not YAML: found character that cannot start any token; indent with spaces instead of tabs",
		"a: \"prix\u00A0: 3\u00A0€\"\nb: \u00ADc\n": "",
		"a: \"prix\u00A0: 3\u00A0€\"\nb: [\n":       "f.yaml:2:1: this is not YAML: did not find expected node content; inside { } or [ ], quote values that contain braces, brackets, commas or colons",
	} {
		_, problems := entries(t, "f.yaml", data)
		if want == "" {
			assert.Empty(t, problems, "problems of %q", data)
		} else {
			assert.Contains(t, problems, want, "problems of %q", data)
		}
	}
}

func TestValuesOfAMapping(t *testing.T) {
	const anchors = "a: &a {n: 1, t: [a]}\nb: &b {<<: *a, n: 2}\nm: "
	for mapping, want := range map[string]string{
		"{n: 3, t: [x], b: 'TRUE'}": "3 [x] true",
		"{n: ~, t: ~, b: ~}":        "0 [] false",
		"{<<: *a, n: 3}":            "3 [a] false",
		"{<<: [{n: 4}, *a]}":        "4 [a] false",
		"{<<: *b}":                  "2 [a] false",
		"{<<: x}":                   "merges keys and values, found text",
		"{n: x}":                    `expected a number, found "x"`,
		"{b: [x]}":                  "expected true or false, found a list",
		"{t: [[x]]}":                "m.t[0]: expected text, found a list",
		"{t: [~]}":                  "m.t[0]: is empty",
		"{t: ['']}":                 "m.t[0]: is empty",
	} {
		var got string
		r := &Reader{File: "f.yaml"}
		r.Read([]byte(anchors+mapping), func(e Entry) {
			m := r.Mapping(e.Value, e.Path)
			b := m.Bool("b")
			if got = fmt.Sprint(m.Number("n"), m.Texts("t"), b != nil && *b); m.Broken() {
				got = fmt.Sprint(r.Problems)
			}
		})
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", mapping, got, want)
		}
	}
}

func TestLongListKeepsIndexesAndLines(t *testing.T) {
	got, _ := entries(t, "f.yaml", "a:\n  - x\n  - "+strings.Repeat("y", pieceBytes)+"\n  - z\n")
	require.Equal(t, 3, len(got), "entries, shortened: %.20q", got)
	assert.Equal(t, "0 a[2] z@4:5", got[2], "entry after the long one")
}
