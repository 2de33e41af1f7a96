package imports

import (
	"bufio"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// readTable returns the rows below the header, each after its line number. Incomplete rows end with
// "!". A broken quote is the last entry.
func readTable(t interface{ Fatal(...any) }, r io.Reader) (list []string) {
	rows := tableRows(r)
	if rows == nil {
		t.Fatal("no header")
	}
	for {
		_, line, err := rows.Next()
		if errors.Is(err, io.EOF) {
			return list
		}
		if quote, ok := errors.AsType[*QuoteError](err); ok {
			return append(list, fmt.Sprint(quote.Line, " broken quote"))
		}
		if err != nil {
			t.Fatal(err)
		}
		fields, complete := rows.Fields()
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
		"a field that only begins with a quoted part": {"head,b\n\"1\" x,2\n3,4\n", "2 broken quote"},
		"an unclosed quote":                           {"head,b\n0,\"\n\"\n\n1,\"x\n2,3\n", "2 0|\n; 5 broken quote"},
		"an unclosed quote before a quoted field":     {"head,b\n1,\"x\n2,\"y\"\n3,4\n", "2 broken quote"},
		"an unclosed quote in the header":             {"title\nhead,\"b\n1,2\n", "2 broken quote"},
		"an unclosed quote in the title":              {"\"title\nhead,b\n1,2\n", "3 1|2"},
		"a space after a quoted field":                {"head,b\n\"1\" ,2\n", "2 broken quote"},
		"a space between a tab and a quote":           {"head\tb\n1\t \"2\"\n", "2 broken quote"},
		"a quoted field after a line break in quotes": {"head,b,c\n\"x\n\ny\", \"z\",\n", "2 x\n\ny|z|"},
		"CRLF":                             {"head,b\r\n1,\"x\r\ny\"\r\n\r\n2,3\r\n", "2 1|x\ny; 5 2|3"},
		"semicolons":                       {"head;b\n1,5;2\n", "2 1,5|2"},
		"tabs":                             {"head\tb\n\t2\n", "2 |2"},
		"spaces around fields":             {"head , b\n 1 , \"2,3\"\n", "2 1|2,3"},
		"a separator line for Excel":       {"sep=;\nhead;b\n1;2\n", "3 1|2"},
		"a title above the header":         {"Downloads,\n\nhead,b\n1,2\n", "4 1|2"},
		"a header in the tenth line":       {strings.Repeat("title\n", 9) + "head|b\n1|2\n", "11 1|2"},
		"empty rows":                       {"head\n\n1\n  \n2\n\n", "3 1; 5 2"},
		"no line break at the end":         {"head,b\n1,2", "2 1|2"},
		"an unclosed quote in a short row": {"head,b,c\n1,\"x\n2,3,4\n", "2 broken quote"},
		"a short row":                      {"head,b\n1\n", "2 1"},
		"a tab before a quote":             {"head,b\n1,\t\"2,3\"\n", "2 1|2,3"},
		"a truncated row":                  {"head,b\n1,2\n3", "2 1|2; 3 3!"},
		"a truncated quoted field":         {"head,b\n1,2\n3,\"4", "2 1|2; 3 broken quote"},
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
			_, _, err := r.Next()
			if err != nil {
				t.Fatalf("row %d of %q: %v", i, b.String(), err)
			}
			got, complete := r.Fields()
			same := func(a, b string) bool { return strings.TrimSpace(a) == strings.TrimSpace(b) }
			require.True(t, slices.EqualFunc(got, want, same), "row %d of %q: got %q, want %q", i, b.String(), got, want)
			require.True(t, complete, "row %d of %q is complete", i, b.String())
		}
	})
}

// The binary of 0.9.0 wrote the states in testdata, with: tallygate import FILE --owner acme --key KEY
func TestTablesThatVersion090ImportedAreRecognized(t *testing.T) {
	n := newNode(t, Options{Now: func() time.Time { return time.Date(2027, 1, 6, 0, 0, 0, 0, time.UTC) }})
	n.options.Dir = withoutSync(t)
	require.NoError(t, os.CopyFS(n.options.Dir, os.DirFS("testdata/0.9.0-tables")))
	n.restart()

	table := func(file string) *Rows {
		decoded, err := text.NewReader(strings.NewReader(file), "")
		require.NoError(t, err)
		return NewRows(bufio.NewReaderSize(decoded, Buffer), func(fields []string) bool { return slices.Contains(fields, "time") })
	}

	for key, file := range map[string]string{
		"lf":     "id,time,package\na1,2026-11-02,rocket\na2,2026-11-02,rocket\n",
		"crlf":   "id,time,package\r\nb1,2026-11-02,rocket\r\n\r\nb2,2026-11-02,rocket\r\n",
		"title":  "\uFEFFDownloads;;\n\nid;time;package\nc1;2026-11-02;rocket\n;;\n \nc2;2026-11-02;rocket\n\n",
		"tabs":   "id\tversion\tvariables\ttime\tpackage\nd1\t\t{\"a\":1}\t2026-11-02\trocket\n\t\t\nd2\t=\"1.10\"\t\t2026-11-02\trocket\n",
		"quotes": "\"id\"|\"time\"|\"package\"|\" city \"\r\n\"e1\"|\"2026-11-02\"|\"rocket\"|\"a|\"\"b\"\"\r\n\r\nc\"\r\n\"e2\"|\"2026-11-02\"|\"rocket\"|\"\"",
		"spaces": " id , time, \"package\",city\n f1 , 2026-11-02, \"rocket\",Ko\u0308ln \nf2,2026-11-02,rocket,\n",
	} {
		q := Request{Owner: "acme", Key: key}
		state := n.run(q, table(file), nil, 0)
		assert.EqualValues(t, 2, state.Imported, "%s: rows that 0.9.0 imported", key)

		n.run(q, table(strings.Replace(file, "2026", "2025", 1)), ErrOtherBody, 0)
	}
}

func TestLongArraysAreRecognized(t *testing.T) {
	long := strings.Repeat("1,", MaxRecord)
	for text, want := range map[string]bool{" [" + long: true, "{" + long: false, "[1]\n" + long: false, "[1]": false} {
		assert.Equal(t, want, StartsWithLongArray(bufio.NewReaderSize(strings.NewReader(text), Buffer)), "%.10q starts with a long array", text)
	}
}

func TestHeaderWithSpacesAfterItsQuotesIsRefusedForThat(t *testing.T) {
	in := bufio.NewReaderSize(strings.NewReader("\"id\" , \"time\"\n1,2\n"), Buffer)
	rows := NewRows(in, func(fields []string) bool { return slices.Contains(fields, "id") && slices.Contains(fields, "time") })
	require.NotNil(t, rows, "rows")

	_, _, err := rows.Next()
	assert.Equal(t, &QuoteError{Line: 1}, err)
}
