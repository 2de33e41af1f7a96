package document

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

// sections are the top-level keys of a file.
var sections = []string{"owner", "organizations", "users", "packages", "domains", "pixels", "collections", "networks", "exclusions"}

const isManifest, applyAsManifest = "this is a gateway manifest, not a catalog file", "apply it with --format manifest"

// Parse reads a catalog file. The document is never nil, and contains all valid entries. The
// returned errors are also in its Problems, ordered by position. name is only used in messages.
func Parse(name string, data []byte) (*Document, []*Problem) {
	doc := ParseFiles(File{Name: name, Data: data})
	return doc, doc.Problems
}

type parser struct {
	doc   *Document
	r     *syntax.Reader
	lines map[string]int // of the top-level keys of the current document
	paths pathCache

	number int       // of the current document
	owner  string    // of its entries without one
	owners []*string // of its packages, domains, pixels, collections and exclusions
}

// readEntry reads a value below a top-level key.
func (p *parser) readEntry(e syntax.Entry) {
	if e.Document != p.number {
		p.endDocument()
		p.number = e.Document
	}

	key := e.Key.Value
	if strings.HasPrefix(key, "x-") {
		return // for anchors and comments
	}

	// Each element of a list is an entry. Errors about the key are reported for the first only.
	isFirst := e.Index <= 0
	line, seen := p.lines[key]
	if seen && line != e.Key.Line {
		if isFirst {
			p.r.At(e.Key, key, fmt.Sprintf("this key is already in line %d", line), "put all entries below one of them")
		}
		return
	}
	p.lines[key] = e.Key.Line

	read := p.reader(key)
	switch {
	case key == "owner":
		p.owner = p.r.Text(syntax.Follow(e.Value), key)
	case read != nil:
		p.readElement(e, read)
	case isFirst && key == "rules":
		p.r.At(e.Key, key, isManifest, applyAsManifest)
	case isFirst:
		p.r.At(e.Key, key, fmt.Sprintf("unknown key %q", key), syntax.DidYouMean(key, sections))
	}
}

// readElement reads an element of a section, or reports that the section isn't a list.
func (p *parser) readElement(e syntax.Entry, read func(*syntax.Mapping)) {
	section := e.Key.Value
	p.doc.sections[section] = true

	value := syntax.Follow(e.Value)
	if e.Index < 0 {
		if !syntax.IsNull(value) && !syntax.IsList(value) {
			p.r.At(value, section, "expected a list of "+section, "put each on its own line, starting with \"- \"")
		}
		return
	}

	m := p.r.Mapping(value, e.Path)
	if m != nil {
		read(m)
	}
}

// reader returns the function that reads the elements of a section, or nil for another key.
func (p *parser) reader(key string) func(*syntax.Mapping) {
	switch key {
	case "organizations":
		return p.organization
	case "users":
		return p.user
	case "packages":
		return p.pkg
	case "domains":
		return p.domain
	case "pixels":
		return p.pixel
	case "collections":
		return p.collection
	case "networks":
		return p.network
	case "exclusions":
		return p.exclusion
	}
	return nil
}

// endDocument sets the document's owner for entries that have none. It is called at the end,
// because "owner" may follow them.
func (p *parser) endDocument() {
	for _, owner := range p.owners {
		*owner = cmp.Or(*owner, p.owner)
	}

	p.owner = ""
	p.owners = nil
	clear(p.lines)
}

// keyCorrections maps common mistakes to the correct keys.
var keyCorrections = map[string]string{
	"registry": "backend_registry", "backend_domain": "backend_registry", "repository": "repository_name",
	"domain": "domains", "public_domain": "domains", "index_url": "repository_url",
	"path": "incoming_path", "from": "incoming_path", "to": "outgoing_url", "url": "outgoing_url",
	"target": "outgoing_url", "status": "redirect_status", "failover": "failover_origins",
	"tokens": "access_tokens", "summary": "short_description", "description": "short_description",
	"homepage": "website", "email": "billing_email", "overrides": "variable_overrides", "admin": "operator",
	"rule_id": "id", "filename": "file_name", "sha256": "hash", "user": "username", "name": "username", "users": "members",
}

// CanonicalDomain returns the canonical form of a domain name in a file. An invalid name is returned unchanged,
// so that the catalog reports the reason.
func CanonicalDomain(name string) string {
	if c, err := catalog.CanonicalDomain(strings.ToLower(name)); err == nil {
		return c
	}
	return name
}
