package store

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestAUniqueIDAndItsHashAreTheSame(t *testing.T) {
	const plain = "kim@example.org/17"
	withID := func(uniqueID, version string) *event.Event {
		return &event.Event{ID: event.NewID(time.Now()), Time: time.Now(), Owner: "acme", PackageID: "p", UniqueID: uniqueID, Version: version}
	}

	s := open(t, Options{})
	for n, uniqueID := range []string{plain, event.HashedID(plain), plain} {
		mustWrite(t, s, message(uint64(n+1), withID(uniqueID, fmt.Sprint(n))))
		expectRows(t, s, "SELECT version FROM events", fmt.Sprint(n))

		// A restore lists the IDs again.
		require.NoError(t, run(t.Context(), s.engine.writer, "DROP TABLE unique_ids", uniqueTable))

		found, err := s.FindRows(t.Context(), []*event.Event{withID(plain, ""), withID(event.HashedID(plain), "")})
		require.NoError(t, err, "stored as %s", uniqueID)
		assert.Len(t, found, 2, "rows found for the plain and the hashed ID, stored as %s", uniqueID)
	}
}

func TestAnErasedIDCountsOnceWhateverItBeginsWith(t *testing.T) {
	for _, prefix := range []string{"", event.RowPrefix, event.LoggedPrefix} {
		s, at := open(t, Options{}), time.Now()
		line := func() *event.Event {
			e := downloadOf("1.0", at)
			e.ID, e.UniqueID = event.NewID(time.Now()), prefix+"kim@example.org/17"
			e.Variables = []event.Variable{{Name: "email", Value: "kim@example.org"}}
			return e
		}

		mustWrite(t, s, message(1, line()))
		newCatalog(t).applyTo(t, s, catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: line().PackageID, Variable: "email"}})
		mustWrite(t, s, message(2, line()))

		expectRows(t, s, "SELECT count(*) FROM events", "1")
	}
}
