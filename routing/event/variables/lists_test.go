package variables

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/routing/event"
)

// withLongList returns an event whose variables are a list of 100 items, another list, and a version.
func withLongList(item string, otherItems int) *event.Event {
	var set Set
	for i := range 100 {
		set.Add(fmt.Sprint("tools.", i), item)
	}
	for i := range otherItems {
		set.Add(fmt.Sprint("plugins.", i), "x")
	}
	set.Add(Version, "1.2")
	return &event.Event{Variables: set.List()}
}

func TestTooManyValuesCostTheLastItemsOfTheLongestList(t *testing.T) {
	e := withLongList("x", 40)

	assert.Len(t, e.Variables, MaxCount)
	assert.Equal(t, "1.2", e.Variable(Version))
	assert.Equal(t, "x", e.Variable("plugins.39"))
	assert.Equal(t, "x", e.Variable("tools.86"))
	assert.Empty(t, e.Variable("tools.87"))
}

func TestTooManyBytesCostTheLastItems(t *testing.T) {
	e := withLongList(strings.Repeat("x", 1000), 2)

	assert.Equal(t, "1.2", e.Variable(Version))
	assert.NotEmpty(t, e.Variable("tools.15"))
	assert.Empty(t, e.Variable("tools.16"))
}

func TestItemsOfCredentialsAndClickIDsAreNotAdded(t *testing.T) {
	var set Set
	for _, name := range []string{"token.1", "api_key.0", "token[].2", "token[0]", "fbclid.1"} {
		set.AddParameter(name, "secret")
	}
	assert.Empty(t, set.List())
}
