package api

import (
	"cmp"
	"iter"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Collection creates a package for each image that matches its pattern, when the image is first pulled.
type Collection struct {
	ID            string `json:"id"`
	Owner         string `json:"owner"`
	Pattern       string `json:"pattern"`
	PublicDomain  string `json:"public_domain"`
	BackendDomain string `json:"backend_domain"`
	Type          string `json:"type" enum:"docker"`
	CreatedAt     Time   `json:"created_at"`
	UpdatedAt     Time   `json:"updated_at"`
}

// CollectionBody is the request body to create or update a collection.
type CollectionBody struct {
	Pattern       *string `json:"pattern,omitempty" nullable:"true"`
	PublicDomain  *string `json:"public_domain,omitempty" nullable:"true" doc:"Domain that serves the collection. Default: the owner's default host; in an update, the current domain"`
	BackendDomain *string `json:"backend_domain,omitempty" nullable:"true"`
	Type          *string `json:"type,omitempty" nullable:"true" doc:"docker, the default"`
}

var collectionCodes = []string{
	"backend-registry-is-empty", "backend-registry-has-invalid-characters",
	"public-domain-is-empty", "public-domain-is-already-in-use", "public-domain-has-invalid-characters", "public-domain-is-invalid-scarf-domain",
	"collection-is-conflicting", "pattern-is-empty", "pattern-is-invalid", "pattern-is-duplicated", "pattern-has-invalid-characters", "type-is-invalid",
}

func (a *API) collections() {
	const tag, path = "Collections", "/v2/collections/{owner}"
	collections := resource[catalog.Collection, Collection]{
		find: named[catalog.Collection](catalog.KindCollection, "collection_id"),
		show: showCollection,
		put:  func(col *catalog.Collection) catalog.Op { return catalog.Op{Collection: col} },
	}
	list(a, collections, operation{subject: ofOwner, path: path, id: "getCollections", summary: "List the collections of an owner", tag: tag},
		func(c *Call) iter.Seq[*catalog.Collection] { return c.view.CollectionsOf(c.owner) })
	create(a, collections, operation{subject: ofOwner, path: path, id: "createCollection", summary: "Create a collection", tag: tag, codes: collectionCodes},
		func(c *Call, id string, b *CollectionBody) (*catalog.Collection, []catalog.Op, error) {
			col := &catalog.Collection{ID: id, Owner: c.owner}
			claim, err := fillCollection(c, col, b)
			return col, claim, err
		})
	get(a, collections, operation{subject: ofOwner, path: path + "/{collection_id}", id: "getCollection", summary: "Get a collection", tag: tag})
	update(a, collections, operation{subject: ofOwner, path: path + "/{collection_id}", id: "updateCollection", summary: "Update a collection", tag: tag, codes: collectionCodes[:11]}, fillCollection)
	remove(a, collections, operation{subject: ofOwner, path: path + "/{collection_id}", id: "deleteCollection", summary: "Delete a collection. Its packages and events are kept", tag: tag, conditional: true})
}

// fillCollection copies the request body into col. It accepts the owner's default host as the public domain, because responses
// show that host and clients may send it back.
func fillCollection(c *Call, col *catalog.Collection, b *CollectionBody) (claim []catalog.Op, err error) {
	if b.Type != nil && *b.Type != string(catalog.Docker) {
		return nil, invalid(catalog.CodeTypeIsInvalid, "type", "must be docker; other types have no collections")
	}
	col.Pattern, col.Registry = value(b.Pattern), value(b.BackendDomain)
	switch {
	case b.PublicDomain == nil:
	case *b.PublicDomain == c.imageHost(col.Owner):
		col.Domain = ""
	default:
		claim, col.Domain, err = c.claim(*b.PublicDomain, catalog.CodePublicDomainInUse, catalog.CodePublicDomainInvalidCharacters, catalog.CodePublicDomainIsEmpty)
	}
	return claim, err
}

func (c *Call) imageHost(owner string) string {
	return owner + ".docker." + c.view.Address().Base(c.api.opts.BaseDomain)
}

func showCollection(c *Call, col *catalog.Collection) Collection {
	return Collection{
		ID: col.ID, Owner: col.Owner, Pattern: col.Pattern, PublicDomain: cmp.Or(col.Domain, c.imageHost(col.Owner)), BackendDomain: col.Registry,
		Type: string(catalog.Docker), CreatedAt: Time(col.CreatedAt), UpdatedAt: Time(col.UpdatedAt),
	}
}
