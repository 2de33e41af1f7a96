package report_test

import (
	"testing"

	"github.com/tallygate/tallygate/analytics/report"
)

func TestSheetTextKeepsWhatSpreadsheetsChange(t *testing.T) {
	for text, want := range map[string]string{
		"1.10": `="1.10"`, "3-4": `="3-4"`, "1.2.2026": `="1.2.2026"`, "007": `="007"`, "12e4567": `="12e4567"`, "10:30": `="10:30"`, "1/2": `="1/2"`,
		"12345678901234567": `="12345678901234567"`, "-1.50": `="-1.50"`, "+4": `="+4"`,
		"mar-3": `="mar-3"`, "2 Okt": `="2 Okt"`, "SEPT2": `="SEPT2"`, "Août 2026": `="Août 2026"`,
		"": "", "0": "0", "42": "42", "v1.10": "v1.10", "1.10-rc1": "1.10-rc1", "latest": "latest", "march": "march", "linux/amd64": "linux/amd64",
		"2fd4e1c67a2d28fced849ee1bb76e7391b93eb12": "2fd4e1c67a2d28fced849ee1bb76e7391b93eb12",
		"=1+1": "'=1+1", "+x": "'+x", "-x": "'-x", "\tx": "'\tx", "\rx": "'\rx", "-42": "-42", "@x": "'@x", "'quoted'": "'quoted'", `="1.10"`: `'="1.10"`,
	} {
		got := report.SheetText(text)
		if got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
		if back := report.FromSheet(got); back != text {
			t.Errorf("%q is read as %q, want %q", got, back, text)
		}
	}
}
