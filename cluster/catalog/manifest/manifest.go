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
	opts.Owner = cmp.Or(opts.Owner, DefaultOwner)
	r := &syntax.Reader{File: name}
	b := newBuilder(&document.Document{Name: name}, r, opts.Owner)
	found, mistaken := false, false
	r.Read(data, func(e syntax.Entry) {
		if e.Key.Value != "rules" {
			if near := syntax.Nearest(e.Key.Value, []string{"rules"}); near != "" && e.Index <= 0 {
				mistaken = true
				r.At(e.Key, e.Path, fmt.Sprintf("unknown key %q", e.Key.Value), "did you mean \"rules\"?")
			}
			return
		}
		found = true
		value := syntax.Follow(e.Value)
		if e.Index < 0 {
			if !syntax.IsList(value) && !syntax.IsNull(value) {
				r.At(value, e.Path, "expected a list of rules", "")
			}
			return
		}
		if m := r.Mapping(value, e.Path); m != nil {
			b.rule(m)
		}
	})
	if !found && !mistaken && len(r.Problems) == 0 {
		r.Add(&document.Problem{Message: "the file has no rules", Fix: "a manifest must have the key \"rules\"; apply a catalog file with --format catalog"})
	}
	b.finish()
	b.doc.Problems = r.Finish()
	return b.doc, b.doc.Problems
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

// rule reads a rule and adds it to the packages and collections.
func (b *builder) rule(m *syntax.Mapping) {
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
		if near := syntax.Nearest(key, u.keys); near != "" && !m.Has(near) {
			m.Unknown(key, near)
		}
	}
}

// known records keys that the rule's type has, to suggest one for a misspelled key.
func (u *rule) known(keys ...string) { u.keys = append(u.keys, keys...) }

func (u *rule) text(key string) string {
	u.known(key)
	return u.m.Text(key)
}

func (u *rule) required(key string) string {
	u.known(key)
	return u.m.Required(key, "it is required for a "+u.m.Text("type")+" rule")
}

// common reads the keys that most types have.
func (u *rule) common() (id, domain, name string) {
	return u.required("package-id"), document.CanonicalDomain(u.required("domain")), u.text("package-name")
}

// mark records the position of a key as that of an object's field.
func (u *rule) mark(pos *document.Position, field, key string) {
	node := u.m.Node
	if n := u.m.Get(key); n != nil {
		node = n
	}
	pos.Mark(field, u.m.Path+"."+key, node.Line, node.Column)
}

// outgoing reads an outgoing URL, which is required but may be null.
func (u *rule) outgoing() *string {
	u.known("outgoing-url")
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
	u.known("always-proxy")
	proxy := isTrue(u.m.Bool("always-proxy"))
	if u.m.Broken() {
		return
	}
	g := b.group(u, id, catalog.Docker, fmt.Sprint(repository, "\x00", registry, proxy, plainHTTP))
	if g.pkg.Image == nil {
		g.pkg.Image = &catalog.Image{Registry: registry, Repository: repository, AlwaysProxy: proxy, PlainHTTP: plainHTTP}
		u.mark(&g.pkg.Position, "image", "repository-name")
		u.mark(&g.pkg.Position, "image.repository", "repository-name")
		u.mark(&g.pkg.Position, "image.registry", "registry")
		u.mark(&g.pkg.Position, "image.plain_http", "registry")
	}
	g.named(name, repository)
	g.on(u, domain)
}

func (b *builder) dockerV2(u *rule) {
	domain := document.CanonicalDomain(u.required("domain"))
	c := &document.Collection{SoftID: true, Position: document.Position{Path: u.m.Path, Line: u.m.Node.Line, Column: u.m.Node.Column}}
	c.Owner, c.Domain = u.owner, domain
	c.Pattern, c.ID = u.required("pattern"), u.required("rule-id")
	c.Registry, c.PlainHTTP = bareRegistry(u.required("registry"))
	u.known("always-proxy", "package-name", "package-id")
	c.AlwaysProxy = isTrue(u.m.Bool("always-proxy"))
	if u.m.Broken() {
		return
	}
	for field, key := range map[string]string{
		"owner": "owner", "domain": "domain", "pattern": "pattern", "id": "rule-id", "registry": "registry", "plain_http": "registry",
	} {
		u.mark(&c.Position, field, key)
	}
	b.own(u)
	b.collections = append(b.collections, c)
}

func (b *builder) fileV1(u *rule) {
	path := u.required("incoming-path")
	b.file(u, catalog.Route{IncomingPath: path, OutgoingURL: u.outgoing()}, literalPrefix(path))
}

func (b *builder) fileV2(u *rule) {
	path := u.required("incoming-path")
	b.file(u, catalog.Route{Kind: catalog.RegexpRoute, IncomingPath: path, OutgoingURL: u.outgoing()}, "")
}

func (b *builder) catchAllV1(u *rule) {
	route := catalog.Route{Kind: catalog.CatchAllRoute, IncomingPath: "/*"}
	if target := u.text("redirect-target-domain"); target != "" {
		if !strings.Contains(target, "://") {
			target = "https://" + target
		}
		target = strings.TrimSuffix(target, "/") + "/*"
		route.OutgoingURL = &target
	}
	b.file(u, route, "")
}

// file adds a route to a file package.
func (b *builder) file(u *rule, route catalog.Route, prefix string) {
	id, domain, name := u.common()
	if u.m.Broken() {
		return
	}
	g := b.group(u, id, catalog.File, "")
	g.named(name, domain+prefix)
	g.on(u, domain)
	g.route(u, domain, route)
}

