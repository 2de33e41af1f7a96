package api

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// PackageIdentifier names a package.
type PackageIdentifier struct {
	ID    string              `json:"id"`
	Name  string              `json:"name"`
	Owner string              `json:"owner"`
	Type  catalog.PackageType `json:"type" enum:"docker,file,python,npm,hackage,event"`
}

// Package is a package. Fields of other types are left out.
type Package struct {
	PackageIdentifier
	ShortDescription string       `json:"short_description,omitempty"`
	LongDescription  string       `json:"long_description,omitempty"`
	Website          string       `json:"website,omitempty"`
	CreatedAt        Time         `json:"created_at"`
	UpdatedAt        Time         `json:"updated_at"`
	Links            PackageLinks `json:"_links"`

	RepositoryName  *string `json:"repository_name,omitempty" doc:"Docker packages: repository at the backend registry"`
	BackendRegistry *string `json:"backend_registry,omitempty" doc:"Docker packages: registry that hosts the image"`
	RepositoryURL   *string `json:"repository_url,omitempty" doc:"Python packages: URL of the origin's simple index"`

	Mirrors []Mirror `json:"mirrors,omitempty" doc:"Docker and Python packages: registries or indexes that certain clients use before the others"`

	Project    string `json:"project,omitempty" doc:"Python packages: normalized project name"`
	Restricted *bool  `json:"restricted,omitempty" doc:"Event packages: whether sending events requires a token"`

	LatestOfHost bool `json:"latest_of_host,omitempty"`
	Listed       bool `json:"listed,omitempty" doc:"File packages: whether the front page shows the package without an installer"`
	FirstMatch   bool `json:"first_match,omitempty" doc:"File and event packages: whether routes are tried in their order"`

	Installer  *Installer         `json:"installer,omitempty"`
	Advisories []catalog.Advisory `json:"advisories,omitempty"`

	Telemetry
}

// PackageLinks lead to a package and its parts.
type PackageLinks struct {
	Self    string `json:"self"`
	Domains string `json:"domains"`
}

// OverviewPackage is a package with its domains.
type OverviewPackage struct {
	Package Package  `json:"package"`
	Domains []Domain `json:"domains" nullable:"false"`

	Addresses []string `json:"addresses,omitempty" doc:"Where clients request the package: the first ten hosts with paths, without scheme and port"`
}

// PackageBody has the fields to create or update a package.
type PackageBody struct {
	Type *string `json:"type,omitempty" nullable:"true" doc:"docker, file, python, npm, hackage or event"`
	Name *string `json:"name,omitempty" nullable:"true"`

	ShortDescription *string `json:"short_description,omitempty" nullable:"true"`
	LongDescription  *string `json:"long_description,omitempty" nullable:"true"`
	Website          *string `json:"website,omitempty" nullable:"true"`

	BackendRegistry *string `json:"backend_registry,omitempty" nullable:"true" doc:"Docker packages: registry that hosts the image"`
	RepositoryName  *string `json:"repository_name,omitempty" nullable:"true" doc:"Docker packages: repository at the backend registry. Default: the package's name"`
	RepositoryURL   *string `json:"repository_url,omitempty" nullable:"true" doc:"Python packages: URL of the origin's simple index. Default: https://pypi.org/simple/"`

	Mirrors []Mirror `json:"mirrors,omitempty" nullable:"true" doc:"Docker and Python packages: registries or indexes that certain clients use before the others. Absent or null: unchanged"`

	LatestOfHost *bool `json:"latest_of_host,omitempty" doc:"File packages: latest follows the host even to a patch release of an older series. Absent: unchanged"`
	Listed       *bool `json:"listed,omitempty" doc:"File packages: show the package and its download command on the front page. Absent: unchanged"`
	FirstMatch   *bool `json:"first_match,omitempty" doc:"File and event packages: try the routes in their order, instead of the most specific one first. Absent: unchanged"`

	Installer  *Installer         `json:"installer,omitempty" doc:"File packages: the one-line installer. Absent: unchanged"`
	Advisories []catalog.Advisory `json:"advisories,omitempty" nullable:"true" doc:"Vulnerabilities besides those published on GitHub. Absent or null: unchanged"`

	TelemetryBody
}

