package catalog

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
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
	assert.Empty(t, s.View().ErasuresMissingIn(view), "erasures missing after the restore")
	assert.NotNil(t, view.Erasure("e3"), "erasure e3 after the restore")
	assert.Nil(t, view.Package("new"), "package that was created after the backup")

	assert.Len(t, dropped, 2, "dropped exclusions")
	assert.Nil(t, view.Exclusion("by-host"), "the exclusion by-host must be dropped")
	assert.NotNil(t, view.Exclusion("by-client"), "the exclusion by-client must be kept")
}

func TestAnyExclusionOfItsOwnerMayMatchTheEventsOfAPixel(t *testing.T) {
	x := &Exclusion{Owner: "acme", PackageID: "former", Query: "variable:env=test"}
	e := &Erasure{PixelID: "px", Variable: "env"}

	assert.True(t, e.breaks(x, &erasedObject{owner: "acme"}), "the erasure conflicts with an exclusion of the pixel's owner")
	assert.False(t, e.breaks(x, &erasedObject{owner: "other"}), "the erasure conflicts with an exclusion of another owner")
}
