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
	c.Owner = foldOwner(c.Owner)
	words := splitOwner(c.Package)
	switch {
	case c.Package == "":
		return nil
	case c.Owner == "":
		c.Owner, c.Package = foldOwner(words[0]), words[1]
	case len(words) == 2 && foldOwner(words[0]) == c.Owner:
		word, err := c.chooseReading(ctx, c.Package, words[1])
		if err != nil {
			return err
		}
		c.Package = word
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

// foldOwner returns an owner's name as it is stored. In imports, letter case and surrounding spaces don't matter.
func foldOwner(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

// chooseReading returns the word to import into, if --package begins with the owner that --owner names. The text may be OWNER/NAME,
// or a name as a whole, because images have names such as acme/app. If the two readings name different packages, it is refused.
func (c *importCommand) chooseReading(ctx context.Context, whole, rest string) (string, error) {
	ofWhole, err := c.tryTarget(ctx, whole)
	if err != nil || ofWhole == "" {
		return rest, err
	}

	ofRest, err := c.tryTarget(ctx, rest)
	if err != nil || ofRest == "" || ofRest == ofWhole || ofWhole == refusedTarget {
		return whole, err
	}
	return "", usage("--package %s can mean the package named %[1]s or the package named %s; leave out --owner, and use one of %s/%[1]s, %[3]s/%[2]s",
		whole, rest, c.Owner)
}

// refusedTarget is the result of [importCommand.tryTarget] for a refusal that the import itself will report.
const refusedTarget = "refused"

// tryTarget returns the target of an import into the package that a word names, or "" if it names none. It asks with an empty dry
// run, because a token that may only write can't list packages.
func (c *importCommand) tryTarget(ctx context.Context, word string) (string, error) {
	dryRun := url.Values{wire.DryRunParam: {"true"}}
	resp, err := c.do(ctx, http.MethodPost, packageImportPath(c.Owner, word), dryRun, http.NoBody, "Content-Type", wire.ImportMedia)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()

	i, err := readImport(resp)
	refusal, isRefused := errors.AsType[*importRefusal](err)
	switch {
	case !isRefused || refusal.temporary:
		return i.Target, err
	case refusal.code == string(catalog.CodeNotFound):
		return "", nil
	}
	return refusedTarget, nil
}

// packageImportPath returns the path of the API that imports into the package that a word names.
func packageImportPath(owner, word string) string {
	return "/v2/packages/" + url.PathEscape(owner) + "/" + url.PathEscape(word) + "/import"
}
