package cli

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
)

// anyOwner is the owner of a bare name. Commands that change something must not use it: a new package elsewhere could change
// what a script means.
const anyOwner = ""

// resolvePackage returns the owner and ID of the package that word names, by the rule of [catalog.PackageLookup]. All commands use it.
//
// A word that matches no name is returned as the ID, with the given owner, because an ID can be any text. For a word with
// several meanings, the usage error says how to name each package.
func (c *remote) resolvePackage(ctx context.Context, owner, word string) (api.PackageIdentifier, error) {
	asID := api.PackageIdentifier{Owner: owner, ID: word}
	if owner != anyOwner && uuid.MatchString(word) {
		return asID, nil
	}

	p, err := c.lookUpPackage(ctx, owner, word)
	if p == nil {
		return asID, err
	}
	return api.PackageIdentifier{Owner: p.Owner, ID: p.ID, Type: p.Type, Name: p.Name}, nil
}

// lookUpPackage returns the ID, owner, type and name of the package that word names, or nil.
func (c *remote) lookUpPackage(ctx context.Context, owner, word string) (*catalog.Package, error) {
	var failure error
	var matchesName bool
	lookup := catalog.PackageLookup{WithOwner: true}

	lookup.ByName = func(name string) []*catalog.Package {
		if failure != nil {
			return nil
		}

		var found []api.PackageIdentifier
		found, failure = c.packagesNamed(ctx, owner, name)
		matchesName = matchesName || len(found) > 0
		return slicesx.Map(found, func(p api.PackageIdentifier) *catalog.Package {
			return &catalog.Package{ID: p.ID, Owner: p.Owner, Type: p.Type, Name: p.Name}
		})
	}
	lookup.ByID = func(id string) *catalog.Package {
		if owner == anyOwner || !matchesName { // a word that is no name needs no request: it can only be an ID
			return nil
		}
		return c.packageWithID(ctx, owner, id)
	}

	p, err := lookup.Find(word)
	if failure != nil {
		return nil, failure
	}
	if ambiguous, ok := errors.AsType[*catalog.AmbiguousNameError](err); ok {
		return nil, usage("several packages are named %s; %s", word, ambiguous.Remedy())
	}
	return p, err
}

// packageID returns the ID that [remote.resolvePackage] finds among an owner's packages.
func (c *remote) packageID(ctx context.Context, owner, word string) (string, error) {
	if owner == anyOwner { // as from an unset variable
		return "", usage("the owner is empty; name the package with its owner, such as acme/rocket")
	}

	p, err := c.resolvePackage(ctx, owner, word)
	return p.ID, err
}

// existingPackage returns the ID of the package in a flag --package OWNER/NAME or OWNER/TYPE/NAME.
func (c *remote) existingPackage(ctx context.Context, fullName string) (string, error) {
	words := splitOwner(fullName)
	if len(words) < 2 {
		return "", ownerMissing(fullName)
	}

	id, err := c.packageID(ctx, words[0], words[1])
	if err != nil {
		return "", err
	}

	err = c.ask(ctx, http.MethodGet, "/v2/packages/"+url.PathEscape(words[0])+"/"+url.PathEscape(id), nil, nil, new(any))
	if isNotFound(err) {
		return "", usage("--package %s: no such package; `tallygate get packages %s` lists them", fullName, words[0])
	}
	return id, err
}

// packageWithID returns the owner's package with an ID, or nil if the caller can't see it.
func (c *remote) packageWithID(ctx context.Context, owner, id string) *catalog.Package {
	var found any
	err := c.ask(ctx, http.MethodGet, "/v2/packages/"+url.PathEscape(owner)+"/"+url.PathEscape(id), nil, nil, &found)
	if err != nil || cell(found, "id") != id {
		return nil
	}
	return &catalog.Package{ID: id, Owner: owner, Type: catalog.PackageType(cell(found, "type")), Name: cell(found, "name")}
}

// isBareName reports whether a word is the name of packages that the caller can see, and not the ID of one of them.
func (c *remote) isBareName(ctx context.Context, word string) bool {
	found, _ := c.packagesNamed(ctx, anyOwner, word) // only for a better message
	return len(found) > 0 && !slices.ContainsFunc(found, func(p api.PackageIdentifier) bool { return p.ID == word })
}

// ownerMissing returns the error for a bare name in --package.
func ownerMissing(name string) error {
	return usage("--package %s: name the package with its owner, such as acme/rocket", name)
}

// isUsageError reports whether err is about the command's arguments, rather than from the node.
func isUsageError(err error) bool { return errors.As(err, new(*usageError)) }

// packagesNamed returns the packages with exactly this name that the caller can see.
func (c *remote) packagesNamed(ctx context.Context, owner, name string) (found []api.PackageIdentifier, err error) {
	if owner == anyOwner {
		found, err = c.searchPackages(ctx, name)
	} else {
		found, err = c.listPackages(ctx, owner, name)
	}
	if isNotFound(err) {
		return nil, nil
	}
	return slices.DeleteFunc(found, func(p api.PackageIdentifier) bool { return p.Name != name }), err
}

// listPackages returns an owner's packages with a name. It asks for a list, because the path of a
// package with a name such as routes means something else.
func (c *remote) listPackages(ctx context.Context, owner, name string) ([]api.PackageIdentifier, error) {
	all, err := c.list(ctx, "/v2/packages/"+url.PathEscape(owner), url.Values{"name": {name}, "per_page": {"1000"}})

	return slicesx.Map(all, func(item any) api.PackageIdentifier {
		return api.PackageIdentifier{Owner: owner, ID: cell(item, "id"), Type: catalog.PackageType(cell(item, "type")), Name: cell(item, "name")}
	}), err
}

// searchPackages returns packages of any owner whose names contain a text.
func (c *remote) searchPackages(ctx context.Context, text string) (found []api.PackageIdentifier, err error) {
	var answer api.FoundList
	err = c.ask(ctx, http.MethodPost, "/v2/search", nil, map[string]string{"query": text}, &answer)

	for _, result := range answer.Results {
		if result.Package != nil {
			found = append(found, *result.Package)
		}
	}
	return found, err
}
