// Package draft shows how a new or edited package would behave before it is saved: which rules would be selected, and whether its
// origins have the content.
//
// Nothing is simulated. The rules are compiled into a separate routing table, and origins are
// requested by the same handlers that serve downloads, with the same restriction to public
// addresses. Nothing is recorded.
package draft

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
)

// Server is a handler of downloads, for images or package indexes.
type Server interface {
	ServeHTTP(w http.ResponseWriter, r *http.Request, host *table.Host, record table.RecordFunc)
}

// Index is the handler of package indexes.
type Index interface {
	Server
	Files(ctx context.Context, p *catalog.Package) ([]python.File, error)
}

// Origins checks the origins of packages.
type Origins struct {
	Images  Server
	Python  Index
	Gateway *routing.Previewer
	Client  *origin.Client // for files
}

// Finding is the result of checking one origin.
type Finding struct {
	Origin string // host[:port]
	Asked  string // requested path or image
	Found  bool
	Unsure bool   // it wasn't found, but clients may get it: from their network, or with their credentials
	Text   string // a sentence

	// IsPassedOn is true if the gateway answers with success although it wasn't found, and clients get nothing that they can use.
	IsPassedOn bool

	IsMissing bool // the server has answered 404 or 410
}

// Check checks whether the origins of a package have its content. sample is the tag or digest of an image, the
// version of a Python project, or the path of a file. If it is empty, any tag or version is sufficient, and only files whose routes
// have no variables are checked. It returns nothing for packages without an origin. Errors: [catalog.Refusal].
func (o *Origins) Check(ctx context.Context, p *catalog.Package, sample string) ([]Finding, error) {
	servesNoFiles := p.Type == catalog.NPM || p.Type == catalog.Hackage || p.Type == catalog.Event
	listsOwnFiles := p.Index != nil && p.Index.RepositoryURL == ""
	if listsOwnFiles {
		if f := o.withFiles(ctx, Finding{Origin: p.Name, Asked: p.Index.Project}, p, sample); !f.Found && sample != "" {
			return []Finding{f}, nil
		}
	}
	if servesNoFiles || listsOwnFiles {
		return nil, nil
	}
	routes, host, err := isolated(p)
	if err != nil || host == nil {
		return nil, err
	}
	ctx, cancel := bounded(origin.IgnoreFailures(ctx)) // the package may never be saved
	defer cancel()
	var list []Finding
	switch p.Type {
	case catalog.Docker:
		list = append(list, o.image(ctx, host, p, sample))
	case catalog.Python:
		list = append(list, o.project(ctx, host, p, sample))
	default:
		return o.files(ctx, routes, host, p, sample), nil
	}
	for _, m := range mirrored(p) {
		found, err := o.Check(ctx, m, sample)
		if err != nil {
			return nil, err
		}
		list = append(list, found...)
	}
	return list, nil
}

// mirrored returns one copy of an image or Python package for each of its mirrors, with that mirror as the only origin.
func mirrored(p *catalog.Package) (list []*catalog.Package) {
	if p.Image != nil {
		for _, m := range p.Image.Mirrors {
			registry, repository, _ := strings.Cut(m.Origin, "/")
			list = append(list, &catalog.Package{Owner: p.Owner, Name: p.Name, Type: p.Type, Image: &catalog.Image{
				Name: p.Image.PublicName(), Registry: registry, Repository: cmp.Or(repository, p.Image.Repository), PlainHTTP: p.Image.PlainHTTP,
			}})
		}
		return list
	}
	for _, m := range p.Index.Mirrors {
		list = append(list, &catalog.Package{Owner: p.Owner, Name: p.Name, Type: p.Type, Index: &catalog.PythonProject{
			Project: p.Index.Project, RepositoryURL: m.Origin, PlainHTTP: p.Index.PlainHTTP,
		}})
	}
	return list
}

// answer is a response of which only the beginning is kept in memory.
type answer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

const maxAnswer = 64 << 10

func (a *answer) Header() http.Header { return a.header }

func (a *answer) WriteHeader(status int) {
	a.status = cmp.Or(a.status, status)
}

func (a *answer) Write(b []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	a.body.Write(b[:min(len(b), max(0, maxAnswer-a.body.Len()))])
	return len(b), nil
}

// ask sends a request to a handler like a client.
func ask(ctx context.Context, s Server, host *table.Host, method, path string, header http.Header) (a *answer) {
	a = &answer{header: http.Header{}}
	r, err := http.NewRequestWithContext(ctx, method, "http://"+host.Name()+path, nil)
	if err != nil {
		a.status = http.StatusNotFound // the path is invalid
		return a
	}
	r.Header = header
	defer func() {
		// Handlers abort incomplete responses with this panic.
		if v := recover(); v != nil && v != http.ErrAbortHandler { //nolint:errorlint // a sentinel that is never wrapped
			panic(v)
		}
	}()
	s.ServeHTTP(a, r, host, func(*table.Rule, func(*event.Event)) {})
	return a
}

