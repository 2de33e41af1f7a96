package catalog

import (
	"slices"
	"strings"
)

// Repository is a kind of signed repository that the gateway makes of released files.
type Repository string

// The kinds of repositories. Each is also the key by which a package switches it on.
const (
	Apt Repository = "apt"
	RPM Repository = "rpm"
)

// Repositories lists all kinds.
var Repositories = []Repository{Apt, RPM}

// Folder returns the path of the repository on a host.
func (r Repository) Folder() string {
	if r == RPM {
		return "/rpm/"
	}
	return "/apt/"
}

// Extension returns how the names of its package files end.
func (r Repository) Extension() string {
	if r == RPM {
		return ".rpm"
	}
	return ".deb"
}

// Indexes returns the name prefix of the secrets that hold the signed indexes, which the leader builds.
func (r Repository) Indexes() string { return string(r) + "/index/" }

func (r Repository) isIndex(secretName string) bool {
	return strings.HasPrefix(secretName, r.Indexes())
}

// keysID returns the ID of the secret with an owner's [RepositoryKeys].
func (r Repository) keysID(ownerID string) string { return string(r) + "-keys:" + ownerID }

// Repositories returns the kinds of repositories that list the package's files.
func (p *Package) Repositories() (kinds []Repository) {
	if p.Apt {
		kinds = append(kinds, Apt)
	}
	if p.RPM {
		kinds = append(kinds, RPM)
	}
	return kinds
}

// RepositoryPackages returns the packages in the repository of an owner and a domain. The domain is empty for
// the owner's own host. Without ownerAndDomain, it returns the packages of all repositories of the kind, and
// lists a package once for each of its domains.
func (v *View) RepositoryPackages(kind Repository, ownerAndDomain ...string) []*Package {
	prefix := join(slices.Concat([]string{string(kind)}, ownerAndDomain, []string{""})...)
	return slices.Collect(list[Package](v, byServed, prefix))
}

// RepositoryKeys sets the keys of an owner's repositories of one kind, which become a [Secret]. Like an [Approval], it needs a person.
type RepositoryKeys struct {
	Owner  string `json:"owner"`
	Name   string `json:"name"` // of the secret; a new one
	Sealed []byte `json:"sealed" audit:"secret"`
}

// SetKeys returns the operation that replaces the keys, provided that their secret still has the version ifVersion.
func (r Repository) SetKeys(k *RepositoryKeys, ifVersion uint64) Op {
	if r == RPM {
		return Op{RPMKeys: k, IfVersion: &ifVersion}
	}
	return Op{AptKeys: k, IfVersion: &ifVersion}
}

// RepositoryKeys returns the secret with an owner's keys, or nil.
func (v *View) RepositoryKeys(kind Repository, owner string) *Secret {
	return get[Secret](v, byID, kind.keysID(v.OwnerID(owner)))
}

// setKeys applies [RepositoryKeys].
func (tx *transaction) setKeys(c *checker, kind Repository, k *RepositoryKeys, ifVersion *uint64) {
	c.about(KindSecret, k.Name)
	owner := c.owner(k.Owner)
	id := kind.keysID(tx.OwnerID(owner))

	isAdmin := c.trusted() || tx.actorRole(owner).Includes(RoleAdmin)
	if !isAdmin || !tx.actor.isPerson() {
		c.fail("", CodeForbidden, "only admins and owners of %s can change its keys, and not with a token", quoted(owner))
	}
	c.precondition(tx.find(KindSecret, id), ifVersion)

	secret := &Secret{ID: id, Name: k.Name, Sealed: k.Sealed, Meta: tx.newMeta()}
	secret.checkContent(c)
	tx.set(secret)
}

// moveKeys gives the keys of an owner to another, by their IDs, or deletes them if to is empty.
func (tx *transaction) moveKeys(from, to string) {
	for _, kind := range Repositories {
		secret := get[Secret](tx.View, byID, kind.keysID(from))
		if secret == nil {
			continue
		}

		tx.remove(secret)
		if to != "" {
			moved := *secret
			moved.ID, moved.Version = kind.keysID(to), tx.next
			tx.set(&moved)
		}
	}
}