func (b *builder) telemetryV1(u *rule) {
	id, domain, name := u.common()
	path := u.required("incoming-path")
	u.known("access-tokens")
	var access *catalog.EventAccess
	if n := u.m.Get("access-tokens"); n != nil && !syntax.IsNull(n) {
		access = &catalog.EventAccess{Restricted: true}
		for _, token := range u.m.Texts("access-tokens") {
			access.TokenHashes = append(access.TokenHashes, document.HashToken(token))
		}
	}
	if u.m.Broken() {
		return
	}
	// One package has one set of tokens: rules with other ones must not open it.
	split := "open"
	if access != nil {
		split = strings.Join(access.TokenHashes, " ")
	}
	g := b.group(u, id, catalog.Event, split)
	g.pkg.Events = access
	u.mark(&g.pkg.Position, "events", "access-tokens")
	g.named(name, domain+literalPrefix(path))
	g.on(u, domain)
	g.route(u, domain, catalog.Route{IncomingPath: path})
}

func isTrue(b *bool) bool { return b != nil && *b }

// bareRegistry removes the scheme and a trailing slash from a registry's address.
func bareRegistry(s string) (registry string, plainHTTP bool) {
	s, plainHTTP = strings.CutPrefix(s, "http://")
	return strings.TrimSuffix(strings.TrimPrefix(s, "https://"), "/"), plainHTTP
}

// literalPrefix returns the start of a template, up to its first variable, as the name of a
// package without one: "/files" for "/files/{version}/a".
func literalPrefix(path string) string {
	before, _, _ := strings.Cut(path, "{")
	before, _, _ = strings.Cut(before, "?")
	return strings.TrimRight(before, "/-_.")
}

// pythonV1 reads one file of a project. Rules with the same package ID and project result in one
// package, which is served on the domains of all of them.
func (b *builder) pythonV1(u *rule) {
	id, domain := u.required("package-id"), document.CanonicalDomain(u.required("domain"))
	name := u.required("package-name")
	f := catalog.PythonFile{
		FileName: u.required("file-name"), Version: u.required("version"), URL: u.required("backend-url"),
		RequiresPython: u.text("requires-python"),
	}
	u.known("hash-value", "gpg-sig")
	f.GPGSig = u.m.Bool("gpg-sig")
	if hash := u.m.Inner("hash-value"); hash != nil {
		f.HashType = hash.Required("type", "set it to the hash algorithm, such as sha256")
		f.Hash = strings.ToLower(hash.Required("hash", "set it to the hash in hexadecimal"))
		u.m.Adopt(hash)
	}
	index, plainHTTP := simpleIndex(u.text("backend-simple-index-url"))
	if u.m.Broken() {
		return
	}
	project := catalog.NormalizePythonProject(name)
	g := b.group(u, id, catalog.Python, project)
	if g.pkg.Index == nil {
		g.pkg.Index = &catalog.PythonProject{Project: project}
		u.mark(&g.pkg.Position, "index", "package-name")
		u.mark(&g.pkg.Position, "index.project", "package-name")
	}
	switch p := g.pkg.Index; {
	case index == "" || index == p.RepositoryURL:
	case p.RepositoryURL != "":
		u.m.Report("backend-simple-index-url", fmt.Sprintf("another rule of the project has %q", p.RepositoryURL),
			"use the same index for all files of a project")
	default:
		p.RepositoryURL, p.PlainHTTP = index, plainHTTP
		u.mark(&g.pkg.Position, "index.repository_url", "backend-simple-index-url")
	}
	g.named(name, name)
	g.on(u, domain)
	g.file(u, domain, f)
}

// simpleIndex adds a missing trailing slash to the URL of an index.
func simpleIndex(url string) (index string, plainHTTP bool) {
	if url != "" && !strings.HasSuffix(url, "/") {
		url += "/"
	}
	return url, strings.HasPrefix(strings.ToLower(url), "http://")
}

// file adds a file to a Python package. If it exists on another domain, it only adds the domain.
func (g *group) file(u *rule, domain string, f catalog.PythonFile) {
	signed := ""
	if f.GPGSig != nil {
		signed = strconv.FormatBool(*f.GPGSig)
	}
	key := strings.Join([]string{f.FileName, f.Version, f.URL, f.HashType, f.Hash, signed, f.RequiresPython}, "\x00")
	if i, ok := g.index[key]; ok {
		g.files[i].add(domain)
		return
	}
	g.index[key] = len(g.files)
	g.files = append(g.files, served[catalog.PythonFile]{value: f, domains: []string{domain}, positions: []fieldPosition{
		u.position("", "file-name"), u.position(".file_name", "file-name"), u.position(".version", "version"),
		u.position(".url", "backend-url"), u.position(".hash", "hash-value"), u.position(".hash_type", "hash-value"),
		u.position(".requires_python", "requires-python"),
	}})
}

// finishFiles adds the files to the package, each with its domains.
func (g *group) finishFiles() {
	for _, s := range g.files {
		for _, domain := range g.limits(s.domains) {
			markAll(&g.pkg.Position, fmt.Sprintf("index.files[%d]", len(g.pkg.Index.Files)), s.positions)
			f := s.value
			f.Domain = domain
			g.pkg.Index.Files = append(g.pkg.Index.Files, f)
		}
	}
}
