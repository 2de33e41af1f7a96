package api

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNotes(t *testing.T) {
	env := newTestEnv(t)
	for _, path := range []string{"/v2/packages/acme/npm/notes", "/v2/organizations/acme/notes"} {
		added := env.as("bob", "POST", path, `{"date":"2026-12-02","text":"Mirror added"}`)
		note, _ := added.json(t).(map[string]any)
		require.Equal(t, 201, added.Code, "%s: status; body: %s", added.request, added.Body)
		require.Equal(t, "Mirror added", note["text"], "%s: text", added.request)
		require.Equal(t, false, note["shared"], "%s: shared", added.request)

		one := path + "/" + fmt.Sprint(note["id"])
		changed := env.as("bob", "PUT", one, fmt.Sprintf(`{"id":%q,"date":"2026-12-01","text":"Mirror added","shared":true}`, note["id"]))
		changed.expect(t, 200, `"date":"2026-12-01"`)
		env.as("bob", "GET", path, "").expect(t, 200, `"shared":true`)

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
