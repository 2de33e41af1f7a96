package api

import (
	"fmt"
	"strings"
	"testing"
)

func TestNotes(t *testing.T) {
	env := newTestEnv(t)
	for _, path := range []string{"/v2/packages/acme/npm/notes", "/v2/organizations/acme/notes"} {
		added := env.as("bob", "POST", path, `{"date":"2026-12-02","text":"Mirror added"}`)
		note, _ := added.json(t).(map[string]any)
		if added.Code != 201 || note["text"] != "Mirror added" || note["shared"] != false {
			t.Fatalf("got status %d: %s", added.Code, added.Body)
		}
		one := path + "/" + fmt.Sprint(note["id"])
		changed := env.as("bob", "PUT", one, fmt.Sprintf(`{"id":%q,"date":"2026-12-01","text":"Mirror added","shared":true}`, note["id"]))
		if changed.Code != 200 || !strings.Contains(changed.Body.String(), `"date":"2026-12-01"`) {
			t.Errorf("got status %d: %s", changed.Code, changed.Body)
		}
		if got := env.as("bob", "GET", path, ""); !strings.Contains(got.Body.String(), `"shared":true`) {
			t.Errorf("got status %d: %s", got.Code, got.Body)
		}
		for body, message := range map[string]string{
			`{"text":"x"}`:                       `date: \"\" is not a date; use one such as 2026-11-30`,
			`{"date":"1 May","text":"x"}`:        `date: \"1 May\" is not a date`,
			`{"date":"2026-12-01"}`:              "text: must not be empty",
			`{"date":"2026-12-01","note":"Why"}`: "text: must not be empty",
		} {
			env.as("bob", "POST", path, body).expect(t, 422, message)
		}
		env.as("bob", "DELETE", one, "").expect(t, 204)
		env.as("bob", "DELETE", one, "").expect(t, 404)
	}
	env.as("bob", "GET", "/v2/organizations/acme/notes", "").expect(t, 200, "Article", "!Mirror")
}
