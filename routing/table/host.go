package table

import (
	"cmp"
	"iter"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table/template"
)

// Host returns a host by its normalized name (lower case, no port, no trailing dot), or nil if it isn't served. A default host
// under an owner's former name resolves to the host under the current name.
func (t *Table) Host(name string) *Host {
	h := t.served(name)
	if h != nil {
		return h
	}

	owner, _, ok := t.ownHost(name)
	if !ok || owner == "" {
		return nil
	}
	owner = t.src.CurrentName(owner)
	if owner == "" {
		return nil
	}

	_, rest, _ := strings.Cut(name, ".")
	return t.served(owner + "." + rest)
}

func (t *Table) served(name string) *Host {
	slot := t.hosts.get(nonZero(hashOf(name)))
	if !slot.patterns.ready() {
		return nil
	}
	for h := slot.host; h != nil; h = h.other {
		if h.serves && h.is(name) {
			return h
		}
	}
	return nil
}

// Address returns the gateway's address, or nil. Only the host names in the result are current; its other fields may be outdated. t
// may be nil.
func (t *Table) Address() *catalog.Address {
	if t == nil {
		return nil
	}
	return t.address
}

// HSTS returns [catalog.Domain.HSTS] of the claim that serves a host, or 0. t may be nil.
func (t *Table) HSTS(name string) int64 {
	if t == nil {
		return 0
	}
	h := t.served(name)
	if h == nil {
		return 0
	}
	return h.hsts
}

// HasAddress reports whether the gateway has an address. t may be nil.
func (t *Table) HasAddress() bool { return t.Address().Host() != "" }

// IsAddress reports whether a host is the gateway's current or former address. t may be nil.
func (t *Table) IsAddress(host string) bool { return t.HasAddress() && t.address.Has(host) }

// BaseDomain returns the suffix of the cluster's own hosts.
func (t *Table) BaseDomain() string { return t.base }

// FormerBases returns the base domains that the gateway's address has replaced.
func (t *Table) FormerBases() []string { return t.former }

// ready always returns true. Calling it early loads the data for a search into the CPU's cache
// while the request is prepared.
func (f finder) ready() bool {
	switch {
	case f.rule != nil:
		return f.rule.ready()
	case f.bucket != nil:
		return f.bucket.count|f.bucket.inside[0].count|f.bucket.inside[3].count != 0
	}
	return true
}

// HostKind is the kind of a host name.
type HostKind uint8

// The kinds of hosts.
const (
	CustomHost  HostKind = iota // an owner's domain
	DockerHost                  // OWNER.docker.BASE
	GatewayHost                 // OWNER.gateway.BASE
	StaticHost                  // static.BASE: pixels
	BaseHost                    // BASE: badges, npm install events, the status page
)

// String returns the kind's name.
func (k HostKind) String() string {
	switch k {
	case DockerHost:
		return "docker-host"
	case GatewayHost:
		return "gateway-host"
	case StaticHost:
		return "static-host"
	case BaseHost:
		return "base-host"
	}
	return "custom"
}

// Host is one owner's rules at one host name. It is immutable and safe for
// concurrent use.
type Host struct {
	step       uint64
	serves     bool // the owner may serve this name
	pointsAway bool // it is served, but its name still points to another server
	kind       HostKind
	length     uint8    // length of the name, if it fits into the field "short"
	pixels     int32    // the number of pixels that use the host as their domain
	short      [40]byte // a copy of the name, which avoids a cache miss

	patterns finder // templates, regular expressions and event rules
	more     *hostMore
	name     string
	owner    string
	hsts     int64 // of its domain

	// other is the next owner's host with the same name, sorted by owner. The rules of all claims are compiled in advance, and a
	// flag selects the host that is served.
	other *Host
}

// hostSlot is a host in the hash table. It repeats the host's patterns, so that both are fetched
// from memory at the same time.
type hostSlot struct {
	host     *Host
	patterns finder
}

// is reports whether this is the host's name.
func (h *Host) is(name string) bool {
	if h.length > 0 {
		return string(h.short[:h.length]) == name
	}
	return h.name == name
}

