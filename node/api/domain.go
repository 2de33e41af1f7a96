package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/domains"
)

// Domains checks the DNS records of domains. See [domains.Verifier].
type Domains interface {
	Status(view *catalog.View, d *catalog.Domain) domains.Status
	Check(ctx context.Context, id string) error
}

// checkTime is how long a caller waits for a domain check. The check continues afterwards.
const checkTime = 20 * time.Second

// domains describes the claims to domain names.
func (a *API) domains() {
	if a.opts.Domains == nil {
		return
	}
	const tag, path = "Domain names", "/v1/domains"
	claims := resource[catalog.Domain, domains.Status]{
		find: func(c *Call) *catalog.Domain { return c.view.Domain(c.PathValue("domain_id")) },
		show: func(c *Call, d *catalog.Domain) domains.Status { return a.opts.Domains.Status(c.view, d) },
		put:  func(d *catalog.Domain) catalog.Op { return catalog.Op{Domain: d} },
		key:  func(d *catalog.Domain) string { return d.Name + " " + d.Owner },
	}
	// by returns a check that the caller has a role for the owner of the domain.
	by := func(need catalog.Role) func(c *Call) error {
		return func(c *Call) error {
			d := claims.find(c)
			if d == nil {
				return notFound()
			}
			return c.as(d.Owner, need)
		}
	}
	register(a, operation{
		method: http.MethodGet, subject: nobody, path: path, id: "getDomains", tag: tag, ours: true, statuses: []int{http.StatusNotFound},
		summary: "List the domains of one owner, or of all the caller's owners, with their status and next steps",
	}, func(c *Call, in *struct {
		Owner string `query:"owner" doc:"Organization or user"`
		Name  string `query:"name" doc:"Return only claims to this domain name"`
		Paging
	},
	) (*output[listOf[domains.Status]], error) {
		found := c.view.Domains()
		if in.Owner != "" {
			if err := c.as(in.Owner, catalog.RoleMember); err != nil {
				return nil, err
			}
			found = c.view.DomainsOf(in.Owner)
		}
		name := in.Name
		if canonical, err := catalog.CanonicalDomain(name); err == nil {
			name = canonical
		}
		page, next := pageOf(only(found, func(d *catalog.Domain) bool {
			return (name == "" || d.Name == name) && c.Caller.Role(c.view, d.Owner) != ""
		}), claims.key, in.Paging)
		return listed(c, page, next, func(d *catalog.Domain) domains.Status { return claims.show(c, d) }), nil
	})
	create(a, claims, operation{
		subject: nobody, path: path, id: "createDomain", tag: tag, ours: true, statuses: []int{http.StatusNotFound},
		summary: "Add a domain. It is served after its DNS records are verified, or immediately if an operator adds it",
		codes:   append(slices.Clone(domainCodes), "too-many-items"),
	}, addDomain)
	get(a, claims, operation{subject: nobody, path: path + "/{domain_id}", id: "getDomain", summary: "Get the status of a domain and the next steps", tag: tag, ours: true, check: by(catalog.RoleMember)})
	register(a, operation{
		method: http.MethodPost, subject: nobody, path: path + "/{domain_id}/check", id: "checkDomain", tag: tag, ours: true,
		summary: "Check a domain's DNS records now", check: by(catalog.RoleMember),
	}, func(c *Call, _ *none) (*output[domains.Status], error) {
		ctx, cancel := context.WithTimeout(c.Context(), checkTime)
		defer cancel()
		err := a.opts.Domains.Check(ctx, c.PathValue("domain_id"))
		if err != nil && !errors.Is(err, domains.ErrUnknown) && !errors.Is(err, context.DeadlineExceeded) {
			return nil, err
		}
		c.view = a.opts.Catalog.View()
		return claims.respond(c, claims.find(c))
	})
	update(a, claims, operation{subject: nobody, path: path + "/{domain_id}", id: "updateDomain", summary: "Update the settings of a domain", tag: tag, ours: true, check: by(catalog.RoleAdmin)},
		func(_ *Call, d *catalog.Domain, b *struct {
			HSTS int64 `json:"hsts" doc:"How many seconds browsers must use only HTTPS (Strict-Transport-Security). 0: the gateway's default; -1: disabled"`
		},
		) ([]catalog.Op, error) {
			d.HSTS = b.HSTS
			return nil, nil
		})
	remove(a, claims, operation{
		subject: nobody, path: path + "/{domain_id}", id: "deleteDomain", summary: "Remove a domain from its owner", tag: tag, ours: true,
		check: func(c *Call) error {
			if err := by(catalog.RoleAdmin)(c); err != nil {
				return err
			}
			if claims.find(c).State == catalog.Asserted && !c.Caller.Operator() {
				return forbidden("this domain was added by an operator, so only an operator can remove it")
			}
			return nil
		},
	})
}

// as sets the owner for whom the caller acts, if the path doesn't contain it.
func (c *Call) as(owner string, need catalog.Role) error {
	c.owner, c.role = owner, ""
	if c.view.HasOwner(owner) {
		c.role = c.Caller.Role(c.view, owner)
	}
	switch {
	case c.role == "":
		return notFound()
	case !c.role.Includes(need):
		return forbidden("this operation requires the role " + string(need) + "; yours is " + string(c.role))
	}
	return nil
}

// addDomain claims a domain name. It may be another owner's, because DNS records decide who controls it.
func addDomain(c *Call, _ string, b *struct {
	Owner string `json:"owner" doc:"Organization or user"`
	Name  string `json:"name"`
},
) (*catalog.Domain, []catalog.Op, error) {
	if err := c.as(b.Owner, catalog.RoleAdmin); err != nil {
		return nil, nil, err
	}
	name, err := canonicalDomain(b.Name, "name", catalog.CodeDomainInvalidCharacters, catalog.CodeDomainIsEmpty)
	if err != nil {
		return nil, nil, err
	}
	if c.view.Claim(c.owner, name) != nil {
		return nil, nil, invalid(catalog.CodeDomainInUse, "name", c.owner+" has "+name+" already")
	}
	return newClaim(c.Caller, c.owner, name).Domain, nil, nil
}
