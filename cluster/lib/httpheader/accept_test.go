package httpheader

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAcceptsGzip(t *testing.T) {
	for lines, want := range map[string]bool{
		"gzip": true, "br, GZIP ; q=0.8": true, "br\ngzip": true, "*": true, "*;q=0, gzip": true,
		"": false, "identity": false, "gzip;q=0": false, "gzip; Q=0.0": false, "gzip;q=x": false, "*;q=0": false, "*, gzip;q=0": false,
	} {
		assert.Equal(t, want, AcceptsGzip(http.Header{"Accept-Encoding": strings.Split(lines, "\n")}), "Accept-Encoding: %q", lines)
	}
}

func FuzzQuality(f *testing.F) {
	for _, seed := range []string{"q=0.5", "a=b; Q = 1", "q=NaN", "q=2"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, params string) {
		assert.InDelta(t, 500, Quality(params), 500, "Quality(%q)", params)
	})
}