// PackageChange is the body of a request that updates a package.
type PackageChange struct {
	PackageBody
	Owner *string `json:"owner,omitempty" doc:"Name of the new owner, to transfer the package with its domains"`
}

// NewPackage is the request body to create a package.
type NewPackage struct {
	PackageBody
	Domain       *string   `json:"domain,omitempty" nullable:"true" doc:"Domain that serves the package. Default: the owner's default host"`
	IncomingPath *string   `json:"incoming_path,omitempty" nullable:"true" doc:"File and event packages: path of the first route"`
	OutgoingURL  *string   `json:"outgoing_url,omitempty" nullable:"true" doc:"File packages: URL to redirect to. Null or absent: requests are counted and get status 200"`
	AccessTokens *[]string `json:"access_tokens,omitempty" nullable:"true" doc:"Event packages: tokens that can send events. Absent: no token is required; empty: no events are accepted. Stored as hashes"`
}

// fit rejects fields that packages of type t don't have.
func (b *NewPackage) fit(t catalog.PackageType) error {
	if !slices.Contains(catalog.PackageTypes(), t) {
		return nil // the catalog refuses the type
	}

	for _, f := range []struct {
		name string
		sent bool
	}{
		{"backend_registry", b.BackendRegistry != nil},
		{"repository_name", b.RepositoryName != nil},
		{"repository_url", b.RepositoryURL != nil},
		{"mirrors", b.Mirrors != nil},
		{"incoming_path", b.IncomingPath != nil},
		{"outgoing_url", b.OutgoingURL != nil},
		{"access_tokens", b.AccessTokens != nil},
	} {
		belongsToRoute := f.name == "mirrors" && t.Allows("routes") // unlike catalog files, this API sets such mirrors only on a route
		if f.sent && (!t.Allows(f.name) || belongsToRoute) {
			return invalid(catalog.CodeFieldNotForType, f.name, f.name+" doesn't apply to packages of type "+string(t)+"; leave it out")
		}
	}
	return nil
}