// hostMore holds the data that only a few hosts need.
type hostMore struct {
	// named holds images, collections, Python projects and catch-alls by the hash of their kind and [Rule.key], in the order in
	// which they are tried.
	named  pages[[]*Rule]
	counts [CatchAllRule + 1]int32 // rules in named, by kind

	builtIn pages[int32] // number of packages, by the hash of their [builtInKeys]

	private []privateRegistry // of images that allow private pulls
	stored  int               // number of rules whose images are served with stored credentials
}

// key returns the text by which a rule of [hostMore] is found.
func (r *Rule) key() string { return r.rest.key }

func hashOfKey(k RuleKind, key string) uint64 { return nonZero(mix(uint64(k), hashOf(key))) }

// has reports whether the host has rules of kind k. It doesn't cover the kinds that are stored in h.patterns.
func (h *Host) has(k RuleKind) bool { return h.more != nil && h.more.counts[k] > 0 }

// withKey returns the rules with the given kind and key. After a hash collision, the result also contains other rules.
func (h *Host) withKey(k RuleKind, key string) []*Rule {
	if !h.has(k) {
		return nil
	}
	return h.more.named.get(hashOfKey(k, key))
}

// first returns the first rule with the given kind and key, or nil.
func (h *Host) first(k RuleKind, key string) *Rule {
	for _, r := range h.withKey(k, key) {
		if r.Kind == k && r.key() == key {
			return r
		}
	}
	return nil
}

// catchAll returns the catch-all with the longest prefix of a path, or nil.
func (h *Host) catchAll(path string) *Rule {
	if !h.has(CatchAllRule) {
		return nil
	}

	path = path[:min(len(path), template.MaxLength)] // no prefix is longer
	for {
		slash := strings.LastIndexByte(path, '/')
		if slash < 0 {
			return nil
		}
		r := h.first(CatchAllRule, path[:slash+1])
		if r != nil {
			return r
		}
		path = path[:slash]
	}
}

// Image returns the rule for a repository by its public name: the image with that name, or else
// the most specific collection, or nil.
func (h *Host) Image(publicName string) *Rule {
	image := h.first(ImageRule, publicName)
	if image != nil {
		return image
	}
	return cmp.Or(h.collectionOf(publicName), h.officialImage(publicName))
}

// officialImage returns the rule of an official image of Docker Hub by its long name, such as library/alpine, or nil.
func (h *Host) officialImage(publicName string) *Rule {
	short, ok := strings.CutPrefix(publicName, "library/")
	if !ok || strings.Contains(short, "/") {
		return nil
	}

	rule := h.first(ImageRule, short)
	isOfficial := rule != nil && rule.Package.Image.Registry == "docker.io" && rule.Package.Image.Repository == short
	if !isOfficial {
		return nil
	}
	return rule
}

// collectionOf returns the rule of the collection whose pattern matches an image's name, or nil.
func (h *Host) collectionOf(publicName string) *Rule {
	if !h.has(CollectionRule) {
		return nil
	}

	for end := min(len(publicName), maxImageName); end >= 0; end-- {
		for _, r := range h.withKey(CollectionRule, publicName[:end]) {
			if r.Kind == CollectionRule && r.rest.image.match(publicName) {
				return r
			}
		}
	}
	return nil
}

// HasRoute reports whether a route has exactly this path.
func (h *Host) HasRoute(path string) bool {
	m := new(Match)
	return h.Match(path, "", m) && m.Rule.Kind != CatchAllRule && m.Rule.prefix() == len(path)
}

// HasImages reports whether the host serves images.
func (h *Host) HasImages() bool { return h.has(ImageRule) || h.has(CollectionRule) }

// ServesImages reports whether the host's registry responds to a request. Routes get the paths under /v2/ that
// don't have the form of the OCI distribution API, such as /v2/rocket.tgz. It overwrites m.
func (h *Host) ServesImages(escapedPath, query string, m *Match) bool {
	rest, ok := strings.CutPrefix(escapedPath, "/v2/")
	inAPI := ok || escapedPath == "/v2"
	if !inAPI || !h.HasImages() {
		return false
	}

	if !ok || rest == "" || rest[0] == '_' {
		return true
	}
	for _, part := range []string{"/manifests/", "/blobs/", "/tags/list", "/referrers/"} {
		if strings.Contains(rest, part) {
			return true
		}
	}
	return !h.Match(escapedPath, query, m)
}

