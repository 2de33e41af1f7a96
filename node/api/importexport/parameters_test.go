package importexport

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/node/api"
)

func TestParametersAreCheckedAgainstTheDocument(t *testing.T) {
	for _, tt := range []struct{ name, query, passed, warning string }{
		{name: "Python's booleans", query: "bots=False&counted=True", passed: "bots=false&counted=true"},
		{name: "a number", query: "counted=1", passed: "counted=true"},
		{name: "an unreadable boolean", query: "bots=no", warning: "ignored a parameter: bots must be true or false"},
		{name: "a stray percent sign", query: "query=a%", warning: "ignored a parameter: each parameter must be percent-encoded, with %25 for % and %3B for ;"},
		{name: "a similar name and a dimension", query: "bot=false&country=DE", warning: "ignored unknown parameters: bot, country"},
		{name: "a parameter of imports", query: "dry-run=true", warning: "ignored unknown parameters: dry-run"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			serve := withCheckedParameters(func(_ http.ResponseWriter, r *http.Request) error {
				if r.URL.RawQuery != tt.passed {
					t.Errorf("the operation gets %q, want %q", r.URL.RawQuery, tt.passed)
				}
				return nil
			})
			r := httptest.NewRequestWithContext(context.WithValue(t.Context(), identityKey{}, access.Local), "GET", "/?"+tt.query, nil)
			r.Pattern = "GET /v2/packages/{owner}/events"

			w := httptest.NewRecorder()
			require.NoError(t, serve(w, r))
			if got := strings.Join(api.Warnings(w.Header()), "; "); got != tt.warning {
				t.Errorf("got the warning %q, want %q", got, tt.warning)
			}

			r.Header.Set("Prefer", "handling=strict")
			if err := serve(w, r); (err != nil) != (tt.warning != "") {
				t.Errorf("a strict request: got %v, want an error exactly in place of a warning", err)
			}
		})
	}
}

func TestOnlyExportsOfEventsWarnOfExpiredDays(t *testing.T) {
	keptFrom := time.Date(2026, 3, 4, 0, 0, 0, 0, time.UTC)
	for _, tt := range []struct {
		name     string
		kind     exports.Kind
		keptFrom time.Time
		want     string
	}{
		{name: "events", kind: exports.Events, keptFrom: keptFrom, want: "events before 2026-03-04 have expired"},
		{name: "aggregates", kind: exports.Aggregates, keptFrom: keptFrom},
		{name: "an older node, or nothing has expired", kind: exports.Events},
	} {
		h := New(Options{Backlog: func(context.Context, report.Query) (report.Backlog, error) {
			return report.Backlog{KeptFrom: tt.keptFrom}, nil
		}})
		header := http.Header{}
		h.warnOfExpiredDays(t.Context(), header, exports.Query{Kind: tt.kind})

		if got, _, _ := strings.Cut(strings.Join(api.Warnings(header), ""), ","); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
