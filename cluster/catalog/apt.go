package catalog

import "slices"

// AptIndexes begins the names of secrets with the signed indexes of apt repositories, which the leader builds.
const AptIndexes = "apt/index/"

// aptKeys begins the ID of a secret with [AptKeys]. The owner's ID follows.
const aptKeys = "apt-keys:"

// AptKeys sets the keys of an owner's apt repositories, which become a [Secret]. Like an [Approval], it needs a person.
type AptKeys struct {
	Owner  string `json:"owner"`
	Name   string `json:"name"` // of the secret; a new one
	Sealed []byte `json:"sealed" audit:"secret"`
}

// AptKeys returns the secret with the keys of an owner's apt repositories, or nil.
func (v *View) AptKeys(owner string) *Secret { return get[Secret](v, byID, aptKeys+v.OwnerID(owner)) }

// AptPackages returns the packages in the apt repository of an owner and a domain, which is empty for the owner's own
// host. Without arguments, it returns those of all repositories, each once for each of its domains.
func (v *View) AptPackages(ownerAndDomain ...string) []*Package {
	return slices.Collect(list[Package](v, byServed, join(slices.Concat([]string{"apt"}, ownerAndDomain, []string{""})...)))
}

func (tx *transaction) setAptKeys(c *checker, k *AptKeys, ifVersion *uint64) {
	c.kind, c.object = KindSecret, k.Name
	id := aptKeys + tx.OwnerID(c.owner(k.Owner))
	if tx.actor.Kind != "user" && tx.actor.Kind != "local" || !c.trusted() && !tx.Role(tx.actorUser(), k.Owner).Includes(RoleAdmin) {
		c.fail("", CodeForbidden, "only admins and owners of %s can change its keys, and not with a token", quoted(k.Owner))
	}
	c.precondition(tx.find(KindSecret, id), ifVersion)
	secret := &Secret{ID: id, Name: k.Name, Sealed: k.Sealed, Meta: Meta{CreatedAt: tx.now, UpdatedAt: tx.now, Version: tx.next}}
	secret.checkContent(c)
	tx.set(secret)
}

// moveAptKeys gives the keys of an owner to another, by their IDs, or deletes them if to is empty.
func (tx *transaction) moveAptKeys(from, to string) {
	if secret := get[Secret](tx.View, byID, aptKeys+from); secret != nil {
		tx.remove(secret)
		if moved := *secret; to != "" {
			moved.ID, moved.Version = aptKeys+to, tx.next
			tx.set(&moved)
		}
	}
}
