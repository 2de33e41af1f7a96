package cli

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/api"
)

func expectText(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("%q is missing in\n%s", part, got)
		}
	}
}

func TestCorrectionsThroughATokenAndWithoutStatistics(t *testing.T) {
	store, url := publicAPI(t)
	run := runner(t, url)
	run(0, "create", "organization", "name=acme")

	expectText(t, run(0, "create", "exclusion", "acme", "cidr=192.0.2.0/24", "--dry-run"), "only to new events")
	expectText(t, run(0, "create", "exclusion", "acme", "cidr=192.0.2.0/24", "--dry-run", "-o", "json"), `"days": []`)
	expectText(t, run(exitRefused, "create", "exclusion", "acme", "query=version=1", "--dry-run"), "statistics are unavailable")
	expectText(t, run(exitRefused, "create", "exclusion", "acme", "query=vresion=1"), "is not a filter")
	expectText(t, run(0, "create", "exclusion", "acme", "query=version=1", "reason=Spam"), "can't show what this takes away", "version=1")

	all := slices.Collect(store.View().Exclusions())
	if len(all) != 1 {
		t.Fatalf("got %d exclusions, want 1", len(all))
	}
	expectText(t, run(0, "get", "exclusions", "acme"), all[0].ID, "Spam")
	run(0, "delete", "exclusion", "acme", all[0].ID)
	expectText(t, run(exitRefused, "delete", "exclusion", "acme", all[0].ID), "tallygate get exclusion acme")

	expectText(t, run(exitUsage, "create", "organization", "name=globex", "--dry-run"), "only for exclusions")
	expectText(t, run(exitUsage, "create", "erasure", "acme", "package=rocket"), "variable=email")
	expectText(t, run(exitRefused, "create", "erasure", "acme", "package=rocket", "variable=email"), "a token can't do this")
	expectText(t, run(exitUsage, "delete", "erasure", "acme", "id"), "can't be changed or undone")
}

func TestErasureNeedsAnAnswerOrYes(t *testing.T) {
	for _, tt := range []struct {
		atTerminal, yes bool
		typed           string
		asks, proceeds  bool
	}{
		{atTerminal: true, typed: "y\n", asks: true, proceeds: true},
		{atTerminal: true, typed: "\n", asks: true},
		{atTerminal: true, yes: true, proceeds: true},
		{yes: true, proceeds: true},
		{typed: "y\n"},
	} {
		var said bytes.Buffer
		env := &environment{stdin: strings.NewReader(tt.typed), stderr: &said}
		err := (&createCommand{Yes: tt.yes}).confirmErasure(t.Context(), env, tt.atTerminal, "rocket", "email")

		expectText(t, said.String(), "can't be undone")
		asks := strings.Contains(said.String(), "Erase email from all events of rocket? [y/N]")
		assert.Equal(t, tt.asks, asks, "%+v: whether the question is in %q", tt, &said)
		assert.Equal(t, tt.proceeds, err == nil, "%+v: whether the erasure proceeds; error: %v", tt, err)
	}
}

func TestLongPreviewsListTheLastDays(t *testing.T) {
	preview := api.ExclusionPreview{Total: api.ExcludedCounts{Downloads: 40, UpdateChecks: 1, Requests: 50}}
	for i := range 40 {
		preview.Days = append(preview.Days, api.ExcludedDay{Day: fmt.Sprintf("day%02d", i+1)})
	}

	var out bytes.Buffer
	require.NoError(t, writeExcludedDays(&out, preview))
	expectText(t, out.String(), "takes away 40 downloads, 1 update check on 40 days", "The first is day01", "day10", "day40")
	if strings.Contains(out.String(), "day09") {
		t.Errorf("too many days:\n%s", &out)
	}
}
