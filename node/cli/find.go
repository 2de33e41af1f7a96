package cli

import (
	"context"
	"errors"
	"fmt"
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
