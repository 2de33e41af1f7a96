package cli

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func printedByteByByte(t *testing.T, text string) string {
	t.Helper()
	var out strings.Builder
	_, err := io.Copy(&textStream{to: &out}, iotest.OneByteReader(strings.NewReader(text)))
	require.NoError(t, err)
	return out.String()
}

func TestStreamsHaveNoControlCharacters(t *testing.T) {
	assert.Equal(t, "a\tü→\n", printedByteByByte(t, "a\tü→\n"))
	assert.Equal(t, `\u001b[2J\u0007\u000d\u007f\u009b`+"\uFFFD.", printedByteByByte(t, "\x1b[2J\a\r\x7f\u009b\x9b."))
}

func TestJSONKeepsItsMeaningInAStream(t *testing.T) {
	const text = "\x1b\x7f\u009b\\\u0085"
	encoded, err := json.Marshal(text)
	require.NoError(t, err)

	var got string
	require.NoError(t, json.Unmarshal([]byte(printedByteByByte(t, string(encoded))), &got))
	assert.Equal(t, text, got)
}

func TestErrorsHaveNoControlCharacters(t *testing.T) {
	var stderr strings.Builder
	Main(t.Context(), []string{"apply", "-f", "missing\x1b[2J.yaml"}, nil, io.Discard, &stderr)
	assert.Contains(t, stderr.String(), `missing\u001b[2J.yaml`)
}

func TestOnlyOurColorsReachTheTerminal(t *testing.T) {
	var out strings.Builder
	require.NoError(t, printPlan(&textStream{to: &out}, strings.NewReader("+ package\nwarning: \x1b[2J\n"), true))
	assert.Equal(t, "\x1b[32m+ package\n\x1b[0mwarning: \\u001b[2J\n\x1b[0m", out.String())
}
