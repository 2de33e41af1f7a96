package imports

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// The binary of 0.9.0 wrote the states in testdata/0.9.0 when it imported the first three lines of these files.
func TestFilesThat090ImportedDoNotCountAgain(t *testing.T) {
	const city = "Ko\u0308ln"
	littleEndian, bigEndian := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM)

	for name, tt := range map[string]struct {
		encoding         encoding.Encoding
		start, city, end string // of each line; only the second has the city
	}{
		"crlf":          {encoding.Nop, "", city, "\r\n"},
		"cr":            {encoding.Nop, "", city, "\r"},
		"crcrlf":        {encoding.Nop, "", city, "\r\r\n"},
		"bom":           {unicode.UTF8BOM, "", city, "\n"},
		"joined":        {encoding.Nop, "\uFEFF", city, "\n"},
		"utf16le":       {littleEndian, "", city, "\r\n"},
		"utf16be":       {bigEndian, "", city, "\n"},
		"utf16-damaged": {littleEndian, "", "K\uFFFDln", "\n"},
		"latin1":        {charmap.ISO8859_1, "", "Köln", "\n"},
		"zero":          {encoding.Nop, "", "K\x00ln", "\n"},
	} {
		t.Run(name, func(t *testing.T) {
			file := func(cities ...string) (key string, body Records) {
				var content strings.Builder
				for i, city := range cities {
					fmt.Fprintf(&content, `%s{"$time":"2026-12-01T10:00:0%dZ","file":"%s","city":"%s"}%s`, tt.start, i, name, city, tt.end)
				}
				saved, err := tt.encoding.NewEncoder().String(content.String())
				require.NoError(t, err)
				decoded, err := text.NewReader(strings.NewReader(saved), "")
				require.NoError(t, err)

				return fmt.Sprintf("%x", sha256.Sum256([]byte(saved))), NewLines(decoded)
			}

			n := newNode(t, Options{Now: func() time.Time { return time.Date(2027, 1, 6, 0, 0, 0, 0, time.UTC) }})
			n.options.Dir = withoutSync(t)
			require.NoError(t, os.CopyFS(n.options.Dir, os.DirFS("testdata/0.9.0")))
			n.restart()

			key, same := file("Bonn", tt.city, "Bonn")
			n.run(hashed(key), same, nil, 0)

			grownKey, grown := file("Bonn", tt.city, "Bonn", "Ulm")
			n.run(hashed(grownKey, key), grown, nil, 1)
		})
	}
}
