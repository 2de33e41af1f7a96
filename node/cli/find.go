package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
)

// missed replaces a "not found" error with one that names the object as the user did. It
// returns other errors unchanged.
func (t *target) missed(err error) error {
	if !isNotFound(err) || len(t.words) == 0 {
		return err
	}
	parents, name := t.words[:len(t.kind.within)], strings.Join(t.words, "/")
	if !t.one {
		return nameError{fmt.Errorf("%s %s not found, or you don't have access to it", strings.ToLower(t.kind.within[len(parents)-1]), name)}
	}
	list := strings.Join(append([]string{"tallygate get", t.kind.names[0]}, parents...), " ")
	return nameError{fmt.Errorf("%s %s not found, or you don't have access to it; list what exists with `%s`", t.kind.names[0], name, list)}
}

// isNotFound reports whether err means that the object in the request's path doesn't exist.
func isNotFound(err error) bool {
	var e *api.Error
	if !errors.As(err, &e) {
		return false
	}
	aboutField := e.Field != "" || e.Title != "" && len(e.Errors) > 0 // below /v1/, field errors are listed in Errors
	return e.Code == string(catalog.CodeNotFound) && !aboutField
}

var uuid = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// find replaces the names of a package and an object in the path with their IDs.
func (c *remote) find(ctx context.Context, t *target) error {
	if err := c.findPackage(ctx, t); err != nil || !t.one || t.kind.name == "" {
		return err
	}
	name := t.words[len(t.words)-1]
	if uuid.MatchString(name) {
		return nil
	}
	list := t.path[:strings.LastIndexByte(t.path, '/')]
	all, err := c.list(ctx, list, nil)
	if err != nil {
		return t.missed(err)
	}
	var ids []string
	for _, item := range all {
		id := cell(item, "id")
		if id == name {
			return nil
		}
		if cell(item, t.kind.name) == name {
			ids = append(ids, id)
		}
	}
	if len(ids) > 1 {
		return usage("several objects of kind %s are named %s; use one of these IDs: %s", t.kind.names[0], name, strings.Join(ids, ", "))
	}
	if len(ids) == 1 {
		t.path = list + "/" + url.PathEscape(ids[0])
	}
	return nil
}

// findPackage replaces the name of a package in the path with its ID.
func (c *remote) findPackage(ctx context.Context, t *target) error {
	at := t.kind.packageWord()
	if at < 0 || at >= len(t.words) {
		return nil
	}
	id, err := c.packageID(ctx, t.words[0], t.words[at])
	if err == nil && id == "overview" { // "overview" is the path of a list, not an ID
		return t.missed(&api.Error{Code: string(catalog.CodeNotFound)})
	}
	t.path = t.kind.at(slices.Replace(slices.Clone(t.words), at, at+1, id))
	return err
}

// packageID returns the ID of an owner's package. If packages of several types have its name, TYPE/NAME selects
// one. A word that names no package is returned as it is, because an ID can be any text.
func (c *remote) packageID(ctx context.Context, owner, word string) (string, error) {
	if uuid.MatchString(word) {
		return word, nil
	}

	var found map[string]string
	var err error
	if kind, name, ok := cutPackageType(word); ok {
		found, err = c.packagesNamed(ctx, owner, url.Values{"name": {name}, "type": {kind}})
	}
	if err == nil && len(found) == 0 { // a name such as docker/compose only looks like TYPE/NAME
		found, err = c.packagesNamed(ctx, owner, url.Values{"name": {word}})
	}

	if len(found) > 1 {
		return "", usage("%s has several packages named %s; use one of %s", owner, word, strings.Join(slices.Sorted(maps.Keys(found)), ", "))
	}
	for _, id := range found {
		return id, nil
	}
	return word, err
}

// cutPackageType splits TYPE/NAME. ok is false if word doesn't begin with a type of package.
func cutPackageType(word string) (kind, name string, ok bool) {
	kind, name, ok = strings.Cut(word, "/")
	return kind, name, ok && slices.Contains(catalog.PackageTypes(), catalog.PackageType(kind))
}

// packagesNamed returns the IDs of the packages with a query's name, by TYPE/NAME. It asks for a list, because
// the path of a package with a name such as routes means something else.
func (c *remote) packagesNamed(ctx context.Context, owner string, query url.Values) (map[string]string, error) {
	query.Set("per_page", "1000") // older nodes ignore the name
	all, err := c.list(ctx, "/v2/packages/"+url.PathEscape(owner), query)
	if isNotFound(err) {
		return nil, nil
	}

	found := map[string]string{}
	for _, item := range all {
		if p, _ := item.(map[string]any); p["name"] == query.Get("name") {
			found[cell(p, "type")+"/"+query.Get("name")] = cell(p, "id")
		}
	}
	return found, err
}
