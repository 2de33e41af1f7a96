// Package repository builds signed apt and rpm repositories from the package files that are attached to releases. The files
// themselves stay at their release hosts.
//
// Each domain of an owner has one repository of each kind. The leader's [Builder] signs the repository's [Index] and stores it in
// the catalog, so that all nodes serve the same bytes. Each package list covers all architectures, so a client never requests a
// list that doesn't exist for its architecture. format.go lists what differs between the kinds; the files apt*.go and rpm*.go
// implement that.
//
// A folder such as /apt/bookworm/ or /rpm/el9/ has the same suites, with only the builds for that distribution. No signed file
// names the distribution, so a distribution can switch between a shared list and its own list without apt asking for
// confirmation.
//
// An index contains as many releases as fit into a secret of the catalog. order.go decides which releases take priority,
// entries.go decides which of their files are listed, and room.go decides how many releases fit. files.go reads the package files
// in the background.
package repository

import (
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/lru"
	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// The suites: releases and pre-releases.
const (
	Stable = "stable"
	Next   = "next"
)

var suites = []string{Stable, Next}

// Index is the state of a repository. It is immutable once it is stored.
type Index struct {
	Keys          string            `json:"keys"` // see [Keys.Public]
	Entries       []Entry           `json:"entries"`
	Date          time.Time         `json:"date"`
	SignedGeneral map[string]string `json:"in_release"`       // the signed files of the general lists, by suite
	Signed        map[string]string `json:"signed,omitempty"` // the signed files of the distributions' lists, by [list.path]
	Former        []formerList      `json:"former,omitempty"` // oldest first

	// Distributions names the distributions that have separate lists. It is empty unless a file is built for a specific distribution.
	Distributions []string `json:"distributions,omitempty"`

	format  format
	lists   lists
	former  map[string]*formerList // by [list.path]
	version uint64                 // version of the catalog secret that stores the index
}

// Entry is a package file of a release. An entry without a file is a placeholder for a release that doesn't fit into the index.
type Entry struct {
	Content
	PackageID string `json:"package_id"`
	Suite     string `json:"suite"`
	Tag       string `json:"tag"`
	File      string `json:"file"`
	Omitted   string `json:"omitted,omitempty"` // why the file isn't in the general package list

	// The leader stores these choices, so that every node rebuilds exactly the lists that the leader signed, whichever release
	// the node runs.
	BuiltFor  string `json:"built_for,omitempty"`  // the distribution mentioned in the file's name or version
	OfferedTo string `json:"offered_to,omitempty"` // the distributions that list the file, separated by spaces, or [allDistributions]
}

// Repositories provides the indexes and keys of one kind of repository. It is safe for concurrent use.
type Repositories struct {
	kind    catalog.Repository
	format  format
	store   *webapi.Store
	decoded lru.Cache[string, *Index]
}

// Kinds maps each kind of repository, apt or rpm, to its [Repositories].
type Kinds map[catalog.Repository]*Repositories

// New returns the repositories in a store.
func New(store *webapi.Store) Kinds {
	all := Kinds{}
	for kind, f := range formats {
		all[kind] = &Repositories{kind: kind, format: f, store: store, decoded: lru.New[string, *Index](1024)}
	}
	return all
}

func (r *Repositories) indexName(owner, domain string) string {
	return r.kind.Indexes() + r.store.View().OwnerID(owner) + "/" + domain
}

// Index returns the index of an owner's domain. domain is empty for the owner's own host. The index's Date is zero until the
// leader has stored an index.
func (r *Repositories) Index(owner, domain string) (*Index, error) {
	secret := r.store.View().SecretByName(r.indexName(owner, domain))
	if secret == nil {
		return &Index{format: r.format}, nil
	}
	if x, ok := r.decoded.Get(secret.Name); ok && x.version == secret.Version {
		return x, nil
	}
	x := &Index{format: r.format, former: map[string]*formerList{}, version: secret.Version}
	if err := r.store.Load(secret.Name, x); err != nil {
		return nil, err
	}
	for i := range x.Former {
		x.former[x.Former[i].path()] = &x.Former[i]
	}
	x.lists = newLists(r.format, x.Entries, x.Distributions)
	r.decoded.Add(secret.Name, x)
	return x, nil
}
