package cli

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
)

// anyOwner is the owner of a bare name. Commands that change something must not use it: a new package elsewhere could change
// what a script means.
const anyOwner = ""

// resolvePackage returns the owner and ID of the package that word names: NAME, TYPE/NAME or an ID. All commands use it.
//
// A word that matches no name is returned as the ID, with the given owner, because an ID can be any text. If several
// packages match, the usage error lists their full names.
func (c *remote) resolvePackage(ctx context.Context, owner, word string) (api.PackageIdentifier, error) {
	asID := api.PackageIdentifier{Owner: owner, ID: word}
	if owner != anyOwner && uuid.MatchString(word) {
		return asID, nil
	}

	found, err := c.packagesMatching(ctx, owner, word)
	switch {
	case err != nil || len(found) == 0:
		return asID, err
	case len(found) > 1:
		return asID, severalPackages(word, found)
	}
	return found[0], nil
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

// hasPackageWithID reports whether the caller can see a package of the owner with this ID.
func (c *remote) hasPackageWithID(ctx context.Context, owner, id string) bool {
	var found any
	err := c.ask(ctx, http.MethodGet, "/v2/packages/"+url.PathEscape(owner)+"/"+url.PathEscape(id), nil, nil, &found)
	return err == nil && cell(found, "id") == id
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

// severalPackages returns the error for a name that several packages have.
func severalPackages(name string, found []api.PackageIdentifier) error {
	return usage("several packages are named %s; use one of %s", name, strings.Join(fullNames(found), ", "))
}

// isUsageError reports whether err is about the command's arguments, rather than from the node.
func isUsageError(err error) bool { return errors.As(err, new(*usageError)) }

// fullNames returns the sorted OWNER/TYPE/NAME of packages.
func fullNames(packages []api.PackageIdentifier) []string {
	names := slicesx.Map(packages, func(p api.PackageIdentifier) string { return p.Owner + "/" + string(p.Type) + "/" + p.Name })
	slices.Sort(names)
	return names
}

// cutPackageType splits TYPE/NAME. ok is false if word doesn't begin with a type of package.
func cutPackageType(word string) (kind, name string, ok bool) {
	kind, name, ok = strings.Cut(word, "/")
	return kind, name, ok && slices.Contains(catalog.PackageTypes(), catalog.PackageType(kind))
}

// packagesMatching returns the packages that word names as TYPE/NAME, or else as NAME.
func (c *remote) packagesMatching(ctx context.Context, owner, word string) ([]api.PackageIdentifier, error) {
	if kind, name, ok := cutPackageType(word); ok {
		found, err := c.packagesNamed(ctx, owner, name)
		found = slices.DeleteFunc(found, func(p api.PackageIdentifier) bool { return string(p.Type) != kind })
		if err != nil || len(found) > 0 {
			return found, err
		}
	}
	return c.packagesNamed(ctx, owner, word) // a name such as docker/compose only looks like TYPE/NAME
}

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
