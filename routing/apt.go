package routing

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/apt"
	"github.com/tallygate/tallygate/routing/protocol/install"
	"github.com/tallygate/tallygate/routing/releases"
)

// isApt reports whether a request is for the host's apt repository.
func isApt(rq *request) bool { return rq.aptPackages() != nil }

// aptPackages returns the packages of the apt repository that a request is for, or nil. It
// caches them, because the lookup allocates.
func (rq *request) aptPackages() []*catalog.Package {
	if rq.aptCache == nil {
		rq.aptCache = rq.table.Apt(rq.host, rq.path, rq.match.Rule)
	}
	return rq.aptCache
}

// serveApt serves the apt repository of a host. Only its .deb files are recorded.
func (g *Gateway) serveApt(rq *request) {
	rq.kind = kindApt
	if !rq.isGetOrHead() {
		rq.notAllowed("GET, HEAD")
		return
	}

	if deb, ok := parsePoolPath(rq.path); ok {
		g.sendDeb(rq, deb)
		return
	}

	index, err := g.opts.Apt.Index(rq.host.Owner(), rq.host.Domain())
	if err != nil || index.Date.IsZero() {
		rq.sendMessage(http.StatusServiceUnavailable, "This apt repository isn't ready: it needs keys, and a release with .deb files. "+
			"Its maintainers see more on the package's page.")
		return
	}

	content, ok := index.File(strings.TrimPrefix(rq.path, "/apt/"), rq.url("/apt/"))
	if !ok {
		rq.sendMessage(http.StatusNotFound, "This apt repository has no such file.")
		return
	}
	rq.sendText(http.StatusOK, content)
}

// pooledDeb is what the path of a .deb in an apt repository says.
type pooledDeb struct{ sha256, name, arch string }

// parsePoolPath reads an escaped path, and reports whether it is that of a .deb.
func parsePoolPath(path string) (deb pooledDeb, ok bool) {
	_, path = apt.CutDistribution(strings.TrimPrefix(path, "/apt/"))
	m := apt.PoolPath.FindStringSubmatch(path)
	if m == nil {
		return deb, false
	}

	name, err := url.PathUnescape(m[2]) // apt escapes the + of names such as librocket++
	return pooledDeb{sha256: m[1], name: name, arch: m[3]}, err == nil
}

// sendDeb redirects to the file with a digest. It doesn't ask the index, which clients keep and the leader may not
// have updated yet.
func (g *Gateway) sendDeb(rq *request, deb pooledDeb) {
	var refusal error = releases.Refusal("This file was replaced or deleted. Run apt update.")

	for _, p := range rq.aptPackages() {
		known := g.opts.Releases.Of(p)[0]
		for _, release := range known.Releases() {
			for i := range release.Files {
				file := &release.Files[i]
				if file.LastDigest() != deb.sha256 || file.Gone || known.HeldBack(release, file) {
					continue
				}
				if w := known.Withdrawal(release); w != nil {
					refusal = releases.WithdrawnError{Package: p, Withdrawal: w}
					continue // another release may have the same file
				}

				found := releasedFile{known: known, release: release, file: file, debName: deb.name}
				g.sendReleasedFile(rq, found, install.System{OS: "linux", Arch: deb.arch})
				return
			}
		}
	}

	rq.sendMessage(http.StatusGone, refusal.Error())
	rq.recordIfWithdrawn(refusal)
}
