package api

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
)

func TestNoChangeIsPlannedOnAnOutdatedCatalog(t *testing.T) {
	env := newTestEnv(t)
	env.api.opts.CatchUp = func(context.Context) error { return member.ErrOutdated }
	before := env.catalog.View().Version()

	for _, op := range env.api.operations {
		right, want, reason := rights[op.id], op.status, "up to date"
		if op.id == "withdrawVersion" {
			reason = "Nothing was stopped"
		}
		onlyReads := op.id == "search" || strings.HasPrefix(op.id, "preview")
		if op.method != http.MethodGet && !onlyReads {
			want = http.StatusServiceUnavailable
		}
		env.as("root", op.method, right.path, right.body).expect(t, want)
		env.as("root", op.method, right.path, right.body, "Prefer", "handling=strict, "+PreferCurrent).expect(t, http.StatusServiceUnavailable, reason)
	}
	if got := env.catalog.View().Version(); got != before {
		t.Errorf("%d changes were made", got-before)
	}
}

func TestRightsAreThoseOfTheLeadersCatalog(t *testing.T) {
	env := newTestEnv(t)
	env.api.opts.CatchUp = func(context.Context) error {
		for token := range env.catalog.View().Tokens() {
			env.apply(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindToken, ID: token.ID}})
		}
		return nil
	}
	env.as("ann", http.MethodPatch, "/v2/organizations/acme", `{}`).expect(t, http.StatusUnauthorized)
}
