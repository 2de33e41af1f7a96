// Package manifest reads the manifests of other gateways, to migrate from them: one file of
// rules, in JSON or YAML, without changes. Rules become a [document.Document], which is then
// applied like any catalog file.
//
// In a manifest, each rule refers to its package; in the catalog, each package contains its
// rules. Rules with the same package ID become one package, if the catalog allows that: images
// of different repositories, files and events, and events with different access tokens become
// separate packages. All but the first get an ID derived from the manifest's.
package manifest

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

// DefaultOwner is the default of [Options.Owner].
const DefaultOwner = "default"

// Options configure [Parse].
type Options struct {
	Owner string // default for rules; if empty: DefaultOwner
}

// Parse reads a manifest. The document is never nil. Errors are in its Problems, each with the
// index of the rule: "rules[3].incoming-path". Owners that don't exist yet become
// organizations. name is used in messages only.
//
// Keys that a rule's type doesn't have are ignored, as gateways do, unless they look like
// typos.
func Parse(name string, data []byte, opts Options) (*document.Document, []*document.Problem) {
	r := &syntax.Reader{File: name}
	b := newBuilder(&document.Document{Name: name}, r, cmp.Or(opts.Owner, DefaultOwner))

	var hasRules, isMisspelled bool
	r.Read(data, func(e syntax.Entry) {
		switch {
		case e.Key.Value == "rules":
			hasRules = true
			b.readEntry(e)
		case e.Index <= 0 && syntax.Nearest(e.Key.Value, []string{"rules"}) != "":
			isMisspelled = true
			r.At(e.Key, e.Path, fmt.Sprintf("unknown key %q", e.Key.Value), "did you mean \"rules\"?")
		}
	})
	if !hasRules && !isMisspelled && len(r.Problems) == 0 {
		r.Add(&document.Problem{Message: "the file has no rules", Fix: "a manifest must have the key \"rules\"; apply a catalog file with --format catalog"})
	}

	b.finish()
	b.doc.Problems = r.Finish()
	return b.doc, b.doc.Problems
}

// readEntry reads a value below the key rules.
func (b *builder) readEntry(e syntax.Entry) {
	value := syntax.Follow(e.Value)
	if e.Index < 0 {
		if !syntax.IsList(value) && !syntax.IsNull(value) {
			b.r.At(value, e.Path, "expected a list of rules", "")
		}
		return
	}

	m := b.r.Mapping(value, e.Path)
	if m != nil {
		b.readRule(m)
	}
}

// rule is one rule being read.
type rule struct {
	m     *syntax.Mapping
	owner string
	keys  []string // keys of its type
}

// types contains the functions that read the types of rules.
var types = map[string]func(*builder, *rule){
	"docker-v1":    (*builder).dockerV1,
	"docker-v2":    (*builder).dockerV2,
	"file-v1":      (*builder).fileV1,
	"file-v2":      (*builder).fileV2,
	"python-v1":    (*builder).pythonV1,
	"catch-all-v1": (*builder).catchAllV1,
	"telemetry-v1": (*builder).telemetryV1,
}

var typeNames = []string{"docker-v1", "docker-v2", "file-v1", "file-v2", "python-v1", "catch-all-v1", "telemetry-v1"}

// readRule reads a rule and adds it to the packages and collections.
func (b *builder) readRule(m *syntax.Mapping) {
	kind := m.Required("type", "set it to one of "+strings.Join(typeNames, ", "))
	read := types[kind]
	if read == nil {
		if kind != "" {
			m.Report("type", fmt.Sprintf("%q is not a rule type", kind), syntax.DidYouMean(kind, typeNames))
		}
		return
	}

	u := &rule{m: m, keys: []string{"type"}}
	u.owner = cmp.Or(u.text("owner"), b.owner)
	read(b, u)

	for _, key := range m.Unread() {
		near := syntax.Nearest(key, u.keys)
		if near != "" && !m.Has(near) {
			m.Unknown(key, near)
		}
	}
}

// declare records keys that the rule's type has, to suggest one for a misspelled key.
func (u *rule) declare(keys ...string) { u.keys = append(u.keys, keys...) }

func (u *rule) text(key string) string {
	u.declare(key)
	return u.m.Text(key)
}

func (u *rule) required(key string) string {
	u.declare(key)
	return u.m.Required(key, "it is required for a "+u.m.Text("type")+" rule")
}

// common reads the keys that most types have.
func (u *rule) common() (id, domain, name string) {
	return u.required("package-id"), document.CanonicalDomain(u.required("domain")), u.text("package-name")
}

// mark records where a key is in the manifest, so that the catalog's errors about field can point there.
func (u *rule) mark(pos *document.Position, field, key string) {
	at := u.position(field, key)
	pos.Mark(at.field, at.path, at.line, at.column)
}