func value(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// createCodes are the documented error codes for creating a package.
var createCodes = []string{
	"backend-registry-is-empty", "backend-registry-has-invalid-characters",
	"public-domain-is-empty", "public-domain-is-already-in-use", "public-domain-has-invalid-characters", "public-domain-is-invalid-scarf-domain",
	"docker-image-name-is-longer-than-255-characters", "docker-image-name-has-empty-segments", "docker-image-name-has-invalid-characters",
	"package-is-conflicting", "package-already-exists", "package-name-is-empty",
	"outgoing-url-invalid-url-template", "outgoing-url-must-be-absolute", "outgoing-url-must-not-be-empty",
	"incoming-path-invalid-url-template", "incoming-path-must-be-relative", "incoming-path-must-not-be-empty",
	"incoming-path-must-start-with-slash", "incoming-path-missing-variables",
	"invalid-python-project-name", "repository-url-invalid", "repository-url-not-https", "repository-url-missing-trailing-slash",
}

const packagePath = "/v2/packages/{owner}/{package_id}"

// packages describes the packages of the catalog.
var packages = resource[catalog.Package, Package]{
	find: named[catalog.Package](catalog.KindPackage, "package_id"),
	show: showPackage,
	put:  func(p *catalog.Package) catalog.Op { return catalog.Op{Package: p} },
}

func (a *API) packages() {
	const tag, path = "Packages", "/v2/packages/{owner}"
	listPackages(a, operation{path: path, id: "getPackages", summary: "List the packages of an owner", tag: tag}, showPackage)
	listPackages(a, operation{path: path + "/overview", id: "getPackagesOverview", summary: "List the packages of an owner with their domains", tag: tag},
		func(c *Call, p *catalog.Package) OverviewPackage {
			hosts := c.showDomains(p)
			return OverviewPackage{Package: showPackage(c, p), Domains: hosts, Addresses: firstAddresses(hosts, p)}
		})
	create(a, packages, operation{subject: ofOwner, createsPackage: true, path: path, id: "createPackage", summary: "Create a package", tag: tag, codes: createCodes}, newPackage)
	register(a, operation{
		method: http.MethodGet, subject: ofOwner, partial: true, path: path + "/{package_type}/{package_name}", id: "getPackageByName", summary: "Get a package by its type and name", tag: tag,
	}, func(c *Call, _ *none) (*output[Package], error) {
		p := c.view.PackageByName(c.owner, catalog.PackageType(c.PathValue("package_type")), c.PathValue("package_name"))
		if p == nil || c.Caller.PackageRole(c.view, p) == "" {
			return nil, notFound()
		}
		return packages.respond(c, p)
	})
	get(a, packages, operation{subject: ofPackage, path: packagePath, id: "getPackageById", summary: "Get a package", tag: tag})
	update(a, packages, operation{
		subject: ofPackage, path: packagePath, id: "updatePackage", summary: "Update a package", tag: tag,
		codes: append(slices.Clone(createCodes[:12]), createCodes[len(createCodes)-4:]...),
	}, updatePackage)
	remove(a, packages, operation{subject: ofPackage, path: packagePath, id: "deletePackage", summary: "Delete a package. Its events are kept", tag: tag, conditional: true})
	update(a, packages, operation{
		method: http.MethodPost, subject: ofPackage, path: packagePath + "/transfer", id: "transferPackage", tag: tag, ours: true, codes: createCodes,
		summary: "Transfer a package to another owner, with its domains. The caller needs the role admin for both. Its ID and events are kept",
	}, transferPackage)
}

// showPackage returns a package as in responses.
func showPackage(c *Call, p *catalog.Package) Package {
	self := c.url("/v2/packages", p.Owner, p.ID)
	out := Package{
		PackageIdentifier: *identifier(p),
		ShortDescription:  p.ShortDescription, LongDescription: p.LongDescription, Website: p.Website,
		CreatedAt: Time(p.CreatedAt), UpdatedAt: Time(p.UpdatedAt),
		Links: PackageLinks{Self: self, Domains: self + "/domains"},

		Telemetry: showTelemetry(p.TelemetrySettings()),
	}
	if p.Image != nil {
		out.RepositoryName, out.BackendRegistry = &p.Image.Repository, &p.Image.Registry
		out.Mirrors = showMirrors(p.Image.Mirrors)
	}
	if p.Index != nil {
		out.RepositoryURL, out.Project = &p.Index.RepositoryURL, p.Index.Project
		out.Mirrors = showMirrors(p.Index.Mirrors)
	}
	out.LatestOfHost, out.Advisories, out.FirstMatch, out.Listed = p.LatestOfHost, p.Advisories, p.FirstMatch, p.Listed
	if p.Installer != nil {
		out.Installer = &Installer{new(true), p.Installer.Program, p.Installer.Programs, p.Installer.Main, p.Installer.Files}
	}
	if p.Events != nil {
		out.Restricted = &p.Events.Restricted
	}
	return out
}

func newPackage(c *Call, id string, b *NewPackage) (*catalog.Package, []catalog.Op, error) {
	p := &catalog.Package{Owner: c.owner, Type: catalog.PackageType(value(b.Type))}
	if err := b.fit(p.Type); err != nil {
		return nil, nil, err
	}
	describe(p, &b.PackageBody)
	switch p.Type {
	case catalog.Docker:
		p.Image = &catalog.Image{Registry: value(b.BackendRegistry), Repository: p.Name}
		if b.RepositoryName != nil && *b.RepositoryName != p.Name {
			p.Image.Name, p.Image.Repository = p.Name, *b.RepositoryName
		}
		p.Image.Mirrors = mirrorsOf(b.Mirrors)
	case catalog.Python:
		p.Index = &catalog.PythonProject{Project: catalog.NormalizePythonProject(p.Name), RepositoryURL: catalog.PyPI}
		if b.RepositoryURL != nil {
			p.Index.RepositoryURL = *b.RepositoryURL
		}
		p.Index.Mirrors = mirrorsOf(b.Mirrors)
	case catalog.Event:
		p.Events = &catalog.EventAccess{}
		if b.AccessTokens != nil {
			p.Events.Restricted = true
			for _, token := range *b.AccessTokens {
				p.Events.TokenHashes = append(p.Events.TokenHashes, access.Hash(token))
			}
		}
	}
	if p.Type == catalog.File || p.Type == catalog.Event {
		p.Routes = []catalog.Route{{ID: catalog.NewID(), IncomingPath: value(b.IncomingPath), OutgoingURL: b.OutgoingURL}}
	}
	p.ID = cmp.Or(c.ids().Package(p), id)
	if b.Domain == nil {
		return p, nil, nil
	}
	claim, name, err := c.claim(*b.Domain, catalog.CodePublicDomainInUse, catalog.CodePublicDomainInvalidCharacters, catalog.CodePublicDomainIsEmpty)
	p.Domains = []catalog.PackageDomain{{ID: catalog.NewID(), Name: name}}
	return p, claim, err
}

// describe sets the fields that packages of all types have.
func describe(p *catalog.Package, b *PackageBody) {
	p.Name = value(b.Name)
	p.ShortDescription, p.LongDescription, p.Website = value(b.ShortDescription), value(b.LongDescription), value(b.Website)
	p.FirstMatch, p.Listed = *cmp.Or(b.FirstMatch, &p.FirstMatch), *cmp.Or(b.Listed, &p.Listed)
	describeReleases(p, b)
	p.Telemetry = catalog.TelemetryChange(b.TelemetryBody).Apply(p.TelemetrySettings())
}

func updatePackage(c *Call, p *catalog.Package, b *PackageChange) ([]catalog.Op, error) {
	if b.Owner != nil && *b.Owner != c.owner {
		if err := c.mayTransfer(*b.Owner); err != nil {
			return nil, err
		}
		p.Owner = *b.Owner
	}
	if b.Type != nil && *b.Type != string(p.Type) {
		return nil, invalid(catalog.CodeTypeIsInvalid, "type", "the package is of type "+string(p.Type)+", which can't be changed; create a new package")
	}
	if err := (&NewPackage{PackageBody: b.PackageBody}).fit(p.Type); err != nil {
		return nil, err
	}
	was, keepsName := *p, prefers(c.Request, PreferPublishedName)
	describe(p, &b.PackageBody)
	if p.Installer != nil && p.Installer.Main == nil && was.Installer != nil {
		p.Installer.Main = was.Installer.Main // the catalog does this too, but after it has checked who may change paths
	}
	switch {
	case p.Image != nil:
		img := *p.Image
		img.Registry = value(b.BackendRegistry)
		switch {
		case b.RepositoryName != nil:
			img.Repository = *b.RepositoryName
		case img.Repository == was.Name && !keepsName:
			img.Repository = p.Name
		}
		if b.Mirrors != nil {
			img.Mirrors = mirrorsOf(b.Mirrors)
		}
		p.Image = &img
	case p.Index != nil:
		index := *p.Index
		if b.RepositoryURL == nil {
			return nil, invalid(catalog.CodeRepositoryURLInvalid, "repository_url", "must be the URL of the origin's simple index, such as "+catalog.PyPI)
		}
		index.RepositoryURL = *b.RepositoryURL
		if index.RepositoryURL == "" && len(index.Files) == 0 {
			return nil, invalid(catalog.CodeRepositoryURLInvalid, "repository_url", "must not be empty")
		}
		if b.Mirrors != nil {
			index.Mirrors = mirrorsOf(b.Mirrors)
		}
		p.Index = &index
	}

	p.SetPublishedName(was.PublishedName())
	if isPublishedByName(&was) && !keepsName {
		p.SetPublishedName(p.Name)
	}
	return nil, nil
}

// PreferPublishedName is a value for the Prefer header that keeps a package's published name when PUT renames the package. By
// default, a published name that equals the package's name is renamed too, because the request has no separate field for it.
const PreferPublishedName = "published-name=keep"

// isPublishedByName reports whether clients request an image or a Python project by the name of its package.
func isPublishedByName(p *catalog.Package) bool {
	named := *p
	named.SetPublishedName(p.Name)
	return named.PublishedName() == p.PublishedName()
}

func transferPackage(c *Call, p *catalog.Package, b *struct {
	Owner   string    `json:"owner" doc:"Name of the new owner"`
	Domains *[]string `json:"domains,omitempty" doc:"Domains of the package to transfer with it. Default: all. With default_host, or without a domain, the package is served at the new owner's default host"`
},
) ([]catalog.Op, error) {
	if err := c.mayTransfer(b.Owner); err != nil {
		return nil, err
	}
	p.Owner = b.Owner
	if b.Domains == nil {
		return nil, nil
	}
	all := p.Domains
	p.Domains = nil
	for _, name := range *b.Domains {
		if c.meansDefaultHost(p, name) || c.meansDefaultHost(c.pkg, name) {
			continue
		}

		i := slices.IndexFunc(all, func(d catalog.PackageDomain) bool { return d.Name == name })
		if i < 0 {
			return nil, invalid(catalog.CodeDomainNotAttached, "domains", strconv.Quote(name)+" is not a domain of the package")
		}
		p.Domains = append(p.Domains, all[i])
	}
	p.ListDefaultHost(len(p.Domains) < len(*b.Domains))
	return nil, nil
}

// mayTransfer returns an error unless the caller may give the package to another owner.
func (c *Call) mayTransfer(to string) error {
	switch {
	case !c.view.HasOwner(to) || c.Caller.Role(c.view, to) == "":
		return invalid(catalog.CodeOwnerNotFound, "owner", "no organization or user has this name, or you don't have access to it")
	case !c.Caller.Role(c.view, to).Includes(catalog.RoleAdmin):
		return forbidden("you need the role admin in " + to + " to transfer a package to it")
	case !c.Caller.MayGiveAway(c.view, c.pkg):
		return forbidden("only the owner of this package can transfer it")
	}
	return nil
}

// listPackages mounts an operation that lists an owner's packages, sorted by name and then by type. The cursor is either a plain
// name, which callers can construct themselves, or TYPE:NAME, which our links use.
func listPackages[T any](a *API, op operation, show func(*Call, *catalog.Package) T) {
	op.method, op.subject, op.partial = http.MethodGet, ofOwner, true
	register(a, op, func(c *Call, in *struct {
		Paging
		Types      []string `query:"type,explode" doc:"Return only packages of these types" enum:"docker,file,python,npm,hackage,event"`
		Name       string   `query:"name" doc:"Return only packages with this name"`
		Permission string   `query:"permission" enum:"member,admin,owner" doc:"Return only packages for which the caller has at least this role"`
	},
	) (*output[listOf[T]], error) {
		afterName, afterType := in.After, ""
		if kind, name, ok := strings.Cut(in.After, ":"); ok && slices.Contains(catalog.PackageTypes(), catalog.PackageType(kind)) {
			afterType, afterName = kind, name
		}
		var page []*catalog.Package
		next, need := "", catalog.Role(in.Permission)
		for p := range c.view.PackagesByName(c.owner, max(afterName, in.Name)) {
			if in.Name != "" && p.Name != in.Name {
				break
			}
			hasCursorName := in.After != "" && p.Name == afterName
			onEarlierPage := hasCursorName && (afterType == "" || string(p.Type) <= afterType)
			hasWantedType := len(in.Types) == 0 || slices.Contains(in.Types, string(p.Type))
			if onEarlierPage || !hasWantedType {
				continue
			}
			if c.role == "" || need != "" {
				if role := c.Caller.PackageRole(c.view, p); role == "" || need != "" && !role.Includes(need) {
					continue
				}
			}
			if len(page) == in.size() {
				last := page[len(page)-1]
				next = string(last.Type) + ":" + last.Name
				break
			}
			page = append(page, p)
		}
		return listed(c, page, next, func(p *catalog.Package) T { return show(c, p) }), nil
	})
}
