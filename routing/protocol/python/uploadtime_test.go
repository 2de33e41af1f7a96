package python

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUploadTimeAndSizeOfAnHTMLPageReachBothFormats(t *testing.T) {
	for _, tt := range []struct{ attributes, html, json string }{
		{`data-upload-time="2026-02-03T10:00:00Z"`, ` data-upload-time="2026-02-03T10:00:00Z"`, `,"upload-time":"2026-02-03T10:00:00Z"`},
		{`data-upload-time=" 2026-02-03 11:00:00.25+01:00"`, ` data-upload-time="2026-02-03T10:00:00.25Z"`, `,"upload-time":"2026-02-03T10:00:00.25Z"`},
		{`data-upload-time="2026-02-03T11:00:00+0100"`, ` data-upload-time="2026-02-03T10:00:00Z"`, `,"upload-time":"2026-02-03T10:00:00Z"`},
		{`data-upload-time="2026-02-03T10:00:00"`, ` data-upload-time="2026-02-03T10:00:00Z"`, `,"upload-time":"2026-02-03T10:00:00Z"`},
		{`data-size="1024"`, ` data-size="1024"`, `,"size":1024`},
		{`data-upload-time="yesterday" data-size="1 KiB"`, "", ""},
		{`data-upload-time data-size="-1"`, "", ""},
	} {
		p, err := parseHTML([]byte(`<a href="x-1.zip" `+tt.attributes+`>x-1.zip</a>`), mustURL("https://index.example/simple/x/"), "x")
		require.NoError(t, err)

		if got := string(renderHTML(p)); !strings.Contains(got, `x-1.zip"`+tt.html+">") {
			t.Errorf("%s: got %s, want a link with %q", tt.attributes, got, tt.html)
		}
		if got := string(renderJSON(p)); !strings.Contains(got, `"hashes":{}`+tt.json+"}") {
			t.Errorf("%s: got %s, want a file with %q", tt.attributes, got, tt.json)
		}
	}
}
