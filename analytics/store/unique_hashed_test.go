package store

import (
	"fmt"
	"testing"
	"time"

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
		if err := run(t.Context(), s.writer, "DROP TABLE unique_ids", uniqueTable); err != nil {
			t.Fatal(err)
		}

		found, err := s.FindRows(t.Context(), []*event.Event{withID(plain, ""), withID(event.HashedID(plain), "")})
		if err != nil || len(found) != 2 {
			t.Errorf("stored as %s: got %+v and the error %v, want the row for both forms", uniqueID, found, err)
		}
	}
}
