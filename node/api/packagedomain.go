package api

import (
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
)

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

// ownHost is the ID of the owner's default host, which serves packages without a domain.
const ownHost = "own-host"

var domainCodes = []string{"domain-is-empty", "domain-is-already-in-use", "domain-has-invalid-characters", "domain-is-invalid-scarf-domain"}

func (a *API) packageDomains() {
	const tag, path = "Domains and routes", packagePath + "/domains"
	register(a, operation{method: http.MethodGet, subject: ofPackage, path: path, id: "getPackageDomains", summary: "List the domains of a package", tag: tag},
		func(c *Call, _ *none) (*output[[]Domain], error) {
			return &output[[]Domain]{ETag: etag(&c.pkg.Meta), Body: c.showDomains(c.pkg)}, nil
		})
	register(a, operation{
		method: http.MethodPost, subject: ofPackage, path: path, id: "createPackageDomain", summary: "Add a domain to a package", tag: tag,
		status: http.StatusCreated, codes: domainCodes, conditional: true,
	}, func(c *Call, in *struct {
		Body struct {
			Name *string `json:"name,omitempty" nullable:"true"`
		}
	},
	) (*output[Domain], error) {
		id := catalog.NewID()
		p, err := packages.edit(c, func(p *catalog.Package) ([]catalog.Op, error) {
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

// domainOf returns a domain of a package as a response.
func (c *Call) domainOf(p *catalog.Package, id string) (*output[Domain], error) {
	for _, d := range c.showDomains(p) {
		if d.ID == id {
			return &output[Domain]{ETag: etag(&p.Meta), Body: d}, nil
		}
	}
	return nil, notFound()
}

// removeDomain removes the domain of the path from a package. The claim is deleted too if nothing else
// uses it, unless an operator has asserted it.
func (c *Call) removeDomain(p *catalog.Package) ([]catalog.Op, error) {
	id := c.PathValue("domain_id")
	if _, err := c.domainOf(p, id); err != nil {
		return nil, err
	}
	if len(p.Domains) <= 1 {
		return nil, invalid("package-must-have-one-domain", "", "this is the package's only domain; add another one first, or apply a catalog file in which the package has no domains, to serve it at the owner's default host")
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

// showDomains returns the domains of a package, or the owner's default host if it has none.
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
	if len(out) == 0 {
		kind := "gateway"
		switch p.Type {
		case catalog.Docker:
			kind = "docker"
		case catalog.NPM, catalog.Hackage:
			return out // nothing is served for them
		}
		out = append(out, Domain{
			ID: ownHost, Name: p.Owner + "." + kind + "." + c.api.opts.BaseDomain, Owner: p.Owner, PackageID: p.ID, CreatedAt: Time(p.CreatedAt),
			Links: link(ownHost),
		})
	}
	return out
}

// claim returns the operations with which the owner can use a domain name: none if the owner
// has claimed it, otherwise a claim. Claims of operators are asserted.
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
