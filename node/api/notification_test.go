package api

import (
	"errors"
	"net/http"
	"strings"
	"testing"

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
	if made.Code != http.StatusCreated || !strings.Contains(made.Body.String(), `"about":"France (acme)"`) || !strings.Contains(made.Body.String(), `"kinds":["unusual-downloads","weekly-summary"]`) {
		t.Errorf("got status %d: %s", made.Code, made.Body)
	}
	list := env.as("ann", http.MethodGet, path, "").Body.String()
	for _, text := range []string{made.Body.String(), list} {
		if !strings.Contains(text, `"recipient":"chat.example"`) || strings.Contains(text, "s3cret") {
			t.Errorf("the response shows the whole URL, or not the host: %s", text)
		}
	}
	hook := env.as("ann", http.MethodPost, path, `{"package_id":"file","channel":"webhook","address":"https://hook.example/","kinds":["new-company"]}`).
		expect(t, http.StatusCreated, `"package_id":"file","kinds":["new-company"],"channel":"webhook"`, `"confirmed":true`, `"signing_key":"`).field(t, "id")
	env.as("ann", http.MethodGet, path, "").expect(t, http.StatusOK, hook, `"segment_id":"segment"`, "!signing_key")
	env.as("bob", http.MethodGet, "/v1/users/bob/notifications", "").expect(t, http.StatusOK, "!"+hook)
	env.as("bob", http.MethodPost, "/v1/users/bob/notifications/"+hook+"/test", "").expect(t, http.StatusNotFound)
	env.as("ann", http.MethodDelete, path+"/"+hook, "").expect(t, http.StatusNoContent)
	env.as("ann", http.MethodDelete, path+"/"+hook, "").expect(t, http.StatusNotFound)
	if e, ok := errors.AsType[*Error](notificationError(notify.ErrTooMany)); !ok || e.Status != http.StatusTooManyRequests {
		t.Errorf("too many messages: got %+v", e)
	}
}
