package importexport

import (
	"errors"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// targets finds the packages and pixels that an import names. Its files come from spreadsheets and other tools, so letter case and
// surrounding spaces don't matter. The exact spelling is tried first, so that Rocket and rocket can both be named if both exist.
//
// It is not safe for concurrent use.
type targets struct {
	packages filter.Packages

	// The indexes by folded text are built at the first word that has no exact match.
	packagesByID   map[string]*catalog.Package
	packagesByName map[string][]*catalog.Package
	pixelsByWord   map[string][]*catalog.Pixel
}

// newTargets returns the targets among an owner's pixels and visible packages.
func newTargets(view *catalog.View, owner string, visible func(*catalog.Package) bool) *targets {
	return &targets{packages: filter.Packages{View: view, Owner: owner, Visible: visible}}
}

func fold(word string) string { return strings.ToLower(strings.TrimSpace(word)) }

// findPackage returns the package that a word names, by the rule of [catalog.PackageLookup].
func (t *targets) findPackage(word string) artifact {
	p, err := t.packages.Find(strings.TrimSpace(word))
	if p != nil || err != nil {
		return artifact{pkg: p, ambiguity: err}
	}

	t.indexPackages()
	p, err = catalog.PackageLookup{
		ByID:   func(id string) *catalog.Package { return t.packagesByID[fold(id)] },
		ByName: func(name string) []*catalog.Package { return t.packagesByName[fold(name)] },
	}.Find(fold(word))
	return artifact{pkg: p, ambiguity: err}
}

func (t *targets) indexPackages() {
	if t.packagesByID != nil {
		return
	}

	t.packagesByID, t.packagesByName = map[string]*catalog.Package{}, map[string][]*catalog.Package{}
	for p := range t.packages.View.PackagesOf(t.packages.Owner) {
		if t.packages.Visible(p) {
			t.packagesByID[fold(p.ID)] = p
			t.packagesByName[fold(p.Name)] = append(t.packagesByName[fold(p.Name)], p)
		}
	}
}

var errSeveralPixels = errors.New("several pixels have this name, apart from letter case; use the exact name or the ID of one")

// findPixel returns the pixel with an ID or a name.
func (t *targets) findPixel(word string) artifact {
	if x := pixelOf(t.packages.View, t.packages.Owner, word); x != nil {
		return artifact{pixel: x}
	}
	if x := pixelOf(t.packages.View, t.packages.Owner, strings.TrimSpace(word)); x != nil {
		return artifact{pixel: x}
	}

	t.indexPixels()
	found := t.pixelsByWord[fold(word)]
	switch len(found) {
	case 0:
		return artifact{}
	case 1:
		return artifact{pixel: found[0]}
	}
	return artifact{ambiguity: errSeveralPixels}
}

func (t *targets) indexPixels() {
	if t.pixelsByWord != nil {
		return
	}

	t.pixelsByWord = map[string][]*catalog.Pixel{}
	for x := range t.packages.View.PixelsOf(t.packages.Owner) {
		id, name := fold(x.ID), fold(x.Name)
		t.pixelsByWord[id] = append(t.pixelsByWord[id], x)
		if name != id {
			t.pixelsByWord[name] = append(t.pixelsByWord[name], x)
		}
	}
}
