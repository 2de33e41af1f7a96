package api

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
)

func TestNotifications(t *testing.T) {
	env := newTestEnv(t)
	const path = "/v1/users/ann/notifications"
	for body, want := range map[string]string{
		`{"channel":"slack","address":"https://chat.example/s3cret"}`:                                                   "set either owner",
		`{"owner":"acme","package_id":"file","channel":"slack","address":"https://chat.example/s3cret"}`:                "set either owner",
		`{"owner":"globex","channel":"slack","address":"https://chat.example/s3cret"}`:                                  "that you can see",
		`{"owner":"acme","channel":"fax","address":"https://chat.example/s3cret"}`:                                      "Choose where",
		`{"owner":"acme","channel":"slack","address":"chat"}`:                                                           "starts with https",
		`{"owner":"acme","channel":"email","address":"ann@acme.dev"}`:                                                   "--smtp-url",
		`{"owner":"acme","channel":"slack","address":"https://chat.example/s3cret","kinds":["daily"]}`:                  "is not a kind of message",
		`{"segment_id":"segment","channel":"slack","address":"https://chat.example/s3cret","kinds":["origin-failure"]}`: "not available for a segment",
	} {
		env.as("ann", http.MethodPost, path, body).expect(t, http.StatusUnprocessableEntity, want)
	}
	made := env.as("ann", http.MethodPost, path, `{"segment_id":"segment","channel":"slack","address":"https://chat.example/s3cret"}`)
	made.expect(t, http.StatusCreated, `"about":"France (acme)"`, `"kinds":["unusual-downloads","weekly-summary"]`)

	list := env.as("ann", http.MethodGet, path, "").Body.String()
	for _, text := range []string{made.Body.String(), list} {
		assert.Contains(t, text, `"recipient":"chat.example"`, "the response must show the host")
		assert.NotContains(t, text, "s3cret", "the response must hide the rest of the URL")
	}
	hook := env.as("ann", http.MethodPost, path, `{"package_id":"file","channel":"webhook","address":"https://hook.example/","kinds":["new-company"]}`).
		expect(t, http.StatusCreated, `"package_id":"file","kinds":["new-company"],"channel":"webhook"`, `"confirmed":true`, `"signing_key":"`).field(t, "id")
	env.as("ann", http.MethodGet, path, "").expect(t, http.StatusOK, hook, `"segment_id":"segment"`, "!signing_key")
	env.as("bob", http.MethodGet, "/v1/users/bob/notifications", "").expect(t, http.StatusOK, "!"+hook)
	env.as("bob", http.MethodPost, "/v1/users/bob/notifications/"+hook+"/test", "").expect(t, http.StatusNotFound)
	env.as("ann", http.MethodDelete, path+"/"+hook, "").expect(t, http.StatusNoContent)
	env.as("ann", http.MethodDelete, path+"/"+hook, "").expect(t, http.StatusNotFound)

	var tooMany *Error
	require.ErrorAs(t, notificationError(notify.ErrTooMany), &tooMany)
	assert.Equal(t, http.StatusTooManyRequests, tooMany.Status, "status for too many messages")
}
