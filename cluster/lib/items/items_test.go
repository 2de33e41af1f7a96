package items

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
)

var lists = map[string]string{
	"plugins": "plugins", "plugins.0": "plugins", "plugins.127": "plugins", "matrix.1.0": "matrix", "tools.3.name": "tools.name",
	"db.hosts.2": "db.hosts", "0.1": "0", "tags[].1": "tags[]",
	"db.engine": "db.engine", "status.404": "status.404", "month.01": "month.01", "x.1a": "x.1a", "x.": "x.", "x.+1": "x.+1",
}

func TestListRemovesTheIndexes(t *testing.T) {
	for stored, want := range lists {
		assert.Equal(t, want, List(stored), stored)
	}
}

func TestPatternMatchesTheItemsOfAVariable(t *testing.T) {
	for _, variable := range lists {
		pattern := regexp.MustCompile("^" + Pattern(variable) + "$")
		for stored := range lists {
			assert.Equal(t, Of(variable, stored), pattern.MatchString(stored), "%s of %s", stored, variable)
		}
	}
}

func TestCoversPatternMatchesWhatAVariableCovers(t *testing.T) {
	for _, variable := range []string{"plugins", "tools", "tools.name", "db", "matrix"} {
		pattern := regexp.MustCompile("^" + CoversPattern(variable) + "$")
		for stored := range lists {
			assert.Equal(t, Covers(variable, stored), pattern.MatchString(stored), "%s by %s", stored, variable)
		}
	}
}

func TestAVariableCoversItsItemsAndTheirMembers(t *testing.T) {
	for _, stored := range []string{"tools", "tools.0", "tools.1.name", "tools.1.args.2"} {
		assert.True(t, Covers("tools", stored), stored)
	}
	assert.True(t, Covers("tools.name", "tools.1.name"), "a member of each item")
	assert.True(t, Covers("tools.0", "tools.0"), "one item")
}

func TestAVariableCoversNothingElse(t *testing.T) {
	for _, stored := range []string{"tools2", "tools.name", "tools.names.0", "my.tools.0", "tools.404"} {
		assert.False(t, Covers("tools", stored), stored)
	}
	assert.False(t, Covers("tools.0", "tools.1"), "another item")
}

func TestARepeatedKeyIsNumberedUntilItsListIsFull(t *testing.T) {
	repeats := Repeats{}
	var names []string
	for range Max + 5 {
		if name, ok := repeats.Name("p"); ok {
			names = append(names, name)
		}
	}

	assert.Equal(t, []string{"p", "p.1", "p.2"}, names[:3])
	assert.Len(t, names, Max)
}

func TestExamplesHaveAnItemOfEachListThatAFilterReads(t *testing.T) {
	for variable, want := range map[string][]string{
		"tools":           {"tools"},
		"tools.name":      {"tools.name", "tools.0.name"},
		"tools.1.name":    {"tools.1.name"},
		"build.tools.tag": {"build.tools.tag", "build.0.tools.tag", "build.tools.0.tag"},
	} {
		assert.Equal(t, want, Examples(variable))
		for _, stored := range want {
			assert.True(t, Of(variable, stored), "a filter on %s reads %s", variable, stored)
		}
	}
}
