package accesslog

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyAComparisonReadsLinesWithoutATime(t *testing.T) {
	for logFormat, line := range map[string]string{
		`$host "$request" $status`: `get.acme.test "GET /a HTTP/1.1" 200`,
		"":                         `{"host":"get.acme.test","uri":"/a","status":200}`,
	} {
		format, err := NewComparisonFormat(logFormat, "")
		require.NoError(t, err)

		r, err := NewParser(format).Parse(line, false)
		require.NoError(t, err, line)
		assert.Equal(t, "/a", r.Target, "%s: Target", line)
		assert.True(t, r.Time.IsZero(), "%s: got the time %s, want none", line, r.Time)

		if format, err = NewFormat(logFormat, ""); err == nil {
			_, err = NewParser(format).Parse(line, false)
		}
		if err == nil {
			t.Errorf("%s: an import reads it", line)
		}
	}
}

func TestOnlyAComparisonGuessesTheFieldOfLocation(t *testing.T) {
	for _, tt := range []struct{ fields, compared, imported string }{
		{`"location":"https://files.acme.test/a"`, "https://files.acme.test/a", ""},
		{`"response":{"headers":{"Location":["/b"]}}`, "/b", ""},
		{`"location":"Berlin"`, "", ""},
		{`"location":"/dl/","sent_http_location":"/b"`, "/b", "/b"},
	} {
		line := `{"msec":1793611800,"uri":"/a","status":302,` + tt.fields + `}`
		for forComparison, want := range map[bool]string{true: tt.compared, false: tt.imported} {
			r, err := NewParser(Format{forComparison: forComparison}).Parse(line, false)
			require.NoError(t, err, "%s, for a comparison: %t", tt.fields, forComparison)
			assert.Equal(t, want, r.Location, "%s, for a comparison: %t: Location", tt.fields, forComparison)
		}
	}
}
