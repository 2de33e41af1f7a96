package sheet

import (
	"bufio"
	"encoding/csv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// cellOf returns a field as a CSV reader gets it.
func cellOf(t require.TestingT, field Field) string {
	var file strings.Builder
	w := bufio.NewWriter(&file)
	require.NoError(t, WriteRow(w, []Field{"first", field}))
	require.NoError(t, w.Flush())

	row, err := csv.NewReader(strings.NewReader(file.String())).Read()
	require.NoError(t, err)
	return row[1]
}

func TestTextKeepsWhatSpreadsheetsChange(t *testing.T) {
	for text, want := range map[string]string{
		"1.10": `="1.10"`, "3-4": `="3-4"`, "1.2.2026": `="1.2.2026"`, "007": `="007"`, "12e4567": `="12e4567"`, "10:30": `="10:30"`, "1/2": `="1/2"`,
		"12345678901234567": `="12345678901234567"`, "-1.50": `="-1.50"`, "+4": `="+4"`,
		"mar-3": `="mar-3"`, "2 Okt": `="2 Okt"`, "SEPT2": `="SEPT2"`, "Août 2026": `="Août 2026"`,
		"": "", "0": "0", "42": "42", "v1.10": "v1.10", "1.10-rc1": "1.10-rc1", "latest": "latest", "march": "march", "linux/amd64": "linux/amd64",
		"2fd4e1c67a2d28fced849ee1bb76e7391b93eb12": "2fd4e1c67a2d28fced849ee1bb76e7391b93eb12",
		"=1+1": "'=1+1", "+x": "'+x", "-x": "'-x", "\tx": "'\tx", "\rx": "'\rx", "-42": "-42", "@x": "'@x", "'quoted'": "'quoted'", `="1.10"`: `'="1.10"`,
		"@wind/kite": "'@wind/kite",
	} {
		assert.Equal(t, want, cellOf(t, Text(text)))
		assert.Equal(t, text, Read(want))
	}
}

func TestValueChangesOnlyFormulas(t *testing.T) {
	for text, want := range map[string]Field{
		"1.10": "1.10", "-1": "-1", "-2.5e-3": "-2.5e-3", "@wind/kite": "@wind/kite", "a=b": "a=b", "'tis": "'tis", "": "",
		"=1+1": "'=1+1", "-1+2": "'-1+2", "@SUM(1)": "'@SUM(1)", "@a/b(1)": "'@a/b(1)", " =1": "' =1", "＝1": "'＝1", "'=1": "''=1",
		"NULL": `"NULL"`, "a;=1": `"a;=1"`, "a\t=1": "\"a\t=1\"", `say "a"`: `"say ""a"""`,
	} {
		assert.Equal(t, want, Value(text))
	}
}

func TestReadReturnsWhatWasWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringOfN(rapid.RuneFrom([]rune("'=+-@\" ,;\t\n1.a/")), 0, 6, -1).Draw(t, "text")
		assert.Equal(t, text, Read(cellOf(t, Value(text))), "as a value")
		assert.Equal(t, text, Read(cellOf(t, Text(text))), "as a text")
	})
}
