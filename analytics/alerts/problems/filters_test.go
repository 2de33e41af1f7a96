package problems

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestStoredValuesThatNeverMatchAreProblemsOfTheirOwner(t *testing.T) {
	w := newWorld(t)
	w.apply(0,
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "wrong", Owner: "acme", Query: "sender!=staff"}},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "right", Owner: "acme", Query: "country=Norway"}},
		catalog.Op{Segment: &catalog.Segment{ID: "macs", Owner: "orbit", Name: "Macs", Query: "platform=osx"}})

	const (
		exclusion = "warning exclusion-never-matches: The exclusion “sender!=staff” of acme has a value that never matches | " +
			"Downloads continue, but it may exclude more of them than intended. | Show exclusions"
		segment = "warning segment-never-matches: The segment “Macs” of orbit has a value that never matches | " +
			"Downloads continue, but its links and notifications may count fewer of them than intended. | Show segments"
	)
	for user, want := range map[string]string{"": exclusion + "\n" + segment, "ann": exclusion, "kim": ""} {
		assert.Equal(t, want, w.list(Scope{User: w.store.View().User(user)}), "user %q: problems", user)
	}
}
