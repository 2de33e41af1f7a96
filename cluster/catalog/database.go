package catalog

import (
	"iter"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"github.com/tidwall/btree/v2"
)

// database contains the objects of one state, in a table for each kind. A frozen database is
// never modified: edit returns a copy that shares all unchanged data with it.
//
// Compared with go-memdb, these B-trees need less memory, and less time for a lookup.
type database struct {
	tables [len(kinds)][]*tree // by the kind's number, then as in schema
	uses   *btree.Map[string, int]

	// editing contains the tables whose trees are not shared, and can be modified.
	editing     [len(kinds)]bool
	editingUses bool
}

// tree is an index, ordered by its keys. Keys share the memory of the objects' strings where
// possible.
type tree = btree.Map[string, object]

// newTree returns an empty tree that uses binary search. By default, the library compares the first eight bytes of keys one
// key after another, but all keys of an owner start with the same ID.
func newTree[V any]() *btree.Map[string, V] {
	return btree.NewMapOptions(btree.MapOptions[string, V]{NoPrefix: true})
}

func newDatabase() *database {
	db := &database{uses: newTree[int]()}
	for number := range schema {
		db.tables[number] = make([]*tree, len(schema[number]))
		for i := range db.tables[number] {
			db.tables[number][i] = newTree[object]()
		}
	}
	return db
}

// edit returns a copy that can be modified until freeze. It doesn't affect db or its readers.
func (db *database) edit() *database {
	next := *db
	return &next
}

// freeze ends the modifications. From then on, db is read concurrently.
func (db *database) freeze() {
	clear(db.editing[:])
	db.editingUses = false
}

// copyTree copies a tree that other goroutines may be reading or copying. The tree's Clone method modifies its receiver, so it is
// called on a shallow copy.
func copyTree[V any](t *btree.Map[string, V]) *btree.Map[string, V] {
	own := *t
	return own.Clone()
}

// replace removes an object from the indexes of its table and adds another one. Either may be nil.
func (db *database) replace(number int, before, after object) {
	if !db.editing[number] {
		db.tables[number] = slices.Clone(db.tables[number])
		for i, t := range db.tables[number] {
			db.tables[number][i] = copyTree(t)
		}
		db.editing[number] = true
	}

	for i, t := range db.tables[number] {
		var room [2][1]string // most objects have one key
		oldKeys := schema[number][i].keysOf(before, room[0][:0])
		newKeys := schema[number][i].keysOf(after, room[1][:0])

		for _, key := range oldKeys {
			if !slices.Contains(newKeys, key) {
				t.Delete(key)
			}
		}
		for _, key := range newKeys {
			t.Set(key, after)
		}
	}
}

// use adds delta to the number of objects that use a domain name.
func (db *database) use(key string, delta int) {
	if !db.editingUses {
		db.uses = copyTree(db.uses)
		db.editingUses = true
	}

	uses := db.uses.Get(key) + delta
	if uses == 0 {
		db.uses.Delete(key)
		return
	}
	db.uses.Set(key, uses)
}

// first returns the object with a complete key, or nil.
func (db *database) first(k Kind, by indexName, key string) object {
	return db.tree(k, by).Get(key)
}

// walk iterates over the objects of an index whose keys have a prefix, starting with the first
// key that is not less than from. It uses the state at the time of the call.
func (db *database) walk(k Kind, by indexName, prefix, from string) iter.Seq[object] {
	t := db.tree(k, by)
	if db.editing[kindIndex(k)] {
		t = t.Clone() // the caller may modify the table during the iteration
	}

	return func(yield func(object) bool) {
		for key, obj := range t.Ascend(from) {
			if !strings.HasPrefix(key, prefix) || !yield(obj) {
				return
			}
		}
	}
}

func (db *database) tree(k Kind, by indexName) *tree {
	number := kindIndex(k)
	for i := range schema[number] {
		if schema[number][i].name == by {
			return db.tables[number][i]
		}
	}
	panic("catalog: " + string(k) + " has no index by " + string(by)) // a programming error that any test would find
}

// indexName is the name of an index. Every key is unique. Where necessary, it ends with the ID, so that the objects
// of one owner or user share a prefix.
type indexName string

