package admin

import (
	"errors"
	"net/http"
	"slices"
	"strconv"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/protocol/repository"
	"github.com/tallygate/tallygate/routing/releases"
)

// Sealer encrypts passwords for the catalog.
type Sealer interface {
	Seal(view *catalog.View, name string, plain []byte) (sealed []byte, err error)
}

// maxPassword is the maximum length of a password in bytes.
const maxPassword = 4 << 10

func credentialOf(cr *catalog.Credential) wire.Credential {
	return wire.Credential{
		ID: cr.ID, Owner: cr.Owner, Registry: cr.Registry, Username: cr.Username, TokenHost: cr.TokenHost,
		ServePrivate: cr.ServePrivate, CreatedAt: cr.CreatedAt, UpdatedAt: cr.UpdatedAt, Version: cr.Version,
	}
}

func (a *API) mountCredentials() {
	handleForUsers(a, "GET /v1/credentials", catalog.ScopeRead, a.listCredentials)
	handleForUsers(a, "POST /v1/credentials", catalog.ScopeWrite, a.setCredential)
	handleForUsers(a, "DELETE /v1/credentials/{id}", catalog.ScopeWrite, a.deleteCredential)
}

// managesCredentials reports whether the caller may see and change an owner's credentials. Only operators have a role
// for the empty owner.
func managesCredentials(c *api.Call, view *catalog.View, owner string) bool {
	return c.Caller.Role(view, owner).Includes(catalog.RoleAdmin)
}

func (a *API) listCredentials(c *api.Call, _ *none) (map[string]any, error) {
	view := a.opts.Catalog.View()
	list := []wire.Credential{}
	for cr := range view.Credentials() {
		if managesCredentials(c, view, cr.Owner) {
			list = append(list, credentialOf(cr))
		}
	}
	return map[string]any{"credentials": list}, nil
}

func (a *API) deleteCredential(c *api.Call, _ *none) (none, error) {
	view, id := a.opts.Catalog.View(), c.PathValue("id")
	cr := view.Credential(id)
	if cr == nil || !managesCredentials(c, view, cr.Owner) {
		return none{}, unknownID(catalog.KindCredential, id)
	}
	return none{}, a.propose(c, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindCredential, ID: id}})
}

// credentialForbidden returns the error for a credential of someone else. It doesn't reveal whether the owner exists.
func credentialForbidden(owner string) error {
	message := "only admins and owners of " + strconv.Quote(owner) + " can do that; check the name, or ask one of them"
	if owner == "" {
		message = "one without an owner is the operator's; set the owner (--owner) to your organization or username"
	}
	return &api.Error{Status: http.StatusForbidden, Title: "cannot store the credential", Message: message}
}

// maxCredentials limits the credentials that owners store themselves, because every node keeps them in memory.
const maxCredentials = 100

// setCredential stores an owner's credential for a registry and replaces the current one. The password is
// encrypted on this node.
func (a *API) setCredential(c *api.Call, in *wire.NewCredential) (out wire.Credential, err error) {
	view := a.opts.Catalog.View()
	if !managesCredentials(c, view, in.Owner) {
		return out, credentialForbidden(in.Owner)
	}

	e := &api.Error{Status: http.StatusUnprocessableEntity, Title: "invalid credential"}
	switch {
	case in.Password == "":
		e.Errors = append(e.Errors, api.FieldError{Field: "password", Message: "must not be empty"})
	case len(in.Password) > maxPassword:
		e.Errors = append(e.Errors, api.FieldError{Field: "password", Message: "is longer than 4096 bytes"})
	}
	if in.ID != "" {
		e.Errors = append(e.Errors, api.FieldError{Field: "id", Message: "must not be set; credentials are identified by owner and registry"})
	}
	if e.Errors != nil {
		return out, e
	}

	stored := &catalog.Credential{
		ID: catalog.NewID(), Owner: in.Owner, Registry: in.Registry, Username: in.Username,
		TokenHost: in.TokenHost, ServePrivate: in.ServePrivate,
	}
	var version uint64 // version to replace, so that the second of two concurrent changes gets an error
	if before := view.CredentialFor(in.Owner, in.Registry); before != nil {
		stored.ID, version = before.ID, before.Version
	} else if !c.Caller.Operator() && len(slices.Collect(view.CredentialsOf(in.Owner))) >= maxCredentials {
		e.Message = "an owner can store " + strconv.Itoa(maxCredentials) + " credentials; delete one first"
		return out, e
	}

	stored.Sealed, err = a.opts.Sealer.Seal(view, stored.SealedName(), []byte(in.Password))
	switch {
	case errors.Is(err, keys.ErrNoKey):
		return out, &api.Error{Status: http.StatusServiceUnavailable, Title: "cannot encrypt the password yet", Message: noKeyYet}
	case err != nil:
		return out, err
	}
	if err := a.propose(c, catalog.Op{Credential: stored, IfVersion: &version}); err != nil {
		return out, err
	}
	if now := a.opts.Catalog.View().Credential(stored.ID); now != nil {
		stored = now
	}
	return credentialOf(stored), nil
}

const noKeyYet = "the cluster has no encryption key before it elects its first leader; try again in a moment"

// changeKeys makes or replaces the keys of an owner's repositories, and returns the new spare key. It is allowed only through the
// node's socket, because neither a token nor a session proves that a person is present.
func (a *API) changeKeys(c *api.Call, kind catalog.Repository, in *repository.KeyChange) (string, error) {
	if c.Actor().Kind != "local" {
		return "", &api.Error{Status: http.StatusForbidden, Title: "a person must do this", Message: "use the package's page, which asks for your password, or the command line on a node"}
	}
	op, spare, err := a.opts.Repositories[kind].ChangeKeys(*in)
	if refusal, ok := errors.AsType[releases.Refusal](err); ok {
		return "", &api.Error{Status: http.StatusUnprocessableEntity, Title: "no key was changed", Message: string(refusal)}
	}
	if err != nil {
		return "", err
	}
	return spare, a.propose(c, op)
}

func (a *API) changeAptKeys(c *api.Call, in *repository.KeyChange) (string, error) {
	return a.changeKeys(c, catalog.Apt, in)
}

func (a *API) changeRPMKeys(c *api.Call, in *repository.KeyChange) (string, error) {
	return a.changeKeys(c, catalog.RPM, in)
}
