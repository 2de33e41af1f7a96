package api

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	catalogfile "github.com/tallygate/tallygate/cluster/catalog/document"
)

// Entry is an object in the form in which a catalog file describes it.
type Entry struct {
	ID          string         `json:"id"`
	Keys        map[string]any `json:"keys" doc:"Keys of the entry. Only admins get token_hashes"`
	DefaultHost string         `json:"default_host,omitempty" doc:"The owner's default host, if it serves the package"`
	Addresses   []string       `json:"addresses,omitempty" doc:"Where clients request a package: the first ten hosts with paths, without scheme and port"`
}

// EntryBody is the request body to create or change an entry.
type EntryBody struct {
	Keys map[string]any `json:"keys" doc:"Keys of the entry in a catalog file. A change keeps the others, and the published name unless it has public_name or project; null gives a key its default"`
}

// CodeUnknownKey is the code of the error for a key that entries of a kind don't have.
const CodeUnknownKey = "unknown-key"

func (a *API) entries() {
	entriesOf[catalog.Package](a, catalog.KindPackage, ofPackage, "Package", "package_id")
	entriesOf[catalog.Pixel](a, catalog.KindPixel, ofOwner, "Pixel", "tracking_pixel_id")
	entriesOf[catalog.Collection](a, catalog.KindCollection, ofOwner, "Collection", "collection_id")
}

// entriesOf mounts the operations that read and write objects of a kind with the keys of the catalog file.
// parameter is the name of the ID in the path.
func entriesOf[O any](a *API, kind catalog.Kind, of subject, name, parameter string) {
	noun := strings.ToLower(name)
	section, find := noun+"s", named[O](kind, parameter)
	all := "/v1/entries/{owner}/" + section
	op := func(method, verb string) operation {
		return operation{
			method: method, subject: of, path: all + "/{" + parameter + "}", tag: "Catalog entries", ours: true,
			id: strings.ToLower(verb) + name + "Entry", summary: verb + " a " + noun + " with the keys of the catalog file",
		}
	}

	register(a, op(http.MethodGet, "Get"), func(c *Call, _ *none) (*output[Entry], error) {
		return c.showEntry(kind, c.PathValue(parameter))
	})

	create := op(http.MethodPost, "Create")
	create.subject, create.path, create.status = ofOwner, all, http.StatusCreated
	create.createsPackage = kind == catalog.KindPackage
	register(a, create, func(c *Call, in *struct{ Body EntryBody }) (*output[Entry], error) {
		// Without its domain, the entry would describe an existing collection with the same pattern.
		if keys := in.Body.Keys; kind == catalog.KindCollection && keys != nil && keys["public_domain"] == nil {
			keys["public_domain"] = ""
		}

		var id string
		err := c.change(nil, func() ([]catalog.Op, error) {
			doc, err := c.parseEntry(section, in.Body.Keys)
			if err != nil {
				return nil, err
			}
			ops, err := c.planEntry(section, doc)
			if err != nil {
				return nil, err
			}
			for i := range ops {
				if ref, _ := ops[i].Target(); ref.Kind == kind && c.view.Object(kind, ref.ID) == nil {
					id = ref.ID
					return ops, nil
				}
			}
			return nil, invalid("already-exists", "", "a "+noun+" with this name or id already exists; update it, or use another name and no id")
		})
		if err != nil {
			return nil, err
		}
		return c.showEntry(kind, id)
	})

	register(a, op(http.MethodPatch, "Update"), func(c *Call, in *struct{ Body EntryBody }) (*output[Entry], error) {
		id := c.PathValue(parameter)
		err := c.change(nil, func() ([]catalog.Op, error) {
			object := find(c)
			if object == nil {
				return nil, notFound()
			}
			return c.planChangedEntry(section, object, in.Body.Keys)
		})
		if err != nil {
			return nil, err
		}
		return c.showEntry(kind, id)
	})
}

