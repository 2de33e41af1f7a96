package filecheck

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
)

// Download is a file or a tag that several clients have downloaded, or that belongs to the latest release.
type Download struct {
	report.Redirect
	audience
}

// audience is a group of clients for which a route may have its own URL. The zero value selects the general URL.
type audience struct {
	Platform string
	Place    string // an entry of [catalog.Mirror.For]
}

// destination is where the gateway sends the clients of a download.
type destination struct {
	address string // differs between two destinations that differ; it may contain a secret
	host    string
	route   string // ID; empty for images and Python projects

	// ask returns 200, or one of the statuses below.
	ask func(ctx context.Context) int

	onlyCounts bool // the route has no outgoing URL
	isMirror   bool
	failovers  []destination
}

// What a destination says about a download. Events store the failures as their status.
const (
	Lacks       = http.StatusNotFound
	Denies      = http.StatusForbidden
	NoDNSRecord = http.StatusBadGateway

	noOutgoingURL = http.StatusNotImplemented

	// HTTP has no statuses for these. The numbers are those that CDNs use for such failures of an origin.
	refusesConnection  = 521
	redirectsToFailure = 523 // the connection to the target of its redirect fails
	failsHandshake     = 525
	invalidCertificate = 526

	servesPage = http.StatusNonAuthoritativeInfo // a web page, which may be the download or the host's answer to any path
	noAnswer   = 0                               // a timeout, a limit or an error, none of which says anything about the file
)

func isSuccess(status int) bool { return status == http.StatusOK || status == servesPage }

func isFailure(status int) bool { return status != noAnswer && !isSuccess(status) }

// isConnectionFailure reports whether a destination fails before it can be asked for a file.
func isConnectionFailure(status int) bool {
	return slices.Contains([]int{refusesConnection, redirectsToFailure, failsHandshake, invalidCertificate}, status)
}

// destinationOf returns where a table sends a download. It returns false if the package doesn't serve the download, or if the path
// doesn't determine the destination.
func (t *Tester) destinationOf(routes *table.Table, d Download) (destination, bool) {
	p := routes.PackageByID(d.PackageID)
	switch {
	case p == nil:
		return destination{}, false
	case p.Image != nil:
		tag := path.Base(d.Path)
		return t.imageDestination(p, tag), versioning.Withdrawal(p, tag) == nil
	case d.Version != "" && versioning.Withdrawal(p, d.Version) != nil:
		return destination{}, false
	case p.Index != nil:
		name, err := url.PathUnescape(path.Base(d.Path))
		return t.pythonDestination(p.Index, name), err == nil
	default:
		return t.routeDestination(routes, d, 0)
	}
}

// routeDestination returns a route's outgoing URL with the index i, and those that follow it as its failovers.
func (t *Tester) routeDestination(routes *table.Table, d Download, i int) (destination, bool) {
	// A query may have affected these downloads. That causes no false alarm, because the old destination is asked in the same way.
	d.Variables = nil

	m := new(table.Match)
	if !matchRoute(routes, t.clients, d.Redirect, m) {
		return destination{}, false
	}
	m.ChoosePlatform(d.Platform)
	m.PreferListed(d.Place)

	if m.Origins() == 0 {
		ask := func(context.Context) int { return noOutgoingURL }
		return destination{host: d.Domain, route: m.Rule.Route.ID, ask: ask, onlyCounts: true}, true
	}

	unresolved, host, err := m.Location(i)
	if err != nil {
		return destination{}, false
	}

	ask := func(ctx context.Context) int {
		_, lookupErr := t.opts.Latest.Resolve(ctx, m)
		location, _, err := m.Location(i)
		if err != nil {
			return noAnswer
		}

		status := t.askFile(ctx, location)
		versionIsUnknown := lookupErr != nil && !errors.Is(lookupErr, latest.ErrNone)
		if status == Lacks && versionIsUnknown {
			return noAnswer
		}
		return status
	}

	found := destination{address: unresolved, host: host, route: m.Rule.Route.ID, ask: ask, isMirror: i < m.Mirrors()}
	if next, ok := t.routeDestination(routes, d, i+1); ok {
		found.failovers = append([]destination{next}, next.failovers...)
	}
	return found, true
}

