package imports

import (
	"bufio"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// readTable returns the rows below the header, each after its line number. Incomplete rows end with
// "!".
func readTable(t interface{ Fatal(...any) }, r io.Reader) (list []string) {
	rows := tableRows(r)
	if rows == nil {
		t.Fatal("no header")
	}
	var fields []string
	for {
		record, line, err := rows.Next()
		if errors.Is(err, io.EOF) {
			return list
		}
		if err != nil {
			t.Fatal(err)
		}
		var complete bool
		fields, complete = rows.Fields(record, fields)
		text := fmt.Sprintf("%d %s", line, strings.Join(fields, "|"))
		if !complete {
			text += "!"
		}
		list = append(list, text)
	}
}

func TestRowsReadCommonTableFormats(t *testing.T) {
	for name, tt := range map[string]struct{ body, want string }{
		"quotes, commas and line breaks in quotes":    {"head,b\n1,\"x\ny, \"\"z\"\"\"\n2,\"\"\n", "2 1|x\ny, \"z\"; 4 2|"},
		"quotes inside a field":                       {"head,b\n1,5\" disk\n2,a \"b\" c\n", "2 1|5\" disk; 3 2|a \"b\" c"},
		"a field that only begins with a quoted part": {"head,b\n\"1\" x,2\n3,4\n", "2 \"1\" x|2; 3 3|4"},
		"an unclosed quote":                           {"head,b\n1,\"x\n2,3\n", "2 1|\"x; 3 2|3"},
		"an unclosed quote before a quoted field":     {"head,b\n1,\"x\n2,\"y\"\n3,4\n", "2 1|\"x; 3 2|y; 4 3|4"},
		"semicolons":                       {"head;b\n1,5;2\n", "2 1,5|2"},
		"tabs":                             {"head\tb\n\t2\n", "2 |2"},
		"spaces around fields":             {"head , b\n 1 , \"2,3\" \n", "2 1|2,3"},
		"a separator line for Excel":       {"sep=;\nhead;b\n1;2\n", "3 1|2"},
		"a title above the header":         {"Downloads,\n\nhead,b\n1,2\n", "4 1|2"},
		"a header in the tenth line":       {strings.Repeat("title\n", 9) + "head|b\n1|2\n", "11 1|2"},
		"empty rows":                       {"head\n\n1\n  \n2\n\n", "3 1; 5 2"},
		"no line break at the end":         {"head,b\n1,2", "2 1|2"},
		"an unclosed quote in a short row": {"head,b,c\n1,\"x\n2,3,4\n", "2 1|\"x!; 3 2|3|4"},
		"a short row":                      {"head,b\n1\n", "2 1"},
		"a tab before a quote":             {"head,b\n1,\t\"2,3\"\n", "2 1|2,3"},
		"a truncated row":                  {"head,b\n1,2\n3", "2 1|2; 3 3!"},
		"a truncated quoted field":         {"head,b\n1,2\n3,\"4", "2 1|2; 3 3|\"4!"},
	} {
		for speed, r := range map[string]io.Reader{"": strings.NewReader(tt.body), ", byte by byte": iotest.OneByteReader(strings.NewReader(tt.body))} {
			if got := strings.Join(readTable(t, r), "; "); got != tt.want {
				t.Errorf("%s%s: %q, want %q", name, speed, got, tt.want)
			}
		}
	}
	in := bufio.NewReaderSize(strings.NewReader(strings.Repeat("a,b\n", 10)+"c\n"), Buffer)
	rows := NewRows(in, func(fields []string) bool { return slices.Contains(fields, "c") })
	assert.Nil(t, rows, "reader for a table whose header comes too late")
	assert.Equal(t, 42, in.Buffered(), "unread bytes")
}

func TestRowsReadWhatEncodingCSVWrites(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		field := rapid.StringOfN(rapid.SampledFrom([]rune("a1é \",;\t|\n")), 0, 12, -1)
		width := rapid.IntRange(2, 5).Draw(t, "width")
		header := append([]string{"head"}, slices.Repeat([]string{"x"}, width-1)...)
		rows := rapid.SliceOfN(rapid.SliceOfN(field, width, width), 0, 10).Draw(t, "rows")
		for _, row := range rows {
			row[0] = "1" + row[0] // rows with only spaces and separators are skipped
		}
		separator := rapid.SampledFrom([]rune(separators)).Draw(t, "separator")
		var b strings.Builder
		w := csv.NewWriter(&b)
		w.Comma = separator
		require.NoError(t, w.WriteAll(append([][]string{header}, rows...)))
		r := tableRows(iotest.HalfReader(strings.NewReader(b.String())))
		for i, want := range rows {
			record, _, err := r.Next()
			if err != nil {
				t.Fatalf("row %d of %q: %v", i, b.String(), err)
			}
			got, complete := r.Fields(record, nil)
			same := func(a, b string) bool { return strings.TrimSpace(a) == strings.TrimSpace(b) }
			require.True(t, slices.EqualFunc(got, want, same), "row %d of %q: got %q, want %q", i, b.String(), got, want)
			require.True(t, complete, "row %d of %q is complete", i, b.String())
		}
	})
}

func TestLongArraysAreRecognized(t *testing.T) {
	long := strings.Repeat("1,", MaxRecord)
	for text, want := range map[string]bool{" [" + long: true, "{" + long: false, "[1]\n" + long: false, "[1]": false} {
		assert.Equal(t, want, StartsWithLongArray(bufio.NewReaderSize(strings.NewReader(text), Buffer)), "%.10q starts with a long array", text)
	}
}
