package badge

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestBadgesMatchBadgeMaker compares our badges with the badges that golden/golden.mjs rendered
// with the npm package badge-maker. They must be identical.
func TestBadgesMatchBadgeMaker(t *testing.T) {
	file, err := os.Open("testdata/golden.ndjson.gz")
	require.NoError(t, err)
	defer file.Close()
	zr, err := gzip.NewReader(file)
	require.NoError(t, err)
	lines := bufio.NewScanner(zr)
	lines.Buffer(nil, 1<<20)
	compared, withoutLogos := 0, 0
	for n := 1; lines.Scan(); n++ {
		var c struct {
			Badge struct {
				Label, Message, Style, Color, LabelColor string
			}
			Logo *struct{ Name, Color string }
			SVG  string
		}
		if err := json.Unmarshal(lines.Bytes(), &c); err != nil {
			t.Fatalf("line %d: %v", n, err)
		}
		b := Badge{
			Label: c.Badge.Label, Message: c.Badge.Message, Style: Style(c.Badge.Style),
			Color: c.Badge.Color, LabelColor: c.Badge.LabelColor,
		}
		if c.Logo != nil {
			logo, ok := FindLogo(c.Logo.Name)
			if !ok && logos() == nil {
				withoutLogos++
				continue
			}
			b.Logo = logo.URL(c.Logo.Color, b.Style)
		}
		compared++
		if got := string(b.SVG()); got != c.SVG {
			in, _ := json.Marshal(c.Badge)
			t.Errorf("line %d: SVG of the badge %s with the logo %+v:\n got %s\nwant %s", n, in, c.Logo, got, c.SVG)
		}
	}
	require.NoError(t, lines.Err())
	if compared < 600 {
		t.Errorf("only %d badges were compared", compared)
	}
	t.Logf("%d badges compared", compared)
	if withoutLogos > 0 {
		t.Logf("skipped %d badges with logos, because logos are missing; run make ui", withoutLogos)
	}
}