// outgoing reads an outgoing URL, which is required but may be null.
func (u *rule) outgoing() *string {
	u.declare("outgoing-url")
	n := u.m.Get("outgoing-url")
	if n == nil {
		u.m.Report("outgoing-url", "outgoing-url is missing", "add it, or set it to null to count requests and return status 200")
		return nil
	}
	if syntax.IsNull(n) {
		return nil
	}

	url := u.required("outgoing-url")
	return &url
}

func (b *builder) dockerV1(u *rule) {
	id, domain, name := u.common()
	repository := u.required("repository-name")
	registry, plainHTTP := bareRegistry(u.required("registry"))
	u.declare("always-proxy")
	proxy := isTrue(u.m.Bool("always-proxy"))
	if u.m.Broken() {
		return
	}

	g := b.ensureGroup(u, id, catalog.Docker, fmt.Sprint(repository, "\x00", registry, proxy, plainHTTP))
	if g.pkg.Image == nil {
		g.pkg.Image = &catalog.Image{Registry: registry, Repository: repository, AlwaysProxy: proxy, PlainHTTP: plainHTTP}
		u.mark(&g.pkg.Position, "image", "repository-name")
		u.mark(&g.pkg.Position, "image.repository", "repository-name")
		u.mark(&g.pkg.Position, "image.registry", "registry")
		u.mark(&g.pkg.Position, "image.plain_http", "registry")
	}

	g.setName(name, repository)
	g.addDomain(u, domain)
}

func (b *builder) dockerV2(u *rule) {
	c := &document.Collection{SoftID: true, Position: u.objectPosition()}
	c.Owner = u.owner
	c.Domain = document.CanonicalDomain(u.required("domain"))
	c.Pattern = u.required("pattern")
	c.ID = u.required("rule-id")
	c.Registry, c.PlainHTTP = bareRegistry(u.required("registry"))
	u.declare("always-proxy", "package-name", "package-id")
	c.AlwaysProxy = isTrue(u.m.Bool("always-proxy"))
	if u.m.Broken() {
		return
	}

	u.mark(&c.Position, "owner", "owner")
	u.mark(&c.Position, "domain", "domain")
	u.mark(&c.Position, "pattern", "pattern")
	u.mark(&c.Position, "id", "rule-id")
	u.mark(&c.Position, "registry", "registry")
	u.mark(&c.Position, "plain_http", "registry")

	b.addOwner(u)
	b.collections = append(b.collections, c)
}

func (b *builder) fileV1(u *rule) {
	path := u.required("incoming-path")
	b.addFileRoute(u, catalog.Route{IncomingPath: path, OutgoingURL: u.outgoing()}, literalPrefix(path))
}

func (b *builder) fileV2(u *rule) {
	path := u.required("incoming-path")
	b.addFileRoute(u, catalog.Route{Kind: catalog.RegexpRoute, IncomingPath: path, OutgoingURL: u.outgoing()}, "")
}

func (b *builder) catchAllV1(u *rule) {
	route := catalog.Route{Kind: catalog.CatchAllRoute, IncomingPath: "/*"}

	target := u.text("redirect-target-domain")
	if target != "" {
		if !strings.Contains(target, "://") {
			target = "https://" + target
		}
		route.OutgoingURL = new(strings.TrimSuffix(target, "/") + "/*")
	}

	b.addFileRoute(u, route, "")
}

// addFileRoute adds a route to a file package. Without a name, the package is named by its domain and prefix.
func (b *builder) addFileRoute(u *rule, route catalog.Route, prefix string) {
	id, domain, name := u.common()
	if u.m.Broken() {
		return
	}

	g := b.ensureGroup(u, id, catalog.File, "")
	g.setName(name, domain+prefix)
	g.addDomain(u, domain)
	g.addRoute(u, domain, route)
}

func (b *builder) telemetryV1(u *rule) {
	id, domain, name := u.common()
	path := u.required("incoming-path")
	access := u.eventAccess()
	if u.m.Broken() {
		return
	}

	// A package has one set of tokens. Rules with other tokens get a separate package, so that they grant no
	// access to this package.
	split := "open"
	if access != nil && access.Restricted {
		split = strings.Join(access.TokenHashes, " ")
	}
	g := b.ensureGroup(u, id, catalog.Event, split)
	g.pkg.Events = cmp.Or(access, g.pkg.Events)
	u.mark(&g.pkg.Position, "events", "access-tokens")

	g.setName(name, domain+literalPrefix(path))
	g.addDomain(u, domain)
	g.addRoute(u, domain, catalog.Route{IncomingPath: path})
}

// eventAccess reads the access tokens. null lets anyone post events. It returns nil if the key is missing, so that an existing
// package keeps its tokens.
func (u *rule) eventAccess() *catalog.EventAccess {
	u.declare("access-tokens")
	n := u.m.Get("access-tokens")
	switch {
	case n == nil:
		return nil
	case syntax.IsNull(n):
		return new(catalog.EventAccess)
	}

	access := &catalog.EventAccess{Restricted: true}
	for _, token := range u.m.Texts("access-tokens") {
		access.TokenHashes = append(access.TokenHashes, document.HashToken(token))
	}
	return access
}