// binaryFile matches the names of files that are never web pages.
var binaryFile = regexp.MustCompile(`(?i)\.(t?gz|xz|bz2|zst|tar|zip|7z|deb|rpm|apk|whl|jar|exe|msi|dmg|pkg|appimage|iso|sh|ps1)(\?|$)`)

func (t *Tester) askFile(ctx context.Context, location string) int {
	answer, err := t.originClient.Check(ctx, location)
	switch {
	case !answer.Served() || !answer.IsPage:
		return statusOf(answer, err)
	case binaryFile.MatchString(location):
		return Lacks // many web hosts send their front page in place of any missing file
	}
	return servesPage
}

func statusOf(answer origin.Answer, err error) int {
	isDenied := answer.Status == http.StatusUnauthorized || answer.Status == http.StatusForbidden
	switch {
	case err != nil:
		return statusOfError(err)
	case isFailure(statusOfError(answer.RedirectErr)):
		return redirectsToFailure
	case answer.Served():
		return http.StatusOK
	case answer.Missing():
		return Lacks
	case answer.Withheld() && isDenied:
		return Denies
	}
	return noAnswer
}

func statusOfError(err error) int {
	lookup, isLookup := errors.AsType[*net.DNSError](err)
	switch {
	case errors.Is(err, container.ErrMissing):
		return Lacks
	case errors.Is(err, container.ErrDenied), errors.Is(err, container.ErrNoPassword):
		return Denies
	case isLookup && lookup.IsNotFound && !errors.Is(err, origin.ErrUnresolved): // a proxy may know names that this node doesn't
		return NoDNSRecord
	case origin.RefusesConnection(err):
		return refusesConnection
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return invalidCertificate
	case errors.As(err, new(*origin.HandshakeError)):
		return failsHandshake
	}
	return noAnswer
}

func (t *Tester) imageDestination(p *catalog.Package, tag string) destination {
	ask := func(ctx context.Context) int {
		_, err := askRegistry(p, func(as string) (container.Head, error) { return t.opts.Registries.AskDigest(ctx, p.Image, as, tag) })
		if err != nil {
			return statusOfError(err)
		}
		return http.StatusOK
	}

	found := destination{address: imageAddress(p.Image), host: p.Image.Registry, ask: ask}
	for _, registry := range p.Image.FailoverRegistries {
		failover := *p
		failover.Image = new(*p.Image)
		failover.Image.Registry, failover.Image.FailoverRegistries = registry, nil
		found.failovers = append(found.failovers, t.imageDestination(&failover, tag))
	}
	return found
}

// askRegistry sends a request for an image without credentials, and then with its owner's if the gateway serves it that way.
func askRegistry[T any](p *catalog.Package, request func(as string) (T, error)) (T, error) {
	result, err := request("")

	// Some registries hide a private image with 404.
	mayBePrivate := errors.Is(err, container.ErrDenied) || errors.Is(err, container.ErrMissing)
	if mayBePrivate && p.Image.ServeStored {
		return request(p.Owner)
	}
	return result, err
}

func imageAddress(image *catalog.Image) string {
	if image.PlainHTTP {
		return "http://" + image.Registry + "/" + image.Repository
	}
	return image.Registry + "/" + image.Repository
}

func (t *Tester) pythonDestination(index *catalog.PythonProject, fileName string) destination {
	if i := slices.IndexFunc(index.Files, func(f catalog.PythonFile) bool { return f.FileName == fileName }); i >= 0 {
		location := index.Files[i].URL
		return destination{address: location, host: origin.HostOf(location), ask: func(ctx context.Context) int { return t.askFile(ctx, location) }}
	}
	if index.RepositoryURL == "" {
		return destination{host: "the package's list of files", ask: func(context.Context) int { return Lacks }}
	}

	page := projectPage(index)
	found := destination{address: page, host: origin.HostOf(page), ask: func(ctx context.Context) int { return t.askIndex(ctx, page, fileName) }}
	for _, repository := range index.FailoverIndexes {
		failover := &catalog.PythonProject{RepositoryURL: repository, Project: index.Project}
		found.failovers = append(found.failovers, t.pythonDestination(failover, fileName))
	}
	return found
}

func projectPage(index *catalog.PythonProject) string {
	return index.RepositoryURL + index.Project + "/"
}
