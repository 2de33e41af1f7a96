package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	catalogfile "github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/routing/domains"
)

// Domains checks the DNS records of domains. See [domains.Verifier].
type Domains interface {
	Status(view *catalog.View, d *catalog.Domain) domains.Status
	Check(ctx context.Context, id string) error
}

// checkTime is how long a caller waits for a domain check. The check continues afterwards.
const checkTime = 20 * time.Second

// domains registers the operations on claims to domain names.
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
		summary: "Add a domain. It is served once its TXT record is found, or immediately if an operator adds it",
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
			HSTS *int64 `json:"hsts,omitempty" doc:"How many seconds browsers must use only HTTPS (Strict-Transport-Security). 0: the gateway's default; -1: disabled. Absent: unchanged"`
		},
		) ([]catalog.Op, error) {
			if b.HSTS != nil {
				d.HSTS = *b.HSTS
			}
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

// as sets the owner for whom the caller acts, for operations whose path names no owner. It returns an error unless the caller has
// the needed role for that owner.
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

// addDomain claims a domain name. Another owner may have claimed the same name, because DNS records decide who controls it.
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

// Domain is a domain that serves a package.
type Domain struct {
	ID        string      `json:"id"`
	Name      string      `json:"name"`
	Owner     string      `json:"owner"`
	PackageID string      `json:"package_id"`
	CreatedAt Time        `json:"created_at"`
	Links     DomainLinks `json:"_links"`

	State catalog.DomainState `json:"state,omitempty" doc:"Status of the domain. Absent for the owner's default host"`
	Code  string              `json:"verification_code,omitempty" doc:"Value of the TXT record that verifies the domain"`
}

// DomainLinks lead to a domain.
type DomainLinks struct {
	Self string `json:"self"`
}

// ownHost is the ID of the owner's default host, which serves packages that list it or have no domain.
const ownHost = "own-host"

var domainCodes = []string{"domain-is-empty", "domain-is-already-in-use", "domain-has-invalid-characters", "domain-is-invalid-scarf-domain"}

func (a *API) packageDomains() {
	const tag, path = "Domains and routes", packagePath + "/domains"
	register(a, operation{method: http.MethodGet, subject: ofPackage, path: path, id: "getPackageDomains", summary: "List the domains of a package", tag: tag},
		func(c *Call, _ *none) (*output[[]Domain], error) {
			return &output[[]Domain]{ETag: etag(&c.pkg.Meta), Body: c.showDomains(c.pkg)}, nil
		})
	register(a, operation{
		method: http.MethodPost, subject: ofPackage, path: path, id: "createPackageDomain", summary: "Add a domain, or the owner's default host, to a package", tag: tag,
		status: http.StatusCreated, codes: domainCodes, conditional: true,
	}, func(c *Call, in *struct {
		Body struct {
			Name *string `json:"name,omitempty" nullable:"true"`
		}
	},
	) (*output[Domain], error) {
		id := catalog.NewID()
		p, err := packages.edit(c, func(p *catalog.Package) ([]catalog.Op, error) {
			if c.meansDefaultHost(p, value(in.Body.Name)) {
				id = ownHost
				return nil, addDefaultHost(p)
			}

			claim, name, err := c.claim(value(in.Body.Name), catalog.CodeDomainInUse, catalog.CodeDomainInvalidCharacters, catalog.CodeDomainIsEmpty)
			if err != nil {
				return nil, err
			}
			if slices.ContainsFunc(p.Domains, func(d catalog.PackageDomain) bool { return d.Name == name }) {
				return nil, invalid(catalog.CodeDomainInUse, "name", name+" already serves this package")
			}
			p.Domains = append(slices.Clone(p.Domains), catalog.PackageDomain{ID: id, Name: name})
			return claim, nil
		})
		if err != nil {
			return nil, err
		}
		return c.domainOf(p, id)
	})
	register(a, operation{method: http.MethodGet, subject: ofPackage, path: path + "/{domain_id}", id: "getPackageDomain", summary: "Get a domain of a package", tag: tag},
		func(c *Call, _ *none) (*output[Domain], error) { return c.domainOf(c.pkg, c.PathValue("domain_id")) })
	register(a, operation{
		method: http.MethodDelete, subject: ofPackage, path: path + "/{domain_id}", id: "deletePackageDomain", tag: tag,
		summary: "Remove a domain from a package. Its events are kept",
		codes:   []string{"package-must-have-one-domain"}, conditional: true,
	}, func(c *Call, _ *none) (*none, error) {
		_, err := packages.edit(c, c.removeDomain)
		return nil, err
	})
}

func (c *Call) meansDefaultHost(p *catalog.Package, name string) bool {
	return c.view.MeansDefaultHost(p, catalogfile.CanonicalDomain(name), c.api.opts.BaseDomain)
}

func addDefaultHost(p *catalog.Package) error {
	if p.UsesDefaultHost() {
		return invalid(catalog.CodeDomainInUse, "name", "the default host already serves this package")
	}
	p.ListDefaultHost(true)
	return nil
}

// domainOf returns a domain of a package as a response.
func (c *Call) domainOf(p *catalog.Package, id string) (*output[Domain], error) {
	for _, d := range c.showDomains(p) {
		if d.ID == id {
			return &output[Domain]{ETag: etag(&p.Meta), Body: d}, nil
		}
	}
	return nil, notFound()
}

// removeDomain removes the domain named in the path from a package. The claim is deleted too if nothing else uses it, unless an
// operator has asserted it.
func (c *Call) removeDomain(p *catalog.Package) ([]catalog.Op, error) {
	id := c.PathValue("domain_id")
	if _, err := c.domainOf(p, id); err != nil {
		return nil, err
	}
	if len(p.DomainNames()) == 1 {
		return nil, invalid("package-must-have-one-domain", "", "this is the package's only domain; add another one first, or apply a catalog file in which the package has domains: [], to serve it at the owner's default host")
	}
	if id == ownHost {
		p.ListDefaultHost(false)
		return nil, nil
	}

	i := slices.IndexFunc(p.Domains, func(d catalog.PackageDomain) bool { return d.ID == id })
	name := p.Domains[i].Name
	p.Domains = slices.Delete(slices.Clone(p.Domains), i, i+1)
	claim := c.view.Claim(p.Owner, name)
	if claim != nil && (claim.State != catalog.Asserted || c.Caller.Operator()) && c.view.Attachments(p.Owner, name) == 1 {
		return []catalog.Op{{Delete: &catalog.Ref{Kind: catalog.KindDomain, ID: claim.ID}, IfVersion: &claim.Version}}, nil
	}
	return nil, nil
}

// showDomains returns the domains of a package, followed by the owner's default host if the package is served there.
func (c *Call) showDomains(p *catalog.Package) []Domain {
	link := func(id string) DomainLinks {
		return DomainLinks{Self: c.url("/v2/packages", p.Owner, p.ID, "domains", id)}
	}
	out := make([]Domain, 0, max(1, len(p.Domains)))
	for _, d := range p.Domains {
		shown := Domain{
			ID: d.ID, Name: d.Name, Owner: p.Owner, PackageID: p.ID, CreatedAt: Time(d.CreatedAt),
			Links: link(d.ID),
		}
		if claim := c.view.Claim(p.Owner, d.Name); claim != nil {
			shown.State, shown.Code = claim.State, claim.Code
		}
		out = append(out, shown)
	}
	if p.UsesDefaultHost() && p.Type.HasHosts() {
		out = append(out, Domain{
			ID: ownHost, Name: p.DefaultHost(c.view.Address().Base(c.api.opts.BaseDomain)), Owner: p.Owner, PackageID: p.ID, CreatedAt: Time(p.CreatedAt),
			Links: link(ownHost),
		})
	}
	return out
}

// claim returns the operations that let the owner use a domain name, and the name's canonical form. If the owner has already
// claimed the name, no operation is needed. A claim made by an operator is asserted, which means that it needs no DNS check.
func (c *Call) claim(name string, inUse, badName, empty catalog.Code) ([]catalog.Op, string, error) {
	canonical, err := canonicalDomain(name, "domain", badName, empty)
	if err != nil {
		return nil, "", err
	}
	if c.view.Claim(c.owner, canonical) != nil {
		return nil, canonical, nil
	}
	if other := c.view.ServingDomain(canonical); other != nil {
		return nil, "", invalid(inUse, "domain", canonical+" belongs to another owner, who must first remove it or transfer the package that uses it")
	}
	return []catalog.Op{newClaim(c.Caller, c.owner, canonical)}, canonical, nil
}

func canonicalDomain(name, field string, badName, empty catalog.Code) (string, error) {
	if name == "" {
		return "", invalid(empty, field, "must not be empty")
	}
	canonical, err := catalog.CanonicalDomain(name)
	if err != nil {
		return "", invalid(badName, field, err.Error())
	}
	return canonical, nil
}

// newClaim returns the operation that claims a domain name for an owner.
func newClaim(caller access.Identity, owner, name string) catalog.Op {
	d := &catalog.Domain{ID: catalog.NewID(), Name: name, Owner: owner, State: catalog.Pending, Code: newDomainCode()}
	if caller.Operator() {
		d.State, d.Code = catalog.Asserted, ""
	}
	return catalog.Op{Domain: d, IfVersion: new(uint64)}
}

// newDomainCode returns the value of the TXT record that verifies a claim.
func newDomainCode() string {
	code, _ := access.NewSecret("tallygate-domain-")
	return code
}
