package sql

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
)

func TestOwnersWithoutARunningStatementGetAThirdPlace(t *testing.T) {
	for name, tt := range map[string]struct {
		owners string // a letter for each statement
		ended  []int
		want   string
	}{
		"one owner gets two places":      {"aaa", nil, "runs runs waits"},
		"another passes a full queue":    {"aaaaab", nil, "runs runs waits waits busy runs"},
		"not with a running statement":   {"abb", nil, "runs runs waits"},
		"there is no fourth place":       {"abcd", nil, "runs runs runs waits"},
		"the place goes to the next one": {"aabac", []int{2}, "runs runs ended waits runs"},
		"regular places go in order":     {"aaaa", []int{0}, "ended runs runs waits"},
		"a canceled one gets no place":   {"aabcd", []int{3, 2}, "runs runs ended ended runs"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := &queue{places: 2, maxWaiting: 2}
				states := make([]string, len(tt.owners))
				var cancels []context.CancelFunc
				for i, owner := range tt.owners {
					ctx, cancel := context.WithCancel(t.Context())
					cancels = append(cancels, cancel)
					go occupy(ctx, q, string(owner), &states[i])
					synctest.Wait()
				}

				for _, i := range tt.ended {
					cancels[i]()
					synctest.Wait()
				}
				if got := strings.Join(states, " "); got != tt.want {
					t.Errorf("states of the statements, in order of arrival: got %s, want %s", got, tt.want)
				}
			})
		})
	}
}

// occupy acts as a statement that runs until ctx ends.
func occupy(ctx context.Context, q *queue, owner string, state *string) {
	*state = "waits"
	leave, err := q.enter(ctx, owner)
	if errors.Is(err, ErrBusy) {
		*state = "busy"
		return
	}

	if err == nil {
		*state = "runs"
		<-ctx.Done()
		leave()
	}
	*state = "ended"
}
