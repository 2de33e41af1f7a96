package routing

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/protocol/install"
	"github.com/tallygate/tallygate/routing/protocol/repository"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

// isRepository reports whether a request is for the host's apt or rpm repository.
func isRepository(rq *request) bool { return rq.repositoryPackages() != nil }

// repositoryPackages returns the packages of the repository that a request is for, or nil. It
// caches them, because the lookup allocates.
func (rq *request) repositoryPackages() []*catalog.Package {
	if rq.inRepository == nil {
		rq.inRepository = rq.table.Repository(rq.host, rq.path, rq.match.Rule)
	}
	return rq.inRepository
}

// repositoryKinds maps each type of repository to the kind of its requests, and to the command that refreshes a client's index.
var repositoryKinds = map[catalog.Repository]struct {
	kind    kind
	refresh string
}{
	catalog.Apt: {kindApt, "apt update"},
	catalog.RPM: {kindRPM, "dnf makecache --refresh, or zypper refresh"},
}

// serveRepository serves a repository of a host. Only its package files are recorded.
func (g *Gateway) serveRepository(rq *request) {
	kind := table.RepositoryOf(rq.path)
	rq.kind = repositoryKinds[kind].kind
	if !rq.isGetOrHead() {
		rq.notAllowed("GET, HEAD")
		return
	}

	if file, ok := repository.ParsePoolPath(kind, rq.path); ok {
		g.sendPooled(rq, kind, file)
		return
	}

	index, err := g.opts.Repositories[kind].Index(rq.host.Owner(), rq.host.Domain())
	if err != nil {
		rq.sendMessage(http.StatusServiceUnavailable, "The index of this "+string(kind)+" repository can't be read. Try again later.")
		return
	}
	if index.Date.IsZero() {
		rq.sendMessage(http.StatusServiceUnavailable, "This "+string(kind)+" repository isn't ready: it needs keys, "+
			"and a release with "+kind.Extension()+" files. Its maintainers see more on the package's page.")
		return
	}

	content, ok := index.File(strings.TrimPrefix(rq.path, kind.Folder()), rq.url(kind.Folder()))
	if !ok {
		rq.sendMessage(http.StatusNotFound, "This "+string(kind)+" repository has no such file.")
		return
	}
	rq.sendText(http.StatusOK, content)
}

// sendPooled redirects to the released file with the digest in the requested path. It searches the releases rather than the
// index, because clients keep old indexes, and the leader may not have updated the index yet.
func (g *Gateway) sendPooled(rq *request, kind catalog.Repository, pooled repository.Pooled) {
	var refusal error = releases.Refusal("This file was replaced or deleted. Run " + repositoryKinds[kind].refresh + ".")

	for _, p := range rq.repositoryPackages() {
		known := g.opts.Releases.Of(p)[0]
		for _, release := range known.Releases() {
			for i := range release.Files {
				file := &release.Files[i]
				if file.LastDigest() != pooled.SHA256 || file.Gone || known.HeldBack(release, file) {
					continue
				}
				if w := known.Withdrawal(release); w != nil {
					refusal = releases.WithdrawnError{Package: p, Withdrawal: w}
					continue // another release may have the same file
				}

				found := releasedFile{known: known, release: release, file: file, variables: variablesOf(pooled)}
				g.sendReleasedFile(rq, found, install.System{OS: "linux", Arch: pooled.Arch})
				return
			}
		}
	}

	rq.sendMessage(http.StatusGone, refusal.Error())
	rq.recordIfWithdrawn(refusal)
}

// variablesOf returns what the path of a package file tells about its download.
func variablesOf(pooled repository.Pooled) []event.Variable {
	all := []event.Variable{
		{Name: variables.PackageName, Value: pooled.Name},
		{Name: variables.Distro, Value: pooled.Distribution.Family},
		{Name: variables.DistroVersion, Value: pooled.Distribution.Version()},
	}
	return slices.DeleteFunc(all, func(v event.Variable) bool { return v.Value == "" })
}
