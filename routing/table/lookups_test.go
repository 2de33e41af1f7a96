package table

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestFindNPMPackages(t *testing.T) {
	old := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	pkg := func(id, name string, age time.Time) *catalog.Package {
		return &catalog.Package{ID: id, Owner: "o-" + id, Name: name, Type: catalog.NPM, CreatedAt: age}
	}
	first, second, third := pkg("b", "skates", old), pkg("a", "skates", old.Add(time.Hour)), pkg("c", "skates", old)
	other := &catalog.Package{ID: "f", Owner: "o", Name: "skates", Type: catalog.File}
	renamed := pkg("b", "rockets", old)

	tab := &Table{}
	change := func(before, after *catalog.Package) {
		c := newChange(tab)
		if before != nil {
			c.putNPM(before, false)
		}
		if after != nil {
			c.putNPM(after, true)
		}
		tab = c.t
	}
	check := func(name string, p *catalog.Package) {
		t.Helper()
		if got := tab.NPM("", name); got != p {
			t.Errorf("NPM(%q) = %v, want %v", name, got, p)
		}
	}
	check("skates", nil)
	change(nil, other)
	check("skates", nil)
	change(nil, second)
	check("skates", second)
	change(nil, first)
	check("skates", first)
	change(nil, third)
	check("skates", first)
	if got := tab.NPM(second.Owner, "skates"); got != second {
		t.Errorf("with the owner: got %v, want the owner's package", got)
	}
	if got := tab.NPM("o", "skates"); got != nil {
		t.Errorf("owner without an npm package: got %v, want nil", got)
	}
	before := tab
	change(first, renamed)
	check("skates", third)
	check("rockets", renamed)
	assert.Nil(t, before.NPM("", "rockets"), "the earlier table must not know the new name")
	assert.Same(t, first, before.NPM("", "skates"), "the earlier table must keep the old name")

	change(third, nil)
	change(second, nil)
	check("skates", nil)
}