func (o *Origins) image(ctx context.Context, host *table.Host, p *catalog.Package, reference string) Finding {
	f := Finding{Origin: p.Image.Registry, Asked: p.Image.Repository}
	method, path := http.MethodGet, "/v2/"+p.Image.PublicName()+"/tags/list"
	if reference != "" {
		method, path = http.MethodHead, "/v2/"+p.Image.PublicName()+"/manifests/"+url.PathEscape(reference)
		f.Asked += ":" + reference
		if strings.Contains(reference, ":") {
			f.Asked = p.Image.Repository + "@" + reference
		}
	}
	a := ask(ctx, o.Images, host, method, path, http.Header{"Accept": {container.AnyManifest()}, "User-Agent": {origin.CheckAgent}})
	if a.status >= 300 && a.status < 400 {
		return o.follow(ctx, f, a.header.Get("Location"), false)
	}
	if a.status >= http.StatusInternalServerError && method == http.MethodHead {
		// Responses to HEAD have no body with the reason.
		a = ask(ctx, o.Images, host, http.MethodGet, path, http.Header{"Accept": {container.AnyManifest()}, "User-Agent": {origin.CheckAgent}})
	}

	mayBePrivate := p.Image.MayNeedCredentials()
	switch {
	case a.status == http.StatusOK && strings.HasPrefix(a.header.Get("Content-Type"), "text/html"):
		f.IsPassedOn, f.Text = true, webPage
	case a.status == http.StatusOK:
		f.Found = true
		f.Text = "Image found."
		var list struct{ Tags []string }
		if reference == "" && json.Unmarshal(a.body.Bytes(), &list) == nil && len(list.Tags) > 0 {
			f.Text = "Image found, with the tag " + list.Tags[len(list.Tags)-1] + "."
		}
	case a.status == http.StatusNotFound && reference != "":
		f.Unsure = mayBePrivate // some registries hide private images with 404
		f.Text = "The registry has no image with this name and tag. Check both."
	case a.status == http.StatusNotFound:
		f.Text = "The registry has no image with this name."
	case a.status == http.StatusUnauthorized || a.status == http.StatusForbidden:
		f.Unsure = mayBePrivate
		f.Text = "The registry requires credentials: the image is private, or its name is wrong."
	case a.status == http.StatusTooManyRequests:
		f.Text = "The registry’s rate limit is reached. Try again later."
	default:
		f.Text = sentence(words(a), "The registry sent an unexpected response.")
	}
	return f
}

// words returns the message of a registry's error (OCI distribution specification, "error codes").
func words(a *answer) string {
	var body struct {
		Errors []struct{ Message string }
	}
	if json.Unmarshal(a.body.Bytes(), &body) != nil || len(body.Errors) == 0 {
		return ""
	}
	return body.Errors[0].Message
}

func sentence(s, otherwise string) string {
	return cmp.Or(text.Sentence(s), otherwise)
}

func (o *Origins) project(ctx context.Context, host *table.Host, p *catalog.Package, sample string) Finding {
	f := Finding{Origin: origin.HostOf(p.Index.RepositoryURL), Asked: p.Index.Project}
	a := ask(ctx, o.Python, host, http.MethodGet, "/simple/"+p.Index.Project+"/",
		http.Header{"Accept": {"application/vnd.pypi.simple.v1+json"}, "User-Agent": {origin.CheckAgent}})
	switch a.status {
	case http.StatusOK:
		return o.withFiles(ctx, f, p, sample)
	case http.StatusNotFound:
		f.Text = "The index has no project with this name."
	default:
		// The handler would only say to try again later. Here the user needs the reason.
		return o.follow(ctx, f, p.Index.RepositoryURL+p.Index.Project+"/", true)
	}
	return f
}

// withFiles completes the finding about a Python project whose page is served: it must list a file, and one of the
// given version unless that is empty.
func (o *Origins) withFiles(ctx context.Context, f Finding, p *catalog.Package, version string) Finding {
	files, err := o.Python.Files(ctx, p)
	hasVersion := func(file python.File) bool { return versioning.Covers(p, version, file.Version) }

	switch {
	case err != nil:
		f.Unsure, f.Text = true, "The project’s files can’t be read at the moment."
	case len(files) == 0:
		f.IsPassedOn, f.Text = true, "The page lists no files of this project. Check that the URL is that of a package index, not of a website."
	case version == "" && !slices.ContainsFunc(files, func(file python.File) bool { return !file.Yanked }):
		f.IsPassedOn, f.Text = true, "All files of the project are yanked or withdrawn."
	case version != "" && !slices.ContainsFunc(files, hasVersion):
		f.IsPassedOn, f.Text = true, "The project has no version "+version+"."
	default:
		f.Found, f.Text = true, "Project found."
	}
	return f
}

