package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// Commands must accept names of objects, and errors must contain them.
func TestNamesInsteadOfIDs(t *testing.T) {
	_, url := publicAPI(t)
	for _, step := range []struct {
		args string
		code int
		want string
	}{
		{"create organization nme=acme", 2, `organization has no field "nme" (did you mean "name"?)`},
		{"create organization name=acme", 0, "acme"},
		{"get organization", 0, "acme"},
		{"create package nobody type=npm name=x", 1, "owner nobody not found"},
		{"create package acme type=npm name=@acme/ui", 0, ""},
		{"create package acme type=file name=rocket incoming_path=/a outgoing_url=https://o.example/", 0, ""},
		{"get package acme @acme/ui", 0, "npm"},
		{"create route acme rocket incoming_path=/b", 0, "/b"},
		{"update package acme rocket websit=x.example", 2, `did you mean "website"?`},
		{"update package acme rocket website=x.example", 0, "x.example"},
		{"create package acme type=npm name=rocket", 0, ""},
		{"get route acme rocket", 2, "use one of acme/file/rocket, acme/npm/rocket"},
		{"get route acme file/rocket", 0, "/b"},
		{"get package acme nothing", 1, "list what exists with `tallygate get package acme`"},
		{"delete package acme npm/rocket", 0, ""},
		{"delete package acme rocket", 0, ""},
		{"create member acme username=nobody role=admin", 1, `no user is named "nobody"`},
		{"get audit --query per_page=1", 0, "root"},
	} {
		code, stdout, stderr := runCLI(t, append(strings.Fields(step.args), "--addr", url, "--token", "t")...)
		assert.Equal(t, step.code, code, "%s: exit code; output:\n%s%s", step.args, stdout, stderr)
		assert.Contains(t, stdout+stderr, step.want, step.args)
	}
}
