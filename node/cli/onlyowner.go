package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/node/api"
)

// nameError reports that a command's arguments name nothing: their number is wrong, or no such object exists.
type nameError struct{ error }

func (e nameError) Unwrap() error { return e.error }

func isNameError(err error) bool { return errors.As(err, new(nameError)) }

// tryWithOwner calls show with a command's arguments. If the arguments match nothing and don't start with an owner, it prepends
// an owner and calls show again: the owner of the package that they name, if ofPackage is set, or else the caller's only owner.
// Commands that change something must not guess like this.
func (c *remote) tryWithOwner(ctx context.Context, words []string, ofPackage bool, show func(words []string) error) error {
	asTyped := show(words)
	if !isNameError(asTyped) || !c.lacksOwner(ctx, words) {
		return asTyped
	}

	if ofPackage && len(words) > 0 {
		owner, err := c.ownerOfBareName(ctx, words[0])
		if err != nil {
			return err
		}
		if owner != anyOwner {
			return show(append([]string{owner}, words...))
		}
	}

	owner, err := c.onlyOwner(ctx)
	if err != nil && len(words) == 0 {
		return err
	}

	isSingleName := len(words) == 1 && !strings.Contains(words[0], "/")
	if err != nil && ofPackage && isSingleName {
		return errors.Join(asTyped, fmt.Errorf("no package that you can see is named %s", words[0]))
	}
	if err != nil {
		return asTyped
	}

	withOwner := show(append([]string{owner}, words...))
	if !isNameError(withOwner) {
		return withOwner
	}

	switch {
	case !isSingleName, isUsageError(withOwner):
		return asTyped
	case isUsageError(asTyped): // the name may be a misspelled package, or another argument may be missing
		return errors.Join(asTyped, withOwner)
	}

	// The name may be a misspelled owner or a misspelled object.
	return fmt.Errorf("owner %s not found, and %w", words[0], withOwner)
}

// ownerOfBareName returns the owner of the package with a name, or [anyOwner] if there is none. The caller's only organization
// comes first, so that a script keeps its meaning when someone shares a package of that name.
func (c *remote) ownerOfBareName(ctx context.Context, name string) (string, error) {
	if only, err := c.onlyOwner(ctx); err == nil {
		if p, _ := c.lookUpPackage(ctx, only, name); p != nil { // the search below reports errors
			return only, nil
		}
	}

	p, err := c.resolvePackage(ctx, anyOwner, name)
	return p.Owner, err
}

// lacksOwner reports whether the first argument is missing, or doesn't name an owner that the caller can see.
func (c *remote) lacksOwner(ctx context.Context, words []string) bool {
	if len(words) == 0 {
		return true
	}

	packages := "/v2/packages/" + url.PathEscape(splitOwner(words[0])[0])
	return isNotFound(c.ask(ctx, http.MethodGet, packages, url.Values{"per_page": {"1"}}, nil, new(any)))
}

// onlyOwner asks the node who the caller is, and returns the caller's [defaultOwner].
func (c *remote) onlyOwner(ctx context.Context) (string, error) {
	var caller api.Caller
	if err := c.ask(ctx, http.MethodGet, "/v1/whoami", nil, nil, &caller); err != nil {
		return "", err
	}
	return defaultOwner(&caller, "name an organization")
}