// Name returns the host's name.
func (h *Host) Name() string { return h.name }

// Owner returns the owner of the host's rules, or "" for static.BASE and BASE.
func (h *Host) Owner() string { return h.owner }

// Domain returns the name of a custom domain, or "" for other hosts.
func (h *Host) Domain() string {
	if h.kind != CustomHost {
		return ""
	}
	return h.name
}

// PointsHere reports whether clients that look up the host's name reach the gateway, as far as it knows.
func (h *Host) PointsHere() bool { return !h.pointsAway }

// Kind returns the kind of the host's name.
func (h *Host) Kind() HostKind { return h.kind }

// HasPixels reports whether the host serves tracking pixels.
func (h *Host) HasPixels() bool { return h.kind == StaticHost || h.pixels > 0 }

// Python returns the rule of a project by its normalized name (PEP 503), or nil.
func (h *Host) Python(normalizedProject string) *Rule { return h.first(PythonRule, normalizedProject) }

// HasPython reports whether the host serves a Python package index.
func (h *Host) HasPython() bool { return h.has(PythonRule) }

// ServesIndex reports whether the host's Python package index responds to a path, given the rule that [Host.Match] found for it,
// which may be nil. The index returns 404 for missing projects, so that installers try their next index, even if the host has a
// route such as /* or /{version}/{file} for the rest of its paths. Only a route whose own path is below /simple/ takes precedence
// over the index. If that route is a catch-all, it gets only the projects that the index lacks.
func (h *Host) ServesIndex(escapedPath string, matched *Rule) bool {
	if !belowSimple(escapedPath) || !h.HasPython() {
		return false
	}
	if matched == nil || !matched.BelowSimple() {
		return true
	}
	if matched.Kind != CatchAllRule {
		return false
	}

	project := projectIn(escapedPath)
	return project == "" || h.Python(project) != nil
}

// BelowSimple reports whether all paths of a route belong to a Python package index.
func (r *Rule) BelowSimple() bool {
	if r.Route == nil {
		return false
	}
	if belowSimple(r.Route.IncomingPath) {
		return true
	}
	return r.Kind == RegexpRule && belowSimple(r.pattern.beginning())
}

// belowSimple reports whether a path belongs to a Python package index (PEP 503).
func belowSimple(path string) bool {
	return path == "/simple" || strings.HasPrefix(path, "/simple/")
}

// projectIn returns the normalized name of the project in a path of the package index, or "" for
// the index itself.
func projectIn(escapedPath string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(escapedPath, "/simple"), "/"), "/")
	if decoded, err := url.PathUnescape(name); err == nil {
		name = decoded
	}
	return catalog.NormalizePythonProject(name)
}

// PythonProjects yields the host's Python projects, sorted by name.
func (h *Host) PythonProjects() iter.Seq[*Rule] {
	var projects []*Rule
	h.allNamed(PythonRule, func(r *Rule) bool {
		if h.Python(r.key()) == r {
			projects = append(projects, r)
		}
		return true
	})
	slices.SortFunc(projects, func(a, b *Rule) int { return strings.Compare(a.key(), b.key()) })
	return slices.Values(projects)
}

// allNamed calls yield with each rule of a kind in [hostMore], in no order, until it returns false.
func (h *Host) allNamed(k RuleKind, yield func(*Rule) bool) bool {
	return !h.has(k) || h.more.named.all(func(_ uint64, rules []*Rule) bool {
		return !slices.ContainsFunc(rules, func(r *Rule) bool { return r.Kind == k && !yield(r) })
	})
}

// rules calls yield with each rule that [Host.Match] tries, in no order, until it returns false.
func (h *Host) rules(yield func(*Rule) bool) bool {
	return h.patterns.all(func(r *patternRule) bool { return yield(&r.Rule) }) && h.allNamed(CatchAllRule, yield)
}

// empty reports whether the host has no content left.
func (h *Host) empty() bool {
	hasNamed := h.more != nil && h.more.named.n > 0
	hasRules := hasNamed || h.patterns != (finder{})
	hasContent := hasRules || h.hasBuiltIns() || h.pixels != 0
	isServedDomain := h.kind == CustomHost && h.serves
	alwaysExists := h.kind == StaticHost || h.kind == BaseHost
	return !hasContent && !isServedDomain && !alwaysExists
}