const (
	byID      indexName = "id"
	byName    indexName = "name"    // the name, or owner, type and name
	byOwner   indexName = "owner"   // owner, then the key that is unique for an owner
	byUser    indexName = "user"    // user, then id
	byHash    indexName = "hash"    // hash of a secret
	byPackage indexName = "package" // package, then pixel, user or token
	byNotes   indexName = "notes"   // owner, then id, of packages with notes
	byServed  indexName = "served"  // host and image or python project; of a login, issuer and subject

	byExclusion indexName = "exclusion" // ID of an exclusion that was deleted with its owner
)

// kinds is ordered by dependency: an object refers only to earlier kinds. Snapshots are written in
// this order, and contain the positions as numbers, so only append to it.
var kinds = [...]Kind{
	KindUser, KindOrganization, KindDomain, KindPackage, KindPixel,
	KindCollection, KindToken, KindSession, KindSignInLink,
	KindCluster, KindNode, KindDataKey, KindSecret,
	KindCredential, KindMembership, KindPermission, KindInvitation,
	KindLogin,
	KindNetwork,
	KindDomainCheck,
	KindSegment, KindShare,
	KindFormerName,
	KindAddress,
	KindExclusion, KindErasure,
	KindSetup,
	KindDeletion, KindFormerOwner,
}

// kindIndex returns the position of a kind in kinds, or -1.
func kindIndex(k Kind) int {
	for i, known := range kinds {
		if k == known {
			return i
		}
	}
	return -1
}

// types are the types of objects, by the number of their kind.
var types = func() (all [len(kinds)]reflect.Type) {
	for _, o := range [len(kinds)]object{
		(*User)(nil), (*Organization)(nil), (*Domain)(nil), (*Package)(nil), (*Pixel)(nil), (*Collection)(nil),
		(*Token)(nil), (*Session)(nil), (*SignInLink)(nil), (*Cluster)(nil), (*Node)(nil), (*DataKey)(nil), (*Secret)(nil),
		(*Credential)(nil), (*Membership)(nil), (*Permission)(nil), (*Invitation)(nil), (*Login)(nil), (*Network)(nil),
		(*DomainCheck)(nil), (*Segment)(nil), (*Share)(nil), (*FormerName)(nil), (*Address)(nil), (*Exclusion)(nil), (*Erasure)(nil),
		(*Setup)(nil), (*Deletion)(nil), (*FormerOwner)(nil),
	} {
		all[kindIndex(o.kind())] = reflect.TypeOf(o).Elem()
	}
	return all
}()

func newObject(k Kind) object { return reflect.New(types[kindIndex(k)]).Interface().(object) }

// index is an ordered, unique index of the objects of a kind.
type index struct {
	name indexName
	key  func(object) string   // "" leaves an object out
	keys func(object) []string // instead of key, if an object can have several keys, or none
}

// of returns an index of objects with one key.
func of[T object](name indexName, key func(T) string) index {
	return index{name: name, key: func(o object) string { return key(o.(T)) }}
}

// ofEach returns an index of objects with any number of keys.
func ofEach[T object](name indexName, keys func(T) []string) index {
	return index{name: name, keys: func(o object) []string { return keys(o.(T)) }}
}

// keysOf returns an object's keys, or none for nil. It may store them in room.
func (x *index) keysOf(o object, room []string) []string {
	switch {
	case o == nil:
		return nil
	case x.keys != nil:
		return x.keys(o)
	}

	if key := x.key(o); key != "" {
		return append(room, key)
	}
	return nil
}

