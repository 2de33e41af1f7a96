package page

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
)

func TestErrorsHaveAStatusAndAreLoggedWithoutSecrets(t *testing.T) {
	for _, c := range []struct {
		err    error
		status int
		title  string
	}{
		{fmt.Errorf("panel: %w", ErrNotFound), http.StatusNotFound, "Page not found"},
		{report.ErrUnreachable, http.StatusServiceUnavailable, "No analytics node can be reached"},
		{report.ErrBehind, http.StatusServiceUnavailable, "Statistics are catching up"},
		{report.ErrExpired, http.StatusUnprocessableEntity, "These events have expired"},
		{report.ErrMemory, http.StatusServiceUnavailable, "Not enough memory"},
		{context.Canceled, http.StatusInternalServerError, "Something went wrong"}, // not by the client
	} {
		t.Run(c.err.Error(), func(t *testing.T) {
			var log strings.Builder
			r, w := httptest.NewRequest(http.MethodGet, "/shared/s3cret/panel/cards", nil), httptest.NewRecorder()
			r.SetPathValue("secret", "s3cret")
			New(Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, nil, nil).writeError(w, r, c.err)
			assert.Equal(t, c.status, w.Code, "status")
			assert.Equal(t, c.title+"\n", w.Body.String(), "body")

			assert.Equal(t, c.status >= 500, strings.Contains(log.String(), c.err.Error()), "whether the error is in the log %q", log.String())
			assert.NotContains(t, log.String(), "s3cret", "log")
		})
	}
}

func TestRefusalsOfTheAPIBecomeSentences(t *testing.T) {
	for _, c := range []struct {
		status int
		body   string
		want   error
	}{
		{422, `{"field": "name", "message": "name: is already in use: pixel \"0199\""}`, &Refused{Part: "new", Wrong: "name", Message: "The pixel is already in use."}},
		{400, `{"title": "Invalid", "errors": [{"field": "date", "message": "must be a day."}]}`, &Refused{Part: "new", Wrong: "date", Message: "The date must be a day."}},
		{403, `{"title": "Forbidden", "detail": "only owners may"}`, &Refused{Part: "new", Message: "Only owners may."}},
		{404, `{}`, &Refused{Part: "new", Message: "It no longer exists, or you don’t have permission to change it."}},
		{401, `{}`, access.ErrNoSession},
		{503, `{"title": "no leader"}`, Unavailable(&APIError{Status: 503, Message: "no leader"})},
		{500, `{"title": "disk"}`, &APIError{Status: 500, Message: "disk"}},
		{204, ``, nil},
	} {
		s := New(Options{API: func(string) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, c.body)
			})
		}}, nil, nil)
		err := s.Ask(httptest.NewRequest(http.MethodPost, "/", nil), http.MethodPost, "/v1/x", nil, new(struct{}))
		if got := RefusedAt(err, "new", "The pixel", map[string]string{"date": "The date"}); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%d: got %#v, want %#v", c.status, got, c.want)
		}
	}
}
