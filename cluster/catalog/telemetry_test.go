package catalog

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func beatWith(t *Telemetry) Op {
	return Op{Package: &Package{ID: "beat", Owner: "acme", Name: "beat", Type: Event, Routes: []Route{{ID: "r", IncomingPath: "/beat"}}, Telemetry: t}}
}

func declaring(variables ...string) Op {
	return beatWith(&Telemetry{Declared: true, Variables: variables})
}

// withExclusionByTools returns a catalog of a format whose package records the list tools, by which an exclusion filters.
func withExclusionByTools(t *testing.T, format int, query string) *Store {
	t.Helper()
	s := NewStore()
	x := &Exclusion{ID: "x", Owner: "acme", Query: query, QueryFormat: QueryFormat(query)}
	applyInCatalogsFormat(t, s, clusterWithFormat(format), org("acme"), declaring("nodes", "tools"), Op{Exclusion: x})
	return s
}

func TestAnExclusionKeepsTheListThatItReads(t *testing.T) {
	const byName = "variable:tools.name!=make"
	erasing := func(variable string) Op { return Op{Erasure: &Erasure{ID: "e", PackageID: "beat", Variable: variable}} }

	for name, tt := range map[string]struct {
		query     string
		op        Op
		isRefused bool
	}{
		"the list is dropped":                   {byName, declaring("nodes"), true},
		"only another member stays":             {byName, declaring("tools.version"), true},
		"the list becomes the installation ID":  {byName, beatWith(&Telemetry{InstallationID: "tools"}), true},
		"the list is erased":                    {byName, erasing("tools"), true},
		"the list of a filtered item is erased": {"variable:tools.0=make", erasing("tools"), true},
		"only that member stays":                {byName, declaring("tools.name"), false},
		"another variable is dropped":           {byName, declaring("tools"), false},
		"another member is erased":              {byName, erasing("tools.version"), false},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := NewCommand(testTime, Actor{Kind: "local", Operator: true}, tt.op)

			current := withExclusionByTools(t, Format, tt.query)
			result, _ := current.Apply(recoded(t, cmd))
			if tt.isRefused {
				assert.ErrorContains(t, result.Err(), `exclusion "x" filters by`)
			} else {
				assert.NoError(t, result.Err())
			}

			// In a catalog of an older format, only the proposer refuses the command, so that stored logs replay unchanged.
			upgraded := withExclusionByTools(t, ListsFormat, tt.query)
			cmd.Format = ListsFormat
			assert.Equal(t, tt.isRefused, len(upgraded.View().CheckNewerRules(cmd)) > 0, "the proposer refuses it in format 12")
			result, _ = upgraded.Apply(recoded(t, cmd))
			require.NoError(t, result.Err(), "a replay in format 12")
		})
	}
}

func TestARestoredErasureOfAListDropsTheExclusionByItsMembers(t *testing.T) {
	x := &Exclusion{Owner: "acme", Query: "variable:tools.name!=make", QueryFormat: ListsFormat}
	assert.True(t, (&Erasure{PackageID: "beat", Variable: "tools"}).breaks(x, &erasedObject{owner: "acme", packageID: "beat"}))
}
