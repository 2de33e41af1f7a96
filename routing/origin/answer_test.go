package origin

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAnswerTellsAWithheldFileFromAFailingOrigin(t *testing.T) {
	for _, tt := range []struct {
		name              string
		status            int
		body, header      string
		withheld, limited bool
	}{
		{name: "missing", status: 404, withheld: true},
		{name: "deleted at S3", status: 403, body: "<Code>AccessDenied</Code>", withheld: true},
		{name: "the error repeats the path", status: 403, body: "No access to acme/ratelimit/get.sh", withheld: true},
		{name: "quota of a bucket", status: 403, body: `{"code": "download_cap_exceeded"}`, limited: true},
		{name: "a page links to the limits", status: 403, body: `<html><h1>Forbidden</h1><a href="/rate-limits">`, withheld: true},
		{name: "a page about the limit", status: 403, body: "<html><title>Quota exceeded</title>", limited: true},
		{name: "disabled at Azure", status: 403, body: "<Error><Code>AccountIsDisabled</Code>", limited: true},
		{name: "unpaid", status: 402, limited: true},
		{name: "too many requests", status: 429, limited: true},
		{name: "403 that asks to wait", status: 403, header: "Retry-After", limited: true},
		{name: "404 that asks to wait", status: 404, header: "Retry-After"},
		{name: "challenge for robots", status: 403, header: "Cf-Mitigated"},
		{name: "timeout", status: 408},
		{name: "empty file", status: 416},
		{name: "server error", status: 500},
	} {
		t.Run(tt.name, func(t *testing.T) {
			resp := &http.Response{
				StatusCode: tt.status,
				Header:     http.Header{tt.header: {"1"}},
				Body:       io.NopCloser(strings.NewReader(tt.body)),
				Request:    httptest.NewRequest(http.MethodGet, "/acme/ratelimit/get.sh", nil),
			}

			answer := AnswerOf(resp)
			assert.Equal(t, tt.withheld, answer.Withheld(), "withheld")
			assert.Equal(t, tt.limited, answer.Limited, "limited")

			body, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			assert.Equal(t, tt.body, string(body), "the body afterwards")
		})
	}
}