// files requests the sample's file from each of its origins. Without a sample, it requests the files whose routes
// have no variables.
func (o *Origins) files(ctx context.Context, routes *table.Table, host *table.Host, p *catalog.Package, sample string) []Finding {
	var paths []string
	if sample != "" {
		paths = append(paths, sample)
	} else {
		for i := range p.Routes {
			if r := &p.Routes[i]; r.OutgoingURL != nil && (r.Kind == "" || r.Kind == catalog.TemplateRoute) && !strings.Contains(r.IncomingPath, "{") {
				paths = append(paths, r.IncomingPath)
			}
		}
	}
	var out []Finding
	for _, path := range paths[:min(len(paths), maxFiles)] {
		e := o.Gateway.Explain(ctx, routes, routing.Question{Method: http.MethodGet, URL: "https://" + host.Name() + path, IsDraft: true})
		switch {
		case e.Package == nil:
			out = append(out, Finding{Asked: path, Text: "No route matches this path."})
		case e.Fails:
			out = append(out, Finding{Asked: path, Text: e.Failure})
		}

		for _, location := range e.Locations {
			out = append(out, o.follow(ctx, Finding{Origin: origin.HostOf(location), Asked: location}, location, !namesProgram(location)))
		}
	}
	return out
}

const (
	maxFiles = 5

	webPage = "The server answers with a web page instead."
)

// follow requests a URL and follows redirects. mayBePage says whether a web page can be what was asked for.
func (o *Origins) follow(ctx context.Context, f Finding, address string, mayBePage bool) Finding {
	a, err := o.Client.Check(ctx, address)
	f.Unsure = errors.Is(err, origin.ErrPrivateAddress) || a.Status == http.StatusUnauthorized || a.Temporary && !a.Limited

	switch {
	case errors.Is(err, origin.ErrPrivateAddress):
		f.Text = "The server has a private IP address, and the gateway connects only to public ones."
	case errors.Is(err, origin.ErrUnresolved):
		f.Text = "The gateway can’t look up this host. If only your proxy can, an operator has to allow it with --allow-private-origins."
	case errors.Is(err, origin.ErrTimeout), errors.Is(err, context.DeadlineExceeded), ctx.Err() != nil && err != nil:
		f.Unsure, f.Text = true, "The server didn’t respond in time."
	case errors.Is(err, origin.ErrBadRedirect):
		f.Text = "The server redirects too often, or to an invalid URL."
	case err != nil:
		f.Text = "The request failed: connect to " + origin.HostOf(address) + ": " + err.Error() + "."
	case a.Silent:
		f.Text = "The server redirects to " + cmp.Or(a.Host, "a URL") + ", which doesn’t respond."
	case a.Status == 0:
		f.Text = "The server redirects too often, or to a URL that the gateway can’t follow."
	case a.Served() && !mayBePage && a.IsPage && o.beginsWith(ctx, address, "<"):
		f.IsPassedOn, f.Text = true, webPage
	case a.Served() && a.IsJSON && namesProgram(address) && o.beginsWith(ctx, address, "{"):
		f.IsPassedOn, f.Text = true, "The server answers with JSON instead."
	case a.Served():
		f.Found, f.Text = true, "File found."
	case a.Limited:
		f.Text = "The server’s rate limit or quota is exceeded."
	case a.Missing():
		f.IsMissing, f.Text = true, "The server has no file at this URL."
	case a.Withheld() && (a.Status == http.StatusUnauthorized || a.Status == http.StatusForbidden):
		f.Text = "The server denies access without credentials."
	default:
		f.Text = fmt.Sprintf("The server responded with status %d.", a.Status)
	}
	return f
}

// beginsWith reports whether the content at an address begins with a text, after any spaces. Some hosts label all their files wrongly.
func (o *Origins) beginsWith(ctx context.Context, address, prefix string) bool {
	const size = 512
	resp, err := o.Client.GetUncounted(ctx, address, http.Header{"Range": {fmt.Sprintf("bytes=0-%d", size-1)}})
	if err != nil {
		return false
	}
	defer resp.Body.Close()

	head, _ := io.ReadAll(io.LimitReader(resp.Body, size)) // a part is enough
	return strings.HasPrefix(strings.TrimLeft(string(head), "\uFEFF \t\r\n"), prefix)
}
