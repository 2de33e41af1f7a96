package routing

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/protocol/apt"
	"github.com/tallygate/tallygate/routing/protocol/install"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

// How long an installer waits for the leader: to read a project for the first time, to look for a new release,
// and to download a file for its digest.
const (
	firstListWait = 10 * time.Second
	listWait      = 2 * time.Second
	digestWait    = 20 * time.Second
)

// shellOf returns the language of the script at a path.
func shellOf(path string) (sh install.Shell, ok bool) {
	if strings.HasSuffix(path, ".ps1") {
		return install.PowerShell, true
	}
	return install.Sh, strings.HasSuffix(path, ".sh")
}

// installer serves the three requests of an installation at one path: the script, its question which file
// to install, and the download.
func (g *Gateway) installer(rq *request, p *catalog.Package) {
	rq.kind = kindInstaller
	if m := rq.r.Method; m != http.MethodGet && m != http.MethodHead {
		rq.notAllowed("GET, HEAD")
		return
	}
	query, _ := url.ParseQuery(rq.query) // the valid parameters
	self := rq.url(rq.path)
	if !query.Has("system") {
		sh, _ := shellOf(rq.path)
		rq.text(http.StatusOK, strings.TrimSuffix(string(install.Script(sh, install.Params{Name: p.Name, Program: p.Installer.Program, URL: self})), "\n"))
		return
	}
	system, err := install.ParseSystem(query.Get("system"))
	var found installable
	if err == nil {
		found, err = g.installable(rq, p, query.Get("version"), system)
	}
	switch {
	case !query.Has("file") && err != nil:
		rq.text(http.StatusOK, strings.TrimSpace(string(install.Answer{Error: err.Error()}.Text()))) // wget discards the text of errors
	case !query.Has("file"):
		download := url.Values{"system": {system.String()}, "version": {found.known.Version(found.release.Tag)}, "file": {found.file.Name}}
		answer := install.Answer{Version: found.release.Version(), URL: self + "?" + download.Encode(), File: found.file.Name, SHA256: found.file.SHA256}
		rq.text(http.StatusOK, strings.TrimSpace(string(answer.Text())))
	case err != nil:
		rq.text(http.StatusGone, err.Error())
	case found.file.Name != query.Get("file"):
		rq.text(http.StatusGone, "The installer uses another file by now. Run it again.")
	default:
		g.sendFile(rq, found.known, found.release, found.file, system)
	}
}

// installable is a file with a digest.
type installable struct {
	known   releases.Known
	release *releases.Release
	file    *releases.File
}

// installable returns the file to install. The error is for the person who installs.
func (g *Gateway) installable(rq *request, p *catalog.Package, version string, system install.System) (found installable, err error) {
	ctx, lists := rq.r.Context(), g.opts.Releases
	k := lists.Of(p)[0]
	if k.Project == "" {
		return found, releases.Refusal(p.Name + " has no route to releases on GitHub, GitLab, Gitea or Forgejo. Tell its maintainers.")
	}
	wait := listWait
	if k.List == nil {
		wait = firstListWait
	}
	_ = lists.Ask(ctx, releases.Question{Project: k.Project, Urgent: true}, wait) // an older list is better than none
	for attempt := range 2 {
		if k.List = lists.List(k.Project); k.List == nil {
			return found, releases.Refusal("The releases of " + p.Name + " can't be read at the moment. Try again later, or download a file from " + k.Project.Page())
		}
		found.known = k
		if found.release, found.file, err = k.Installable(version, system); err != nil || found.file.SHA256 != "" {
			return found, err
		}
		if attempt == 0 {
			_ = lists.Ask(ctx, releases.Question{Project: k.Project, Tag: found.release.Tag, File: found.file.Name}, digestWait)
		}
	}
	return found, errNoDigest
}

var errNoDigest = errors.New("the checksum of the file isn't known yet; try again in a minute")

// sendFile redirects to a released file, and records one download. If a route of the package leads to the file, its
// failover origins and mirrors apply.
func (g *Gateway) sendFile(rq *request, k releases.Known, r *releases.Release, f *releases.File, system install.System) {
	location, path := k.Project.URL(r, f), "/"+url.PathEscape(f.Name)
	rule := &table.Rule{Package: k.Package, Route: new(catalog.Route)}
	for i := range k.Package.Routes {
		route := &k.Package.Routes[i]
		at, query, _ := strings.Cut(releases.PathOf(route, location), "?")
		if at == "" || !rq.host.Match(at, query, &rq.match) || rq.match.Rule.Package.ID != k.Package.ID || rq.match.Rule.Route.ID != route.ID {
			continue
		}
		if chosen, _, err := g.choose(rq); err == nil {
			location, path = chosen, at
			break
		}
	}
	rq.match.Rule = rule
	g.sendTo(rq, location)
	rq.record(rule, func(e *event.Event) {
		e.Type, e.Status, e.Path, e.Version = event.BinaryDownload, rq.status, path, k.Version(r.Tag)
		if u, err := url.Parse(location); err == nil {
			e.OriginHost = u.Host
		}
		variables.SetPlatform(e, system.OS+"-"+system.Arch)
	})
}

