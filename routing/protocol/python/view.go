package python

import (
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
)

// snapshot is an origin's response for a project: either its page, or the fact that the project doesn't exist. It is immutable
// except for its views.
type snapshot struct {
	page    *page
	size    int64 // of page, in bytes
	missing bool  // the origin has no such project; page is empty

	position   int    // of the package index that responded
	host       string // of that index
	validators origin.Validators

	// Set if page is a mirror's page with the files that only the project's own index has. See [Handler.fetchComplete].
	mirrored, own *snapshot

	mu    sync.Mutex
	views map[viewKey]*view // guarded by mu
}

// viewKey identifies a view by its package. It also includes the host if the catalog limits some of the package's files to one
// host.
type viewKey struct {
	pkg  *catalog.Package // compared by pointer, because every change creates a new Package
	host string           // "" if the files are the same on all hosts
}

// maxViews limits the cached views of a page. If there are more, most of them belong to outdated copies of packages.
const maxViews = 8

// view returns the page that the given package serves on the given host, based on this snapshot.
func (s *snapshot) view(pkg *catalog.Package, host string) *view {
	key := viewKey{pkg: pkg}
	for i := range pkg.Index.Files {
		if pkg.Index.Files[i].Domain != "" {
			key.host = host
			break
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if v, ok := s.views[key]; ok {
		return v
	}

	if s.views == nil || len(s.views) == maxViews {
		s.views = map[viewKey]*view{}
	}
	v := newView(s.page, pkg.Index, host).withdraw(pkg)
	s.views[key] = v
	return v
}

// bytes returns the approximate memory of the snapshot and its views.
func (s *snapshot) bytes() int64 {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.size
	for _, v := range s.views {
		n += 256 + 64*int64(len(v.page.Files)) + v.rendered.Load()
	}
	return n
}

// view is the page of a package on a host: the files of its origin's page and those in the catalog,
// which take precedence. It is rendered at the first request. It is safe for concurrent use.
type view struct {
	page   page
	byName map[string]*file

	json, html lazyBody
	rendered   atomic.Int64 // bytes of both
}

// lazyBody is a body that is rendered at the first request.
type lazyBody struct {
	once sync.Once
	body *body
}

// newView merges a page with the files in the catalog for a host.
func newView(p *page, index *catalog.PythonProject, host string) *view {
	v := &view{page: *p, byName: make(map[string]*file, len(p.Files)+len(index.Files))}
	v.page.Name = index.Project
	v.page.Versions = slices.Clip(p.Versions)

	names := make([]string, 0, len(p.Files)+len(index.Files)) // in the order of the page
	add := func(f *file) {
		if v.byName[f.Name] == nil {
			names = append(names, f.Name)
		}
		v.byName[f.Name] = f
	}
	for _, f := range p.Files {
		add(f)
	}

	hostSpecific := map[string]bool{} // by name; a file for this host takes precedence over a file for all hosts
	for i := range index.Files {
		named := &index.Files[i]
		forOtherHost := named.Domain != "" && named.Domain != host
		overridden := named.Domain == "" && hostSpecific[named.FileName]
		if forOtherHost || overridden {
			continue
		}
		f, ok := namedFile(named, index.Project)
		if !ok {
			continue
		}

		add(f)
		hostSpecific[f.Name] = named.Domain != ""
		if p.Versions != nil && !slices.Contains(v.page.Versions, named.Version) {
			v.page.Versions = append(v.page.Versions, named.Version)
		}
	}

	v.page.Files = make([]*file, len(names))
	for i, name := range names {
		v.page.Files[i] = v.byName[name]
	}

	// API version 1.1 requires the list of versions and every file's size (PEP 700). Old origins, HTML pages and files in the
	// catalog don't provide them, so declare version 1.0 if any are missing. Known values are still included, because clients
	// ignore unexpected keys.
	if p.Versions == nil || slices.ContainsFunc(v.page.Files, func(f *file) bool { return f.Size == nil }) {
		v.page.Meta.APIVersion = "1.0"
	}
	return v
}

// namedFile converts a file that the catalog lists. Unlike an origin's file, it needn't be named like a distribution.
func namedFile(named *catalog.PythonFile, project string) (*file, bool) {
	u, err := url.Parse(named.URL)
	if err != nil {
		return nil, false
	}
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	if !isHTTP || u.Host == "" {
		return nil, false
	}

	f := &file{
		Name:           named.FileName,
		URL:            named.URL,
		Hashes:         hashes{}.with(named.HashType + "=" + named.Hash),
		RequiresPython: named.RequiresPython,
		GPGSig:         named.GPGSig,
		UploadTime:     named.UploadTime,
		host:           u.Host,
		dist:           parseFileName(named.FileName, project),
	}
	f.dist.version = named.Version // specified, not derived from the name
	return f, true
}

// body returns the page in a format.
func (v *view) body(f format) *body {
	lazy, render := &v.html, renderHTML
	if f == jsonV1 {
		lazy, render = &v.json, renderJSON
	}
	lazy.once.Do(func() {
		lazy.body = newBody(render(&v.page))
		v.rendered.Add(lazy.body.bytes())
	})
	return lazy.body
}

// target is the URL to which a request for a file is redirected.
type target struct {
	url  string
	file *file
	own  bool // the file itself, not its metadata or signature
}

// target returns the target for a name below a project's page: a file, its core metadata (PEP 658)
// or its signature (PEP 503). It returns nil if there is no such file.
func (v *view) target(name string) *target {
	if f, ok := v.byName[name]; ok {
		return &target{url: f.URL, file: f, own: true}
	}

	if stem, ok := strings.CutSuffix(name, ".metadata"); ok {
		if f, ok := v.byName[stem]; ok && f.Metadata != nil {
			return companion(f, ".metadata")
		}
	}
	if stem, ok := strings.CutSuffix(name, ".asc"); ok {
		if f, ok := v.byName[stem]; ok && f.mayBeSigned() {
			return companion(f, ".asc")
		}
	}
	return nil
}

// listedTarget is [view.target] for the files that the catalog lists. It converts only the entries that may be meant, because a
// project can have thousands.
func listedTarget(pkg *catalog.Package, host, name string) *target {
	index := *pkg.Index
	index.Files = nil
	for i := range pkg.Index.Files {
		if strings.HasPrefix(name, pkg.Index.Files[i].FileName) { // the name may have a suffix
			index.Files = append(index.Files, pkg.Index.Files[i])
		}
	}
	return newView(&page{}, &index, host).withdraw(pkg).target(name)
}

// mayBeSigned reports whether a file may have a signature. Indexes may omit whether one exists (PEP 503).
func (f *file) mayBeSigned() bool { return f.GPGSig == nil || *f.GPGSig }

// companion returns the target with a suffix appended to a file's URL. The suffix belongs to the
// path; a query, for example of a signed URL, follows it.
func companion(f *file, ending string) *target {
	path, query, found := strings.Cut(f.URL, "?")
	path += ending
	if found {
		path += "?" + query
	}
	return &target{url: path, file: f}
}

// describe fills an event with the data in a file's name. A wheel's platform takes precedence over the client's platform, because
// the client may be a mirror that runs on a different platform. If the file isn't specific to one platform, the client's platform
// is kept.
func (t *target) describe(e *event.Event) {
	d := t.file.dist
	e.OriginHost = t.file.host
	e.Version = d.version
	e.Type = event.IndexFetch
	if t.own {
		e.Type = event.BinaryDownload
		e.Digest = strings.Replace(t.file.Hashes.preferred(), "=", ":", 1)
	}

	platform, arch := d.system()
	if platform != "" {
		e.Platform, e.Arch = platform, arch
	}

	for _, v := range []event.Variable{ // by name, ascending
		{Name: "abi_tag", Value: d.abi},
		{Name: "build_tag", Value: d.build},
		{Name: "distribution", Value: d.kind},
		{Name: "filename", Value: t.file.Name},
		{Name: "platform_tag", Value: d.platform},
		{Name: "python_tag", Value: d.python},
	} {
		if v.Value != "" {
			e.Variables = append(e.Variables, v)
		}
	}
}