func (c *Call) showEntry(kind catalog.Kind, id string) (*output[Entry], error) {
	object := c.view.Object(kind, id)
	if object == nil || c.view.OwnerOf(object) != c.owner {
		return nil, notFound()
	}

	keys := catalogfile.ExportEntry(c.view, object)
	if !c.role.Includes(catalog.RoleAdmin) {
		delete(keys, "token_hashes")
	}

	entry := Entry{ID: id, Keys: keys}
	if p, ok := object.(*catalog.Package); ok {
		hosts := c.showDomains(p)
		for _, host := range hosts {
			if host.ID == ownHost {
				entry.DefaultHost = host.Name
			}
		}
		entry.Addresses = firstAddresses(hosts, p)
	}
	return &output[Entry]{Body: entry}, nil
}

// maxAddresses limits the addresses in an entry. A package may have thousands of routes.
const maxAddresses = 10

// firstAddresses returns up to maxAddresses addresses of a package at its hosts.
func firstAddresses(hosts []Domain, p *catalog.Package) (addresses []string) {
	for _, host := range hosts {
		addresses = append(addresses, addressesAt(host.Name, p)...)
	}
	return addresses[:min(len(addresses), maxAddresses)]
}

// addressesAt returns where clients request a package at one of its hosts.
func addressesAt(host string, p *catalog.Package) (addresses []string) {
	switch {
	case p.Image != nil:
		return []string{host + "/" + p.Image.PublicName()}
	case p.Index != nil:
		return []string{host + "/simple/" + p.Index.Project + "/"}
	}

	for _, r := range p.Routes {
		atHost := r.Domain == "" || r.Domain == host
		if atHost && r.Kind != catalog.RegexpRoute {
			addresses = append(addresses, host+r.IncomingPath)
		}
	}
	return addresses
}

// planChangedEntry returns the operations that change some keys of an object.
func (c *Call) planChangedEntry(section string, object any, changes map[string]any) ([]catalog.Op, error) {
	keys := catalogfile.ExportEntry(c.view, object)
	if err := changeKeys(object, keys, changes); err != nil {
		return nil, err
	}

	doc, err := c.parseEntry(section, keys)
	if err != nil {
		return nil, err
	}
	if p, ok := object.(*catalog.Package); ok {
		keepPublishedName(doc, p, changes)
	}
	return c.planEntry(section, doc)
}

// parseEntry returns a catalog file with one entry of the call's owner.
func (c *Call) parseEntry(section string, keys map[string]any) (*catalogfile.Document, error) {
	if owner, ok := keys["owner"]; ok && owner != c.owner {
		return nil, invalid(catalog.CodeFieldNotForType, "owner", "must be "+c.owner+", or left out")
	}
	file, err := json.Marshal(map[string]any{section: []any{keys}})
	if err != nil {
		return nil, err
	}

	doc, _ := catalogfile.Parse("", file) // the plan reports its problems
	return doc, nil
}

// planEntry returns the operations that apply the result of [Call.parseEntry].
func (c *Call) planEntry(section string, doc *catalogfile.Document) ([]catalog.Op, error) {
	options := Planning{
		Owner: c.owner, Actor: c.Actor(), Now: c.api.opts.Now(), Orphans: c.orphans(),
		Owns: func(owner string) bool { return owner == c.owner }, BaseDomain: c.api.opts.BaseDomain,
	}.Prepare(doc)

	plan, problems := doc.Plan(c.view, options)
	if len(problems) > 0 {
		return nil, entryError(section, problems)
	}
	return plan.Ops, nil
}

// entryError returns the first problem of an entry. Unknown keys come first, because a misspelled key also causes a less helpful
// error about the correct key being missing.
func entryError(section string, problems []*catalogfile.Problem) error {
	first, code := problems[0], catalog.Code("invalid-request")
	for _, p := range problems {
		if p.UnknownKey {
			first, code = p, CodeUnknownKey
			break
		}
	}

	field := strings.TrimPrefix(strings.TrimPrefix(first.Path, section+"[0]"), ".")
	return invalid(code, cmp.Or(field, "keys"), strings.TrimSuffix(first.Message+"; "+first.Fix, "; "))
}
