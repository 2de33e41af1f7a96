// Package document reads, compares and writes the catalog as a file that people edit:
// organizations with their members, users, packages with their routes, domains, pixels and
// collections, in YAML or JSON.
//
// [Parse] converts a file to a [Document], the desired state, and reports all errors at once,
// each with its line, column and path. [Document.Plan] compares that state with a
// [catalog.View] and returns the operations that change one to the other; applying a file twice
// changes nothing the second time. [Export] writes a view as such a file. Parsing and planning
// an exported file results in no changes.
//
// A file is validated as a whole before anything is proposed. A large one is then applied in
// several commands, because one raft entry of many megabytes would delay all other writes.
// Readers may briefly see a part of it. If the same objects are changed concurrently, the rest
// is rejected, and applying the file again continues from there.
//
// Package node proposes the commands and checks permissions. Package manifest reads gateway
// manifests, another format for the same data, and also returns a Document. docs/reference/catalog.md
// describes the format.
package document

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

// Problem is an error in a file, with its position and a fix. Its Error reads "FILE:LINE:COLUMN: PATH: MESSAGE; FIX".
type Problem = syntax.Problem

// Document is the desired state described by a file. Its objects only have the IDs and times in
// the file; [Document.Plan] finds or creates the others.
type Document struct {
	Name string // of the file, for error messages; empty if there are several

	Organizations []Organization
	Users         []User
	Domains       []*Domain
	Packages      []*Package
	Collections   []*Collection
	Pixels        []*Pixel
	Networks      []Network
	Exclusions    []*Exclusion

	// sections has the top-level keys with lists of entries that the file has, even if these are empty.
	sections map[string]bool

	// Problems are the errors found while reading. A document with errors can't be planned, but the
	// rest is still checked, so that all errors are reported at once.
	Problems []*Problem
}

// Organization is a desired organization.
type Organization struct {
	catalog.Organization
	Position Position

	// Members is nil if the entry doesn't have the key. The current members then stay, even when pruning.
	Members []Member

	// IfMissing creates the organization if no owner has its name, and changes nothing otherwise.
	IfMissing bool

	omitsFrontPage bool // the entry has no hide_front_page
}

// User is a desired user.
type User struct {
	catalog.User
	Position Position
}

// Domain is a desired claim on a domain name. The desired state [catalog.Asserted] is satisfied by any established claim, and
// [catalog.Pending] by any claim at all. If the state is empty, an existing claim keeps its state, and that of a new one
// depends on the permissions of the user who applies the document.
type Domain struct {
	catalog.Domain
	Position Position

	omitsHSTS bool
}

// Package is a desired package. Its domains and routes have no IDs. If Events is nil, an existing package keeps its tokens.
type Package struct {
	catalog.Package
	Position Position

	// SoftID means that ID is used only for a new package. A package with the same owner, type and name keeps its ID.
	SoftID bool

	// Installs is the value of the key installer, if that value is a boolean. True keeps the settings of an existing installer.
	Installs *bool

	// givenFlags are the keys of [catalog.PackageFlags] that the entry sets, perhaps by leaving them out.
	givenFlags []string

	omitsDomains  bool
	omitsDomainAt []int // indexes of the routes or files without the key domain
	omitsProxyAt  []int // indexes of the routes without the key always_proxy

	// TelemetryChange holds the entry's telemetry keys. A setting whose key is missing stays unchanged.
	TelemetryChange catalog.TelemetryChange
}

// Collection is a desired collection.
type Collection struct {
	catalog.Collection
	Position Position

	// SoftID means that ID is used only for a new collection. A collection with the same owner, domain and pattern keeps its ID.
	SoftID bool

	omitsDomain bool
}

// Pixel is a desired pixel.
type Pixel struct {
	catalog.Pixel
	Position Position

	// Package names the pixel's package: see [catalog.PackageLookup]. If it is empty, PackageID is used.
	Package string

	omitsDomains bool
}

// Network is a desired entry about a network. It has no owner.
type Network struct {
	catalog.Network
	Position Position
}

// Position is the position of a desired object and its fields in the file.
type Position struct {
	File         string // default: [Document.Name]
	Path         string // "packages[3]"
	Line, Column int

	marks  []fieldPosition
	broken bool // an error in the entry was reported
}

// fieldPosition is the position of a field. Thousands of objects have the same fields, so the
// strings are shared.
type fieldPosition struct {
	field        string // as the catalog calls it: "image.registry"
	shown        string // name in the file: ".backend_registry", or a whole path; default: "." + field
	line, column int32
}

// Mark records the position of a field. field is its path in the catalog's object
// ("image.registry"), and shown its name in the file: relative to the object's path if it
// starts with a dot, otherwise a full path. If shown is empty, it is the same as field.
func (p *Position) Mark(field, shown string, line, column int) {
	p.marks = append(p.marks, fieldPosition{field, shown, int32(line), int32(column)})
}

// Break marks the object as having errors, so that follow-up errors aren't reported.
func (p *Position) Break() { p.broken = true }

// Find returns the position of a field, or else of the nearest enclosing field with a position, or
// else of the object.
func (p *Position) Find(field string) (path string, line, column int) {
	for field != "" {
		for _, m := range p.marks {
			if m.field != field {
				continue
			}

			path := m.shown
			switch {
			case path == "":
				path = p.Path + "." + field
			case path[0] == '.':
				path = p.Path + path
			}
			return path, int(m.line), int(m.column)
		}

		field = field[:max(strings.LastIndexAny(field, ".["), 0)]
	}
	return p.Path, p.Line, p.Column
}
