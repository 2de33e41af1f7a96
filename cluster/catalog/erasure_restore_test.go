package catalog

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRestoredCatalogKeepsLaterErasures(t *testing.T) {
	s := NewStore()
	mustApply(t, s,
		Op{Organization: &Organization{ID: "a", Name: "acme"}},
		Op{Package: &Package{ID: "old", Owner: "acme", Name: "old", Type: NPM}},
		Op{Exclusion: &Exclusion{ID: "by-host", Owner: "acme", Query: "variable:host!=prod"}},
		Op{Exclusion: &Exclusion{ID: "by-tier", Owner: "acme", Query: "variable:tier!=paid"}},
		Op{Exclusion: &Exclusion{ID: "by-client", Owner: "acme", Query: "client=curl"}},
		Op{Erasure: &Erasure{ID: "e1", PackageID: "old", Variable: "phone"}},
	)
	backup := s.View()
	mustApply(t, s,
		Op{Delete: &Ref{Kind: KindExclusion, ID: "by-host"}},
		Op{Delete: &Ref{Kind: KindExclusion, ID: "by-tier"}},
		Op{Package: &Package{ID: "new", Owner: "acme", Name: "new", Type: NPM}},
		Op{Erasure: &Erasure{ID: "e2", PackageID: "old", Variable: "host"}},
		Op{Erasure: &Erasure{ID: "e3", PackageID: "new", Variable: "tier"}},
	)

	view, dropped := backup.WithErasuresOf(s.View())
	var snapshot bytes.Buffer
	require.NoError(t, view.WriteSnapshot(&snapshot))
	restored := NewStore()
	require.NoError(t, restored.Restore(&snapshot))

	view = restored.View()
	if missing := s.View().ErasuresMissingIn(view); len(missing) > 0 || view.Erasure("e3") == nil || view.Package("new") != nil {
		t.Errorf("%d erasures are missing, or the new package is there", len(missing))
	}
	if len(dropped) != 2 || view.Exclusion("by-host") != nil || view.Exclusion("by-client") == nil {
		t.Errorf("dropped %+v", dropped)
	}
}

func TestAnyExclusionOfItsOwnerMayMatchTheEventsOfAPixel(t *testing.T) {
	x := &Exclusion{Owner: "acme", PackageID: "former", Query: "variable:env=test"}
	e := &Erasure{PixelID: "px", Variable: "env"}

	if !e.breaks(x, &erasedObject{owner: "acme"}) || e.breaks(x, &erasedObject{owner: "other"}) {
		t.Error("want a conflict with exactly the exclusions of the pixel's owner")
	}
}
