package cli

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
)

// requireOwner returns an error unless --owner or --package names the owner.
func (c *importCommand) requireOwner() error {
	switch {
	case c.Owner != "":
		return nil
	case c.Package == "":
		return usage("missing --owner OWNER, or --package OWNER/NAME")
	case len(splitOwner(c.Package)) < 2:
		return ownerMissing(c.Package)
	}
	return nil
}

// resolveTarget sets Owner, and turns Package into a name or ID that the node accepts. If it fails because the node doesn't answer,
// it can be called again.
func (c *importCommand) resolveTarget(ctx context.Context) error {
	words := splitOwner(c.Package)
	switch {
	case c.Package == "":
		return nil
	case c.Owner == "":
		c.Owner, c.Package = words[0], words[1]
	case c.hasPackageWithID(ctx, c.Owner, c.Package): // the node also prefers an ID to a name
		return nil
	case len(words) == 2:
		// With --owner, the whole text is first of all a name, as images have names such as acme/app.
		if isName, err := c.isPackageName(ctx); isName || err != nil {
			return err
		}
		c.Package = strings.TrimPrefix(c.Package, c.Owner+"/")
	}

	// A failed lookup doesn't end the import: the token may only write, and --follow waits for a node that is down.
	// The node then looks the name up itself.
	id, err := c.packageID(ctx, c.Owner, c.Package)
	if isUsageError(err) {
		return err
	}
	c.Package = id
	return nil
}

// isPackageName reports whether one of the owner's packages has the text of --package as its name.
func (c *importCommand) isPackageName(ctx context.Context) (bool, error) {
	found, err := c.packagesNamed(ctx, c.Owner, c.Package)
	switch {
	case len(found) > 1:
		return false, severalPackages(c.Package, found)
	case err == nil:
		return len(found) == 1, nil
	}

	// A token that may only write can't list packages, but it can try an import.
	dryRun := url.Values{wire.DryRunParam: {"true"}}
	resp, err := c.do(ctx, http.MethodPost, c.path(), dryRun, http.NoBody, "Content-Type", wire.ImportMedia)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()

	_, err = readImport(resp)
	if refusal, ok := errors.AsType[*importRefusal](err); ok && !refusal.temporary {
		return refusal.code != string(catalog.CodeNotFound), nil // the import itself will report any other refusal
	}
	return err == nil, err
}
