package catalog

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Databases share memory with the one they were made from. A database must not change when others
// are made from it, even several, and even while it is read.
func TestDatabasesAreImmutable(t *testing.T) {
	type state struct {
		db    *database
		names map[string]string // by id
	}
	number := kindIndex(KindOrganization)
	check := func(s state) {
		n, last := 0, ""
		for obj := range s.db.walk(KindOrganization, byName, "", "") {
			o := obj.(*Organization)
			n++
			if o.Name != s.names[o.ID] {
				t.Errorf("%s is named %q, want %q", o.ID, o.Name, s.names[o.ID])
				return
			}
			if o.Name <= last {
				t.Errorf("%q is listed after %q, want ascending names", o.Name, last)
				return
			}
			last = o.Name
		}
		assert.Equal(t, len(s.names), n, "objects listed by name")
		assert.Equal(t, n, s.db.tables[number][0].Len(), "objects in the table's first index")
	}
	states := []state{{newDatabase(), map[string]string{}}}
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	var reading sync.WaitGroup
	for range 20 {
		from := states[random.IntN(len(states))]
		next := state{from.db.edit(), maps.Clone(from.names)}
		removing := random.IntN(3) == 0
		for range random.IntN(1000) {
			id := fmt.Sprint("o", random.IntN(2000))
			before := next.db.first(KindOrganization, byID, id)
			if removing {
				next.db.replace(number, before, nil)
				delete(next.names, id)
				continue
			}
			name := fmt.Sprintf("%d-%s", random.IntN(9), id)
			next.db.replace(number, before, &Organization{ID: id, Name: name})
			next.names[id] = name
		}
		next.db.freeze()
		states = append(states, next)
		reading.Go(func() { check(from) })
	}
	reading.Wait()
	for _, s := range states {
		check(s)
	}
}

// A reader may change the objects that it lists. The list must not change meanwhile.
func TestListCanBeChangedWhileItIsRead(t *testing.T) {
	db, number := newDatabase(), kindIndex(KindOrganization)
	for i := range 500 {
		db.replace(number, nil, &Organization{ID: fmt.Sprintf("%03d", i), Name: fmt.Sprintf("a%03d", i)})
	}
	var seen []string
	for obj := range db.walk(KindOrganization, byName, "a", "a") {
		o := obj.(*Organization)
		seen = append(seen, o.Name)
		db.replace(number, o, &Organization{ID: o.ID, Name: "a9" + o.Name})
	}
	require.Len(t, seen, 500, "listed names")
	assert.IsNonDecreasing(t, seen, "listed names")
	assert.Equal(t, "a499", seen[499], "last listed name")
}
