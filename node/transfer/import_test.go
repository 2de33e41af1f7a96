package transfer

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/tallygate/tallygate/analytics/imports"
)

// The command can't tell from the bytes whether these logs end within a line or a row.
func TestGrownLogsCountOnce(t *testing.T) {
	utf16 := func(text string) string { return strings.Join(strings.Split(text, ""), "\x00") + "\x00" }
	const line = `{"$time":"2026-10-05T08:30:00Z"}` + "\n"
	for name, tt := range map[string]struct{ first, more, suffix string }{
		"UTF-16":                  {"\xFF\xFE" + utf16(line), utf16(line), imports.CutLine},
		"a row cut inside quotes": {"id,time,user_agent,version\n1,2026-10-05T08:30:00Z,\"a\nb\n", "c\",1.0\n2,2026-10-05T08:30:00Z,d,1.0\n", ""},
	} {
		t.Run(name, func(t *testing.T) {
			env := newTestEnv(t)
			const path = "/v2/packages/acme/rocket/import"
			env.importBody(path, tt.first, map[string]string{KeyHeader: "monday"})
			env.importBody(path, tt.first+tt.more, map[string]string{KeyHeader: "tuesday", ContinuesHeader: "monday" + tt.suffix})
			if got := env.query("SELECT count(*) FROM events"); got != "2" {
				t.Errorf("%s events are stored, want 2", got)
			}
			header := map[string]string{KeyHeader: "wednesday", ContinuesHeader: "tuesday"}
			status, _, answer := env.ask(http.MethodPost, path, "ada", header, strings.NewReader(strings.ReplaceAll(tt.first+tt.more, "5", "6")))
			if status != http.StatusUnprocessableEntity || !strings.Contains(answer, "--key") {
				t.Errorf("another log: got status %d and %s, want 422 with the remedy", status, answer)
			}
		})
	}
}

// The detection of the format drops the first error.
func TestBodiesThatBrokeOffStayBroken(t *testing.T) {
	from := iotest.TimeoutReader(strings.NewReader("{")) // its third read returns io.EOF
	body := &deadlineReader{r: from, control: http.NewResponseController(httptest.NewRecorder())}
	for range 2 {
		if _, err := io.ReadAll(body); !errors.Is(err, iotest.ErrTimeout) {
			t.Errorf("got error %v, want the first one", err)
		}
	}
}
