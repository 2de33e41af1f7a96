package accesslog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const akamaiFields = "time=reqTimeSec,status=statusCode,address=cliIP,method=reqMethod,host=reqHost,path=reqPath,query=queryStr,user_agent=UA"

func akamaiLine(verb, path, query, agent string) string {
	return fmt.Sprintf(`{"reqTimeSec":"1793611800","statusCode":"200","cliIP":"198.51.100.4","reqHost":"get.acme.test",`+
		`"reqMethod":%q,"reqPath":%q,"queryStr":%q,"UA":%q}`, verb, path, query, agent)
}

func parseWithFields(t *testing.T, jsonFields, line string) (*Request, error) {
	t.Helper()
	f, err := NewFormat("", jsonFields)
	require.NoError(t, err)
	return NewParser(f).Parse(line, false)
}

func TestNamedPathsMayLackTheFirstSlash(t *testing.T) {
	for _, tt := range []struct{ path, query, want string }{
		{"dl/1.2.tgz", "-", "get.acme.test/dl/1.2.tgz"},
		{"/dl/1.2.tgz", "-", "get.acme.test/dl/1.2.tgz"},
		{"dl/1.2.tgz", "from=https://blog.test/a", "get.acme.test/dl/1.2.tgz?from=https://blog.test/a"},
		{"https://cdn.acme.test/dl/1.2.tgz", "-", "cdn.acme.test/dl/1.2.tgz"},
	} {
		r, err := parseWithFields(t, akamaiFields, akamaiLine("GET", tt.path, tt.query, "curl/8"))
		require.NoError(t, err, tt.path)
		assert.Equal(t, tt.want, r.Host+r.Target)
	}
}

func TestOtherTargetsGetNoSlash(t *testing.T) {
	for verb, target := range map[string]string{"OPTIONS": "*", "CONNECT": "acme.test:443", "GET": "-"} {
		_, err := parseWithFields(t, akamaiFields, akamaiLine(verb, target, "-", "curl/8"))
		assert.ErrorIs(t, err, ErrNoRequest, verb)
	}
}

func TestNamedUserAgentsMayBeEncoded(t *testing.T) {
	for logged, want := range map[string]string{
		"Mozilla%2F5.0%20(X11;%20+bot)": "Mozilla/5.0 (X11; +bot)",
		"cut%20off%2":                   "cut off%2",
		"My%20App/1.0 CFNetwork/1490":   "My%20App/1.0 CFNetwork/1490",
	} {
		r, err := parseWithFields(t, akamaiFields, akamaiLine("GET", "a", "-", logged))
		require.NoError(t, err, logged)
		assert.Equal(t, want, r.UserAgent())
	}
}
