package releases

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// leaderOfMany returns a leader with n projects at GitHub. GitHub's rate limit allows 50 requests in addition to the reserve.
func leaderOfMany(t *testing.T, n int) *leader {
	var outgoing []string
	for i := range n {
		outgoing = append(outgoing, fmt.Sprintf("https://github.com/acme/r%d/releases/download/v{version}/{file}", i))
	}

	l := newLeader(t, outgoing...)
	l.release("v1.2", "x")
	l.now = l.now.Add(day)
	return l
}

func (l *leader) expectLists(want int) {
	l.t.Helper()
	got := 0
	for range l.catalog.View().Secrets(catalog.ReleaseLists) {
		got++
	}
	if got != want {
		l.t.Errorf("got %d lists, want %d", got, want)
	}
}

func TestMissingListsAreReadBeforeAdvisories(t *testing.T) {
	l := leaderOfMany(t, 100)
	l.after(0)
	l.expectLists(50)

	l.after(time.Hour - 10*time.Second) // these attempts pause beyond the limit's reset
	l.after(minPause)
	l.after(minPause)
	l.expectLists(100)
}

func TestMissingListsAreReadBeforePublicCounts(t *testing.T) {
	l := leaderOfMany(t, 50)
	p := l.known(0).Project
	if _, err := l.All(t.Context(), l.client(p), p); !isLimit(err) {
		t.Errorf("the counter got %v, want a limit", err)
	}
	l.expectLists(50)
}

func TestBacklogLastsWhileListsAreMissing(t *testing.T) {
	for name, end := range map[string]func(*leader){
		"the limit is reset": func(l *leader) { l.after(time.Hour) },
		"another node leads": func(l *leader) { l.lead(0) },
		"a token is stored": func(l *leader) {
			l.answerTokens(http.StatusOK, "")
			l.used = 0
			l.after(minPause)
		},
		"the packages are deleted": func(l *leader) {
			for p := range l.catalog.View().Packages() {
				l.apply(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: p.ID}})
			}
			l.update(l.t.Context())
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := leaderOfMany(t, 53)
			l.after(0)

			got := l.Backlogs()
			require.Len(t, got, 1, "backlogs")
			require.Len(t, got[0].Projects, 3, "projects in the backlog")

			end(l)
			if got := l.Backlogs(); got != nil {
				t.Errorf("got %v afterwards", got)
			}
		})
	}
}
