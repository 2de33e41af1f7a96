package catalog

import (
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// PackageType is the type of a package, which determines the protocol.
type PackageType string

// The public API has all types except event.
const (
	Docker  PackageType = "docker"
	File    PackageType = "file"
	Python  PackageType = "python"
	NPM     PackageType = "npm"
	Hackage PackageType = "hackage"
	Event   PackageType = "event"
)

// Package is a published artifact and how it is served. Owner, type and name together are unique.
type Package struct {
	ID    string      `json:"id"` // any string, because imported manifests have their own
	Owner string      `json:"owner"`
	Name  string      `json:"name"`
	Type  PackageType `json:"type"`

	ShortDescription string `json:"short_description,omitempty"`
	LongDescription  string `json:"long_description,omitempty"`
	Website          string `json:"website,omitempty"`

	// Domains are the domain names that serve the package. Default: the owner's own hosts,
	// OWNER.docker.BASE for images and OWNER.gateway.BASE for other types.
	Domains []PackageDomain `json:"domains,omitempty"`

	Routes []Route        `json:"routes,omitempty"` // file and event packages
	Image  *Image         `json:"image,omitempty"`  // docker packages
	Index  *PythonProject `json:"index,omitempty"`  // python packages
	Events *EventAccess   `json:"events,omitempty"` // event packages

	// ListsDefaultHost serves the package on the owner's own host in addition to Domains. It is false if
	// Domains is empty. Since format 11.
	ListsDefaultHost bool `json:"lists_default_host,omitempty"`

	// FirstMatch tries the package's routes in their order, instead of the most specific one first. Since format 8.
	FirstMatch bool `json:"first_match,omitempty"`

	// LatestOfHost makes "latest" follow the host's latest release even to a lower version. File packages; since format 7.
	LatestOfHost bool `json:"latest_of_host,omitempty"`

	// Listed shows a file package on the front page, which publishes its paths. An installer does that too. Since format 13.
	Listed bool `json:"listed,omitempty"`

	Notes []Note `json:"notes,omitempty"` // since format 2

	// PublicCounts are sources of public download counts, in addition to those that follow from the other
	// fields, such as "github:acme/rocket". HiddenPublicCounts are not read or shown. Since format 3.
	PublicCounts       []string `json:"public_counts,omitempty"`
	HiddenPublicCounts []string `json:"hidden_public_counts,omitempty"`

	// Since format 6. Storing a package doesn't change Confirmed, and only adds to Withdrawn.
	Installer  *Installer      `json:"installer,omitempty"` // file packages
	Apt        bool            `json:"apt,omitempty"`       // file packages: their .deb files are in the repository at /apt/
	RPM        bool            `json:"rpm,omitempty"`       // file packages: their .rpm files are in the repository at /rpm/
	Advisories []Advisory      `json:"advisories,omitempty"`
	Withdrawn  []Withdrawal    `json:"withdrawn,omitempty"`
	Confirmed  []ConfirmedFile `json:"confirmed,omitempty"`

	Telemetry *Telemetry `json:"telemetry,omitempty"` // event packages and update checks; since format 7

	Meta
}

// PackageDomain is a domain name that serves a package.
type PackageDomain struct {
	ID        string    `json:"id"`
	Name      string    `json:"name"` // lower case, no port, no trailing dot
	CreatedAt time.Time `json:"created_at"`
}

// EventAccess defines who may post events.
type EventAccess struct {
	// Restricted requires a Bearer token whose SHA-256 (hex) is in TokenHashes. If the list is empty, no one may post.
	Restricted  bool     `json:"restricted,omitempty"`
	TokenHashes []string `json:"token_hashes,omitempty" audit:"secret"`
}

func (p *Package) kind() Kind    { return KindPackage }
func (p *Package) id() string    { return p.ID }
func (p *Package) label() string { return p.Owner + "/" + p.Name }

func (p *Package) attached() []string {
	if len(p.Domains) == 0 {
		return nil
	}
	return slicesx.Map(p.Domains, func(d PackageDomain) string { return join(p.Owner, d.Name) })
}

// domainIndex returns the position of a name in Domains, or -1.
func (p *Package) domainIndex(name string) int {
	return slices.IndexFunc(p.Domains, func(d PackageDomain) bool { return d.Name == name })
}

func (p *Package) hasDomain(name string) bool { return p.domainIndex(name) >= 0 }

// servedKeys returns the package's keys in the index [byServed]. Each key combines a host that serves the package with the name of
// its image, Python project or installer. Keys must be unique, so an npm package's key contains the package's ID instead of a
// host: an operator may allow several npm packages to share a name.
func (p *Package) servedKeys() []string {
	var name string
	switch {
	case p.Type == NPM:
		return []string{join(string(NPM), p.Name, p.ID)}
	case p.Type == File && (p.Installer != nil || p.Repositories() != nil):
		return p.releaseKeys()
	case p.Type == Docker && p.Image != nil:
		name = p.Image.PublicName()
	case p.Type == Python && p.Index != nil:
		name = p.Index.Project
	default:
		return nil
	}

	keys := slicesx.Map(p.Domains, func(d PackageDomain) string { return join(string(p.Type), d.Name, name) })
	if p.UsesDefaultHost() {
		keys = append(keys, join(string(p.Type), "@"+p.Owner, name))
	}
	return keys
}

func (p *Package) check(c *checker, before object) {
	was, _ := before.(*Package)
	p.Owner = c.owner(p.Owner)
	if !c.checkAddressChange(was, p) {
		return
	}

	p.checkType(c)
	p.checkName(c)
	p.checkNPMName(c, was)

	c.text("short_description", p.ShortDescription, MaxDescriptionBytes)
	c.lines("long_description", p.LongDescription, MaxLongTextBytes)
	c.website(p.Website)

	p.checkDomains(c, was)
	p.checkRoutes(c, was)

	c.notes(p.Notes)
	c.publicCounts("public_counts", p.PublicCounts)
	c.publicCounts("hidden_public_counts", p.HiddenPublicCounts)
	p.checkReleases(c, was)
	p.checkTelemetry(c, was)

	if p.Image != nil {
		p.Image = p.Image.checked(c, was)
	}
	if p.Index != nil {
		p.Index = p.Index.checked(c, p, was)
	}
	if p.Events != nil {
		p.Events.check(c)
	}

	p.checkServedName(c)
}

// checkServedName prevents two images or Python projects from having the same name on one host.
func (p *Package) checkServedName(c *checker) {
	if p.Type == File {
		return // its name is unique already
	}

	field := "image"
	if p.Type == Python {
		field = "index.project"
	}

	for _, key := range p.servedKeys() {
		other := get[Package](c.tx.View, byServed, key)
		if other != nil && other.ID != p.ID {
			c.fail(field, CodePackageIsConflicting, "package %s already serves the same name on this host", quoted(other.label()))
			return // report the conflict once, rather than for each host
		}
	}
}

// checkType checks that the package has exactly the fields of its type.
func (p *Package) checkType(c *checker) {
	types := [...]PackageType{Docker, File, Python, NPM, Hackage, Event}
	i := slices.Index(types[:], p.Type)
	if i < 0 {
		c.fail("type", CodeTypeIsInvalid, "%s is not a package type; use docker, file, python, npm, hackage or event", quoted(string(p.Type)))
		return
	}
	p.Type = types[i] // share the constant's memory

	only := func(field string, set bool, key string, code Code) {
		if set && !p.Type.Allows(key) {
			c.fail(field, code, "a %s package has no %s; remove it or change the type", p.Type, field)
		}
	}
	only("routes", len(p.Routes) > 0, "routes", CodeNotAFilePackage)
	only("image", p.Image != nil, "image", CodeFieldNotForType)
	only("index", p.Index != nil, "project", CodeFieldNotForType)
	only("installer", p.Installer != nil, "installer", CodeNotAFilePackage)
	for _, flag := range PackageFlags {
		only(flag.Key, *flag.Of(p), flag.Key, CodeNotAFilePackage)
	}
	only("events", p.Events != nil, "token_hashes", CodeFieldNotForType)

	if p.Type == Docker && p.Image == nil {
		c.fail("image", CodeRegistryIsEmpty, "a docker package requires an image: its registry and repository")
	}
	if p.Type == Python && p.Index == nil {
		c.fail("index", CodeFieldIsMissing, "a python package requires an index: its project and the URL of its package index")
	}
}

func (p *Package) checkName(c *checker) {
	switch {
	case p.Name == "":
		c.fail("name", CodePackageNameIsEmpty, "must not be empty")
		return
	case strings.TrimSpace(p.Name) != p.Name:
		c.fail("name", CodeTextInvalid, "must not start or end with a space")
	default:
		c.text("name", p.Name, MaxNameBytes)
	}

	if other := c.tx.PackageByName(p.Owner, p.Type, p.Name); other != nil && other.ID != p.ID {
		c.fail("name", CodePackageAlreadyExists, "%s already has a %s package with this name: package %s", quoted(p.Owner), p.Type, quoted(other.ID))
	}
}

// checkNPMName prevents two owners from using the same name for an npm package, because events of
// installations only contain the name.
func (p *Package) checkNPMName(c *checker, before *Package) {
	unchanged := before != nil && before.Type == NPM && before.Name == p.Name && before.Owner == p.Owner
	if p.Type != NPM || c.trusted() || unchanged {
		return
	}

	for other := range list[Package](c.tx.View, byServed, join(string(NPM), p.Name, "")) {
		if other.Owner != p.Owner && other.ID != p.ID {
			c.fail("name", CodePackageIsConflicting,
				"another owner already has the npm package %s; check the name, or ask an operator if the package is yours", quoted(p.Name))
			return
		}
	}
}

// publicCounts checks the form of sources, SERVICE:NAME. Later releases may know more services.
func (c *checker) publicCounts(field string, sources []string) {
	if !c.count(field, len(sources), MaxPublicCounts, "sources", "remove some") {
		return
	}

	for i, s := range sources {
		if !c.text(at(field, i, ""), s, MaxNameBytes) {
			continue
		}

		service, name, _ := strings.Cut(s, ":")
		switch {
		case service == "" || name == "" || strings.ContainsAny(s, " \t\n"):
			c.fail(at(field, i, ""), CodeTextInvalid, "%s is not a source of public counts; use a form such as github:acme/rocket", quoted(s))
		case slices.Index(sources, s) < i:
			c.fail(at(field, i, ""), CodeDuplicate, "%s is listed twice", quoted(s))
		}
	}
}

func (p *Package) checkDomains(c *checker, before *Package) {
	if !c.count("domains", len(p.Domains), MaxDomains, "domains", "move some to another package") {
		return
	}

	p.ListDefaultHost(p.ListsDefaultHost && p.Type.HasHosts())

	p.Domains = slices.Clone(p.Domains)
	ids, names := make(map[string]bool), make(map[string]bool)
	for i := range p.Domains {
		d := &p.Domains[i]
		c.unique(at("domains", i, "id"), d.ID, ids)

		d.Name = c.attach(at("domains", i, "name"), p.Owner, d.Name, publicCodes)
		if names[d.Name] {
			c.fail(at("domains", i, "name"), CodeDuplicate, "%s is listed twice", quoted(d.Name))
		}
		names[d.Name] = true

		c.time(at("domains", i, "created_at"), d.CreatedAt)
		if d.CreatedAt.IsZero() && before != nil {
			j := slices.IndexFunc(before.Domains, func(o PackageDomain) bool { return o.ID == d.ID })
			if j >= 0 {
				d.CreatedAt = before.Domains[j].CreatedAt
			}
		}
		d.CreatedAt = c.created(d.CreatedAt)
	}
}

// created returns the creation time of an item in a list, or the current time if it has none.
func (c *checker) created(t time.Time) time.Time {
	if t.IsZero() {
		return c.tx.now
	}
	return t.UTC().Round(0)
}

// unique checks that the ID of an item in a list is unique.
func (c *checker) unique(field, id string, seen map[string]bool) {
	if !c.id(field, id) {
		return
	}
	if seen[id] {
		c.fail(field, CodeDuplicate, "the ID %s is used twice in the list", quoted(id))
	}
	seen[id] = true
}

// onDomain checks that the domain to which a route or file is limited is one of the package's domains. The name may be empty.
// onDomain returns the name, using the package's copy of the string to save memory.
func (p *Package) onDomain(c *checker, field, name string) string {
	if name == "" {
		return ""
	}

	i := p.domainIndex(name)
	if i < 0 {
		c.fail(field, CodeDomainNotAttached, "%s is not a domain of the package; add it to the package's domains, or remove it here", quoted(name))
		return name
	}
	return p.Domains[i].Name
}

// cascade follows the transfer or the deletion of a package. It deletes the permissions, tokens and links that the previous
// owner granted, and detaches that owner's pixels.
func (p *Package) cascade(tx *transaction, after object) {
	if after, ok := after.(*Package); ok {
		if after.Owner == p.Owner {
			return
		}
		tx.transferExclusions(p, after.Owner)
	}

	tx.removeAccess(p.ID)
	removeAll(tx, tx.TokensOfPackage(p.ID))
	tx.removeShares(p.Owner, func(s *Share) bool { return s.PackageID == p.ID })

	for pixel := range tx.PixelsOfPackage(p.ID) {
		detached := *pixel
		detached.PackageID = ""
		tx.touch(&detached)
		tx.set(&detached)
	}
}

func (a *EventAccess) check(c *checker) {
	if !c.count("events.token_hashes", len(a.TokenHashes), MaxTokenHashes, "tokens", "revoke unused ones") {
		return
	}

	for i, h := range a.TokenHashes {
		c.sha256Hex(at("events.token_hashes", i, ""), h)
	}
	if len(a.TokenHashes) > 0 && !a.Restricted {
		c.fail("events.token_hashes", CodeFieldNotForType, "tokens have no effect unless restricted is true")
	}
}

// PackageTypes returns all types, ordered by name.
func PackageTypes() []PackageType { return []PackageType{Docker, Event, File, Hackage, NPM, Python} }

// HasMirrors reports whether certain clients use other origins.
func (p *Package) HasMirrors() bool {
	inImage := p.Image != nil && len(p.Image.Mirrors) > 0
	inIndex := p.Index != nil && len(p.Index.Mirrors) > 0
	return inImage || inIndex || slices.ContainsFunc(p.Routes, func(r Route) bool { return len(r.Mirrors) > 0 })
}