// schema contains the indexes, by the number of their kind. The first one is always by ID. Each
// needs about 50 to 100 bytes for a package.
var schema = numbered(map[Kind][]index{
	KindUser:         {of(byName, func(u *User) string { return u.Name })},
	KindOrganization: {of(byName, func(o *Organization) string { return o.Name })},
	KindDomain: {
		of(byName, func(d *Domain) string { return join(d.Name, d.Owner) }),
		of(byOwner, func(d *Domain) string { return join(d.Owner, d.Name) }),
	},
	KindPackage: {
		of(byName, func(p *Package) string { return join(p.Owner, string(p.Type), p.Name) }),
		ofEach(byServed, (*Package).servedKeys), // prevents two packages with the same name on one host
		of(byNotes, func(p *Package) string {
			if len(p.Notes) == 0 {
				return ""
			}
			return join(p.Owner, p.ID)
		}),
	},
	KindPixel: {
		of(byOwner, func(p *Pixel) string { return join(p.Owner, p.Name) }),
		of(byPackage, func(p *Pixel) string {
			if p.PackageID == "" {
				return ""
			}
			return join(p.PackageID, p.ID)
		}),
	},
	KindCollection: {of(byOwner, func(c *Collection) string { return join(c.Owner, c.Domain, c.Pattern) })},
	KindToken: {
		of(byUser, func(t *Token) string { return join(t.UserID, t.ID) }),
		of(byHash, func(t *Token) string { return t.Hash }),
		of(byOwner, func(t *Token) string {
			if t.OrganizationID == "" {
				return ""
			}
			return join(t.OrganizationID, t.ID)
		}),
		of(byPackage, func(t *Token) string {
			if t.PackageID == "" {
				return ""
			}
			return join(t.PackageID, t.ID)
		}),
	},
	KindSession: {
		of(byUser, func(s *Session) string { return join(s.UserID, s.ID) }),
		ofEach(byHash, (*Session).hashes),
	},
	KindSignInLink: {
		of(byUser, func(l *SignInLink) string { return join(l.UserID, l.ID) }),
		of(byHash, func(l *SignInLink) string { return l.Hash }),
	},
	KindCluster: {},
	KindNode: {of(byName, func(n *Node) string {
		if n.State == NodeMember {
			return n.Name
		}
		return "" // the name of a former member can be used again
	})},
	KindDataKey:    {},
	KindSecret:     {of(byName, func(s *Secret) string { return s.Name })},
	KindCredential: {of(byOwner, func(c *Credential) string { return join(c.Owner, c.Registry) })},
	KindMembership: {
		of(byOwner, func(m *Membership) string { return join(m.OrganizationID, m.UserID) }),
		of(byUser, func(m *Membership) string { return join(m.UserID, m.OrganizationID) }),
	},
	KindPermission: {
		of(byPackage, func(p *Permission) string { return join(p.PackageID, p.UserID) }),
		of(byUser, func(p *Permission) string { return join(p.UserID, p.PackageID) }),
	},
	KindInvitation: {
		of(byOwner, func(i *Invitation) string { return join(i.OrganizationID, i.ID) }),
		of(byHash, func(i *Invitation) string { return i.Hash }),
	},
	KindLogin: {
		of(byName, func(l *Login) string { return l.Email }),
		of(byServed, (*Login).identityKey),
	},
	KindNetwork:     {of(byName, (*Network).Name)},
	KindDomainCheck: {},
	KindAddress:     {},
	KindSetup:       {},
	KindSegment:     {of(byOwner, func(s *Segment) string { return join(s.Owner, s.Name) })},
	KindExclusion:   {of(byOwner, func(x *Exclusion) string { return join(x.Owner, x.ID) })},
	KindErasure:     {of(byPackage, (*Erasure).objectKey)},
	KindShare: {
		of(byOwner, func(s *Share) string { return join(s.Owner, s.ID) }),
		of(byHash, func(s *Share) string { return s.Hash }),
	},
	KindDeletion: {of(byName, (*Deletion).keptKey)},
	KindFormerOwner: {
		of(byName, (*FormerOwner).freeName),
		of(byOwner, func(f *FormerOwner) string { return join(f.Next.By.ID, f.ID) }),
		ofEach(byExclusion, (*FormerOwner).exclusionKeys),
	},
	KindFormerName: {
		of(byOwner, func(f *FormerName) string { return join(f.OwnerID, f.ID) }),
		ofEach(byUser, (*FormerName).reservedFor),
	},
})

// numbered orders the indexes by the number of their kind, and adds an index by ID for each kind.
func numbered(by map[Kind][]index) (all [len(kinds)][]index) {
	for i, kind := range kinds {
		indexes, ok := by[kind]
		if !ok {
			panic("catalog: no table for " + string(kind)) // a programming error that any test would find
		}
		all[i] = append([]index{{name: byID, key: object.id}}, indexes...)
	}
	return all
}

// join returns a key with several parts. They can't contain a zero byte, which checks of text
// reject, so different parts result in different keys.
func join(parts ...string) string {
	n := len(parts) - 1
	for _, p := range parts {
		n += len(p)
	}

	b := make([]byte, 0, n)
	for i, p := range parts {
		if i > 0 {
			b = append(b, 0)
		}
		b = append(b, p...)
	}
	return unsafe.String(unsafe.SliceData(b), len(b))
}