// url returns the URL of a path on the host that the client asked.
func (rq *clientRequest) url(path string) string {
	if rq.client.Secure {
		return "https://" + rq.client.Authority + path
	}
	return "http://" + rq.client.Authority + path
}

// packageRevision matches what distributions add to a version: 1.4.2-1, 1.4.2-1.el9, 1.4.2-r0.
var packageRevision = regexp.MustCompile(`-r?[0-9].*$`)

// refusesWithdrawn responds if a redirect to a location would download a withdrawn version, and reports whether
// it did. That is whatever would count as this version, and whatever belongs to its release.
func (rq *request) refusesWithdrawn(location string) bool {
	m := &rq.match
	p := m.Rule.Package
	if p == nil || len(p.Withdrawn) == 0 || rq.kind == kindCheck {
		return false
	}
	_, tag, _ := releases.Locate(location)
	_, tagged := releases.SplitTag(tag)
	e, file := &event.Event{Type: event.BinaryDownload, Package: p.Name}, m.File(rq.path, location)
	rq.setCaptures(e, m, file)
	w := p.Withdrawal(tagged)
	if m.Rule.Kind != table.CatchAllRule || rq.asksForArtifact(e, file.Path) { // not the manual of this version
		w = cmp.Or(w, p.Withdrawal(e.Version), p.Withdrawal(packageRevision.ReplaceAllString(e.Version, "")))
		for folder := range strings.SplitSeq(path.Dir(file.Path), "/") {
			if file.Chosen && !slices.ContainsFunc(m.Vars, func(v table.Var) bool { return v.Name == variables.Version }) {
				w = cmp.Or(w, p.Withdrawal(folder))
			}
		}
	}
	if w == nil {
		return false
	}
	message := releases.Withdrawn(p, w)
	if _, script := shellOf(rq.path); !script && !strings.Contains(first(rq.r.Header["Accept"]), "text/html") {
		message = "# " + message // curl without -f may still pass it to a shell
	}
	rq.text(http.StatusGone, message)
	return true
}

// apt serves the apt repository of some packages. Only their .deb files are recorded.
func (g *Gateway) apt(rq *request, packages []*catalog.Package) {
	rq.kind = kindApt
	if m := rq.r.Method; m != http.MethodGet && m != http.MethodHead {
		rq.notAllowed("GET, HEAD")
		return
	}
	below := strings.TrimPrefix(rq.path, "/apt/")
	if m := apt.PoolPath.FindStringSubmatch(below); m != nil {
		g.sendDeb(rq, packages, m[1], m[2])
	} else if index, err := g.opts.Apt.Index(rq.host.Owner(), rq.host.Domain()); err != nil || index.Date.IsZero() {
		rq.text(http.StatusServiceUnavailable, "This apt repository isn't ready: it needs keys, and a release with .deb files. Its maintainers see more on the package's page.")
	} else if text, ok := index.File(below, rq.url("/apt/")); ok {
		rq.plain(http.StatusOK, text)
	} else {
		rq.text(http.StatusNotFound, "This apt repository has no such file.")
	}
}

// sendDeb redirects to the file with a digest. It doesn't ask the index, which clients keep and the leader may not
// have updated yet.
func (g *Gateway) sendDeb(rq *request, packages []*catalog.Package, sha256, arch string) {
	refusal := "This file was replaced or deleted. Run apt update."
	for _, p := range packages {
		k := g.opts.Releases.Of(p)[0]
		for _, r := range k.Releases() {
			for i := range r.Files {
				if f := &r.Files[i]; f.SHA256 != sha256 || f.Gone || k.HeldBack(r, f) {
					continue
				}
				w := k.Withdrawal(r)
				if w == nil {
					g.sendFile(rq, k, r, &r.Files[i], install.System{OS: "linux", Arch: arch})
					return
				}
				refusal = releases.Withdrawn(p, w)
			}
		}
	}
	rq.text(http.StatusGone, refusal)
}
