package releases

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Parsing a text allocates, and comparing numbers doesn't.
func TestMatchingAVersionParsesNoAdvisory(t *testing.T) {
	allocations := func(advisories int) float64 {
		p := new(catalog.Package)
		for i := range advisories {
			fixed := fmt.Sprintf("1.%d.0", i+3)
			p.Advisories = append(p.Advisories, catalog.Advisory{ID: fmt.Sprint(i), Affected: fmt.Sprintf(">= 1.%d.0, < %s", i, fixed), Fixed: fixed})
		}

		m := Known{Package: p}.Matcher()
		s := m.Security("1.5.1")
		require.Len(t, s.Advisories, 3, "advisories that affect 1.5.1")
		require.Equal(t, "1.8.0", s.Fixed, "version that repairs them")

		return testing.AllocsPerRun(10, func() { m.Security("1.5.1") })
	}

	if few, many := allocations(10), allocations(300); many > few+100 {
		t.Errorf("got %.0f allocations with 300 advisories, and %.0f with 10", many, few)
	}
}

func TestMatchersAreKeptUntilThePackageOrItsListChanges(t *testing.T) {
	l := newLeader(t, routes["GitHub"])
	l.release("v1.2", "x")
	p := l.after(day).Package
	lists := NewLists(l.opts.Store, func(context.Context, Question) (time.Duration, error) { return time.Minute, nil })
	defer lists.Close(t.Context())

	first := lists.Matchers(p)
	expectVerdict(t, NotAffected, lists.Security(p, "1.2").Verdict, "at first")
	assert.True(t, slices.Equal(first, lists.Matchers(p)), "without a change, the same matchers must be reused")

	changed := *p
	changed.Advisories = []catalog.Advisory{{ID: "A-1", Affected: "all"}}
	if got := lists.Security(&changed, "1.2").Verdict; got != Affected {
		t.Errorf("with an advisory of the package: got verdict %d", got)
	}

	l.advisories = `{"ghsa_id": "A-2", "vulnerabilities": [{"vulnerable_version_range": "< 1.3"}]}`
	l.after(2 * day)
	if got := lists.Security(p, "1.2").Verdict; got != Affected {
		t.Errorf("with a published advisory: got verdict %d", got)
	}
}
