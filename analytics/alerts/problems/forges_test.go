package problems

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/releases"
)

func TestForgesCauseWarningsForOperators(t *testing.T) {
	projects := []releases.Project{"https://github.com/acme/rocket"}
	atGitHub := []releases.Backlog{{Host: "github.com", Projects: projects, Retry: now, TokenHelps: true}}

	for remedy, faults := range map[string][]Fault{
		"tallygate credential set": ForgeFaults(releases.TokenStatus{Exists: true, Rejected: true}, nil),
		"--github-token-file":      ForgeFaults(releases.TokenStatus{Exists: true, Rejected: true, FromFile: true}, nil),
		"the organization":         ForgeFaults(releases.TokenStatus{Exists: true, Forbidden: projects}, nil),
		"Store a GitHub token":     ForgeFaults(releases.TokenStatus{}, atGitHub),
		"Replace the token":        ForgeFaults(releases.TokenStatus{Exists: true, Rejected: true}, atGitHub),
		"no other program":         ForgeFaults(releases.TokenStatus{Exists: true}, atGitHub),
		"administrator":            ForgeFaults(releases.TokenStatus{}, []releases.Backlog{{Host: "gitea.test", Projects: projects}}),
	} {
		t.Run(remedy, func(t *testing.T) {
			w := newWorld(t)
			w.node(1).Faults = faults

			list, _ := w.finder().List(t.Context(), Scope{Cluster: true}, Fresh)
			require.NotEmpty(t, list, "problems")
			assert.Contains(t, list[len(list)-1].Action.Text, remedy, "remedy of the last problem")

			if list.Critical() {
				t.Error("a problem is critical")
			}
			if got := w.list(Scope{Cluster: true, User: w.store.View().User("ann")}); got != "" {
				t.Errorf("an owner sees %s", got)
			}
		})
	}
}