func isTrue(b *bool) bool { return b != nil && *b }

// bareRegistry removes the scheme and a trailing slash from a registry's address.
func bareRegistry(s string) (registry string, plainHTTP bool) {
	s, plainHTTP = strings.CutPrefix(s, "http://")
	return strings.TrimSuffix(strings.TrimPrefix(s, "https://"), "/"), plainHTTP
}

// literalPrefix returns the start of a template, up to its first variable: "/files" for "/files/{version}/a". It is used to name
// packages that the manifest leaves unnamed.
func literalPrefix(path string) string {
	before, _, _ := strings.Cut(path, "{")
	before, _, _ = strings.Cut(before, "?")
	return strings.TrimRight(before, "/-_.")
}

// pythonV1 reads one file of a project. Rules with the same package ID and project result in one
// package, which is served on the domains of all of them.
func (b *builder) pythonV1(u *rule) {
	id := u.required("package-id")
	domain := document.CanonicalDomain(u.required("domain"))
	name := u.required("package-name")
	f := u.pythonFile()
	index, plainHTTP := simpleIndex(u.text("backend-simple-index-url"))
	if u.m.Broken() {
		return
	}

	project := catalog.NormalizePythonProject(name)
	g := b.ensureGroup(u, id, catalog.Python, project)
	if g.pkg.Index == nil {
		g.pkg.Index = &catalog.PythonProject{Project: project}
		u.mark(&g.pkg.Position, "index", "package-name")
		u.mark(&g.pkg.Position, "index.project", "package-name")
	}

	g.setIndex(u, index, plainHTTP)
	g.setName(name, name)
	g.addDomain(u, domain)
	g.addFile(u, domain, f)
}

// pythonFile reads the keys that describe a file of a Python project.
func (u *rule) pythonFile() catalog.PythonFile {
	f := catalog.PythonFile{
		FileName:       u.required("file-name"),
		Version:        u.required("version"),
		URL:            u.required("backend-url"),
		RequiresPython: u.text("requires-python"),
	}

	u.declare("hash-value", "gpg-sig")
	f.GPGSig = u.m.Bool("gpg-sig")

	hash := u.m.Inner("hash-value")
	if hash != nil {
		f.HashType = hash.Required("type", "set it to the hash algorithm, such as sha256")
		f.Hash = strings.ToLower(hash.Required("hash", "set it to the hash in hexadecimal"))
		u.m.Adopt(hash)
	}
	return f
}

// setIndex sets the package index of a Python project, unless url is empty. It reports a rule that contradicts an earlier one.
func (g *group) setIndex(u *rule, url string, plainHTTP bool) {
	project := g.pkg.Index
	if url == "" || url == project.RepositoryURL {
		return
	}
	if project.RepositoryURL != "" {
		u.m.Report("backend-simple-index-url", fmt.Sprintf("another rule of the project has %q", project.RepositoryURL),
			"use the same index for all files of a project")
		return
	}

	project.RepositoryURL, project.PlainHTTP = url, plainHTTP
	u.mark(&g.pkg.Position, "index.repository_url", "backend-simple-index-url")
}

// simpleIndex adds a missing trailing slash to the URL of an index.
func simpleIndex(url string) (index string, plainHTTP bool) {
	if url != "" && !strings.HasSuffix(url, "/") {
		url += "/"
	}
	return url, strings.HasPrefix(strings.ToLower(url), "http://")
}

// addFile adds a file to a Python package. If it exists on another domain, it only adds the domain.
func (g *group) addFile(u *rule, domain string, f catalog.PythonFile) {
	signed := ""
	if f.GPGSig != nil {
		signed = strconv.FormatBool(*f.GPGSig)
	}
	key := strings.Join([]string{f.FileName, f.Version, f.URL, f.HashType, f.Hash, signed, f.RequiresPython}, "\x00")
	if i, ok := g.index[key]; ok {
		g.files[i].addDomain(domain)
		return
	}

	positions := []fieldPosition{
		u.position("", "file-name"),
		u.position(".file_name", "file-name"),
		u.position(".version", "version"),
		u.position(".url", "backend-url"),
		u.position(".hash", "hash-value"),
		u.position(".hash_type", "hash-value"),
		u.position(".requires_python", "requires-python"),
	}

	g.index[key] = len(g.files)
	g.files = append(g.files, served[catalog.PythonFile]{value: f, domains: []string{domain}, positions: positions})
}

// finishFiles adds the files to the package, each with its domains.
func (g *group) finishFiles() {
	for _, s := range g.files {
		for _, domain := range g.limitedTo(s.domains) {
			markAll(&g.pkg.Position, fmt.Sprintf("index.files[%d]", len(g.pkg.Index.Files)), s.positions)
			f := s.value
			f.Domain = domain
			g.pkg.Index.Files = append(g.pkg.Index.Files, f)
		}
	}
}
