package syntax

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCommonMistakesGetTheirPosition(t *testing.T) {
	const start = "{\n  \"a\": [\n    {\"b\": 1},\n    {\"b\": 2}\n  ],\n"
	for _, c := range []struct{ name, file, data, want string }{
		{"comment at the top", "f.json", "// why\n{\n\"a\": 1}", `^f.json:1:1: .*remove the comment`},
		{"block comment at the top", "stdin", "\n/* why:\n so */\n{\"a\": 1}", `^stdin:2:1: .*remove the comment`},
		{"comment before a key", "f.json", start + "  // why\n  \"c\": 1}", `^f.json:6:3: .*invalid character '/'`},
		{"comment before a value", "f.json", start + "  \"c\": /* why */ 1}", `^f.json:6:8: .*invalid character '/'`},
		{"comment that YAML takes for a value", "stdin", start + "  \"c\": 1 // why\n}", `^stdin:6:10: .*invalid character '/'`},
		{"comment without a space", "stdin", start + "  \"c\":\n  //old\n  \"new\"}", `^stdin:7:3: .*invalid character '/'`},
		{"comment at the end", "f.json", "{\"a\": 1}\n// why\n", `^f.json:2:1: .*invalid character '/'`},
		{"comment of YAML", "f.json", start + "  # why\n  \"c\": 1}", `^f.json:6:3: .*invalid character '#'`},
		{"comma before a brace", "f.json", start + "}", `^f.json:5:4: .*invalid character ','`},
		{"two commas", "f.json", start + "  \"c\": 1,,\n  \"d\": 2}", `^f.json:6:10: .*invalid character ','`},
		{"missing comma", "f.json", start + "  \"c\": 1\n  \"d\": 2}", `^f.json:7:3: .*after object key:value pair`},
		{"single quotes", "f.json", start + "  \"c\": 'd'}", `^f.json:6:8: .*looking for beginning of value`},
		{"word without quotes", "f.json", start + "  \"c\": word}", `^f.json:6:8: `},
		{"mistake in the second document", "f.json", "{\"a\": 1}\n{\"a\": word}", `^f.json:2:7: `},
		{"slashes at the top of YAML", "f.yaml", "// why\na: b\n", `^f.yaml:1:1: .*with #`},
		{"slashes between keys of YAML", "f.yaml", "a:\n  - b\n// why\nc:\n  - d\n", `^f.yaml:3:1: .*with #`},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, problems := entries(t, c.file, c.data)
			require.Len(t, problems, 1, "problems")
			assert.Regexp(t, c.want, problems[0])
		})
	}
}

func TestUnquotedPathIsNoComment(t *testing.T) {
	got, problems := entries(t, "f.yaml", `{"a": /*, "b": //host}`)
	assert.Empty(t, problems, "problems")
	assert.Equal(t, []string{"0 a /*@1:7", "0 b //host@1:16"}, got, "entries")
}

func TestUnquotedPathBeforeAWildcardIsNoComment(t *testing.T) {
	_, problems := entries(t, "f.yaml", `{"a": /*, "b": "https://host/*/c"}`)
	assert.Empty(t, problems)
}

func TestWithJSONPosition(t *testing.T) {
	for data, want := range map[string]string{
		`{"a": 1} // why`: "wrong, at line 1, column 10",
		"{\n\"é\": 1,}":   "wrong, at line 2, column 8",
		`{"a": "//"}`:     "wrong",
		`{"a": "#`:        "wrong",
		``:                "wrong",
	} {
		assert.Equal(t, want, WithJSONPosition("wrong", []byte(data)), "message for %s", data)
	}
}
