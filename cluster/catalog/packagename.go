package catalog

import (
	"fmt"
	"slices"
	"strings"
)

// CutPackageType splits TYPE/NAME. ok is false if word doesn't begin with a type of package.
func CutPackageType(word string) (t PackageType, name string, ok bool) {
	prefix, name, ok := strings.Cut(word, "/")
	return PackageType(prefix), name, ok && slices.Contains(PackageTypes(), PackageType(prefix))
}

// PackageLookup finds the package that a word names. Commands, files, filters, imports and exports all use it, so that a word
// never names one package here and another one there.
//
// Its functions must return only packages that the caller may see, because errors name them. Of a package, it reads only the ID,
// owner, type and name.
type PackageLookup struct {
	// ByID returns the package with an ID, or nil. If a word may have been written by a program, as in a stored filter, look it up as
	// an ID first, and leave ByID nil: a later package with that name must not change its meaning.
	ByID func(id string) *Package

	// ByName returns the packages of all types that have a name.
	ByName func(name string) []*Package

	// WithOwner means that the caller writes OWNER/ before a word, so errors do that too.
	WithOwner bool
}

// Find returns the package that a word names, as an ID, a NAME or TYPE/NAME, or nil if there is none.
//
// No reading takes precedence. If an owner has the images compose and docker/compose, the word docker/compose could name either,
// and Find returns an [*AmbiguousNameError].
func (l PackageLookup) Find(word string) (*Package, error) {
	found := l.meanings(word)
	switch len(found) {
	case 0:
		return nil, nil
	case 1:
		return found[0], nil
	}

	ambiguous := new(AmbiguousNameError)
	for _, p := range found {
		ambiguous.Choices = append(ambiguous.Choices, l.choice(p))
	}
	slices.Sort(ambiguous.Choices)
	return nil, ambiguous
}

// meanings returns each package that a word can name, once.
func (l PackageLookup) meanings(word string) (found []*Package) {
	add := func(p *Package) {
		if p != nil && !slices.ContainsFunc(found, func(other *Package) bool { return isSamePackage(p, other) }) {
			found = append(found, p)
		}
	}

	for _, p := range l.ByName(word) {
		add(p)
	}
	if t, name, ok := CutPackageType(word); ok {
		for _, p := range l.ByName(name) {
			if p.Type == t {
				add(p)
			}
		}
	}
	if l.ByID != nil {
		add(l.ByID(word))
	}
	return found
}

// isSamePackage compares by ID. A package that a file is about to create may have none.
func isSamePackage(a, b *Package) bool { return a == b || a.ID != "" && a.ID == b.ID }

// choice returns how to name only p: by TYPE/NAME, or else by its name or its ID.
func (l PackageLookup) choice(p *Package) string {
	prefix := ""
	if l.WithOwner {
		prefix = p.Owner + "/"
	}

	typed := string(p.Type) + "/" + p.Name
	if l.namesOnly(typed, p) {
		return prefix + typed
	}

	word := p.ID
	if l.namesOnly(p.Name, p) {
		word = p.Name
	}
	return fmt.Sprintf("%s%s (the %s package %q)", prefix, word, p.Type, p.Name)
}

// namesOnly reports whether a word for p has no other meaning.
func (l PackageLookup) namesOnly(word string, p *Package) bool {
	return !slices.ContainsFunc(l.meanings(word), func(other *Package) bool {
		isToldApart := l.WithOwner && other.Owner != p.Owner
		return !isSamePackage(p, other) && !isToldApart
	})
}

// AmbiguousNameError reports a word that can name several packages.
type AmbiguousNameError struct {
	Choices []string // for each package, the word that names only it; sorted
}

// Error doesn't quote the word, because it may come from an imported line, whose text must not be logged.
func (e *AmbiguousNameError) Error() string { return "several packages have this name; " + e.Remedy() }

// Remedy returns the advice to use one of the choices.
func (e *AmbiguousNameError) Remedy() string { return "use one of " + strings.Join(e.Choices, ", ") }

// PackagesNamed returns an owner's packages of all types that have a name.
func (v *View) PackagesNamed(owner, name string) (found []*Package) {
	for _, t := range PackageTypes() {
		if p := v.PackageByName(owner, t, name); p != nil {
			found = append(found, p)
		}
	}
	return found
}
