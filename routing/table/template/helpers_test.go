package template

import (
	"flag"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestMain makes up for the fifth of its draws that rapid takes with -short: these are cheap.
func TestMain(m *testing.M) {
	flag.Set("rapid.checks", "500") // the command line is parsed later
	m.Run()
}

func mustIncoming(t testing.TB, s string) *Incoming {
	t.Helper()
	in, err := ParseIncoming(s)
	require.NoError(t, err)
	return in
}

// matchURL matches a URL and returns the values by name.
func matchURL(in *Incoming, url string) (map[string]string, bool) {
	var s Subject
	var c Captures
	path, query, _ := strings.Cut(url, "?")
	if !s.Reset(path, query) || !in.Match(&s, &c) {
		return nil, false
	}
	return valuesOf(in, &c), true
}

func valuesOf(in *Incoming, c *Captures) map[string]string {
	values := map[string]string{}
	for i, n := range in.Names() {
		values[n] = c.Value(i)
	}
	return values
}
