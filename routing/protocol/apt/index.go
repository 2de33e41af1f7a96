// Package apt makes signed apt repositories of the .deb files in releases, which stay at their hosts.
//
// Each domain of an owner has one repository. The leader's [Builder] signs its [Index] and stores it in the catalog, so
// that all nodes serve the same bytes. Suites are flat (https://wiki.debian.org/DebianRepository/Format): one list has
// all architectures, so no client asks for one that is missing.
//
// An index has every release that fits into a secret. order.go says which get room first, entries.go what is listed of
// each, and room.go how many fit. files.go reads the .deb files meanwhile.
package apt

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// The suites: releases and pre-releases.
const (
	Stable = "stable"
	Next   = "next"
)

var suites = []string{Stable, Next}

// Index is the state of a repository. A stored one is immutable.
type Index struct {
	Keys      string            `json:"keys"` // see [Keys.Public]
	Entries   []Entry           `json:"entries"`
	Date      time.Time         `json:"date"`
	InRelease map[string]string `json:"in_release"`       // by suite
	Former    []formerList      `json:"former,omitempty"` // oldest first

	files   map[string]string      // by their path below /apt/
	former  map[string]*formerList // likewise
	version uint64                 // of its secret
}

// Entry is a .deb file of a release. One without a file stands for a release for which there is no room.
type Entry struct {
	Deb
	PackageID string `json:"package_id"`
	Suite     string `json:"suite"`
	Tag       string `json:"tag"`
	File      string `json:"file"`
	Omitted   string `json:"omitted,omitempty"` // why clients don't see it
}

// packages returns the Packages file of a suite.
func (x *Index) packages(suite string) string {
	var text strings.Builder
	for _, e := range x.Entries {
		if e.Suite == suite && e.Omitted == "" {
			text.WriteString(e.Stanza)
		}
	}
	return text.String()
}

func digest(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// File returns the file at a path below /apt/. url is that of the repository. The name of a .sources file is
// free, so that instructions survive the renaming of their owner.
func (x *Index) File(path, url string) (text string, ok bool) {
	name, chosen := path, Stable+"/"
	if rest, next := strings.CutPrefix(path, Next+"/"); next {
		name, chosen = rest, chosen+" "+Next+"/"
	}
	if strings.HasSuffix(name, ".sources") && !strings.Contains(name, "/") {
		keys := strings.ReplaceAll(strings.ReplaceAll(x.Keys, "\n\n", "\n.\n"), "\n", "\n ")
		return "Types: deb\nURIs: " + url + "\nSuites: " + chosen + "\nSigned-By:\n " + keys + "\n", true
	}
	if text, ok := x.files[path]; ok {
		return text, true
	}
	if l := x.former[path]; l != nil {
		return l.text(x.files[l.Suite+"/Packages"]), true
	}
	return "", false
}

// Repositories returns the indexes and keys in the catalog. It is safe for concurrent use.
type Repositories struct {
	store   *webapi.Store
	decoded *lru.Cache[string, *Index]
}

// New returns the repositories in a store.
func New(store *webapi.Store) *Repositories {
	decoded, _ := lru.New[string, *Index](1024) // fails only for sizes below 1
	return &Repositories{store, decoded}
}

func (r *Repositories) indexName(owner, domain string) string {
	return catalog.AptIndexes + r.store.View().OwnerID(owner) + "/" + domain
}

// Index returns the index of an owner's domain, which is empty for the owner's own host. It has no date until the
// leader has stored one.
func (r *Repositories) Index(owner, domain string) (*Index, error) {
	secret := r.store.View().SecretByName(r.indexName(owner, domain))
	if secret == nil {
		return new(Index), nil
	}
	if x, ok := r.decoded.Get(secret.Name); ok && x.version == secret.Version {
		return x, nil
	}
	x := &Index{files: map[string]string{}, former: map[string]*formerList{}, version: secret.Version}
	if err := r.store.Load(secret.Name, x); err != nil {
		return nil, err
	}
	for i := range x.Former {
		x.former[x.Former[i].path()] = &x.Former[i]
	}
	for suite, signed := range x.InRelease {
		list := x.packages(suite)
		x.files[suite+"/InRelease"], x.files[suite+"/Packages"], x.files[byHash(suite, digest(list))] = signed, list, list
	}
	r.decoded.Add(secret.Name, x)
	return x, nil
}
