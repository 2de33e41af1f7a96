package filecheck

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
	"github.com/tallygate/tallygate/routing/table"
)

// latestRelease returns the downloads of a package's latest release before a move. silent is the old host if it didn't list them.
func (t *Tester) latestRelease(ctx context.Context, move Move, asking *origin.HostLimit) (downloads []report.Redirect, silent string) {
	was, p := move.Before.PackageByID(move.PackageID), move.After.PackageByID(move.PackageID)
	switch {
	case was == nil || p == nil:
		return nil, ""
	case was.Image != nil && p.Image != nil:
		release, err := asking.Take(ctx, was.Image.Registry, 1)
		if err != nil {
			return nil, was.Image.Registry
		}
		defer release()
		return t.releasedTags(ctx, was, p)
	case was.Index != nil && p.Index != nil:
		return t.releasedDistributions(ctx, was, p) // Indexes has its own limit for each host
	case was.Type == catalog.File:
		return t.releasedFiles(move.Before, was), ""
	}
	return nil, ""
}

// releasedFiles returns the paths at which a package's routes lead to its latest releases. It only reads stored lists.
func (t *Tester) releasedFiles(routes *table.Table, p *catalog.Package) (downloads []report.Redirect) {
	for _, k := range t.opts.Releases.Of(p) {
		hasFiles := func(r *releases.Release) bool { return len(r.Names()) > 0 && k.Withdrawal(r) == nil }
		r := cmp.Or(k.Latest(hasFiles), slicesx.Find(k.OwnReleases(), hasFiles)) // a new project may have only pre-releases
		if r == nil {
			continue
		}

		names := programsFirst(r.Names())
		for _, name := range names[:min(len(names), maxFiles)] {
			locations := append(k.Project.Locations(r, r.File(name)), latest.Locations(k, r, name)...)
			for _, route := range p.Routes {
				if path := pathTo(route, locations); path != "" {
					downloads = append(downloads, report.Redirect{PackageID: p.ID, Path: path, Version: r.Version(), Domain: hostOf(routes, p, route)})
				}
			}
		}
	}
	return downloads
}

// programsFirst moves checksums and signatures to the end.
func programsFirst(names []string) []string {
	companions := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !releases.IsCompanion(name) })
	return append(slices.DeleteFunc(names, releases.IsCompanion), companions...)
}

// pathTo returns a path and query at which a route leads to one of the URLs of a file, or "".
func pathTo(route catalog.Route, locations []string) string {
	// A short link's path is worth trying even if it leads to another version, or to another file on some platforms.
	route.Version, route.PlatformURLs = "", nil

	for _, location := range locations {
		if path := releases.PathOf(&route, location); path != "" {
			return path
		}
	}
	return ""
}

// hostOf returns a host at which a route is served.
func hostOf(routes *table.Table, p *catalog.Package, route catalog.Route) string {
	served := slicesx.Find(p.Domains, func(d catalog.PackageDomain) bool { return routes.OwnerOf(d.Name) == p.Owner })
	return cmp.Or(route.Domain, served.Name, p.DefaultHost(routes.BaseDomain()))
}

// releasedTags returns the tags to try for an image that moves.
func (t *Tester) releasedTags(ctx context.Context, was, p *catalog.Package) (downloads []report.Redirect, silent string) {
	if imageAddress(was.Image) == imageAddress(p.Image) {
		return nil, ""
	}

	list := func(ctx context.Context, p *catalog.Package) ([]string, error) {
		return askRegistry(p, func(as string) ([]string, error) { return t.opts.Registries.AskTags(ctx, p.Image, as) })
	}
	ctx, stop := shortenIf(ctx, func(ctx context.Context) bool {
		tags, _ := list(ctx, p)
		return len(tags) > 0
	})
	defer stop()

	tags, err := list(ctx, was)
	if status := statusOfError(err); err != nil && (status == noAnswer || isConnectionFailure(status)) {
		return nil, was.Image.Registry
	}

	for _, tag := range newestTags(p, tags) {
		downloads = append(downloads, report.Redirect{PackageID: p.ID, Path: "/v2/" + p.Image.PublicName() + "/manifests/" + tag, Version: tag})
	}
	return downloads, ""
}

// newestTags returns the highest version and "latest", or the last tag if there is neither. "latest" needn't be among the tags,
// because a registry may serve an image but deny its list.
func newestTags(p *catalog.Package, tags []string) []string {
	var versions []withdraw.Release
	for _, tag := range tags {
		if versioning.IsVersion(tag) {
			versions = append(versions, withdraw.Release{Version: tag})
		}
	}

	if highest := withdraw.Latest(p, versions, nil); highest != "" {
		return []string{highest, latest.Name}
	}
	if len(tags) > 0 && !slices.Contains(tags, latest.Name) {
		return tags[len(tags)-1:]
	}
	return []string{latest.Name}
}

// releasedDistributions returns the files of a Python project's latest release.
func (t *Tester) releasedDistributions(ctx context.Context, was, p *catalog.Package) (downloads []report.Redirect, silent string) {
	if projectPage(was.Index) == projectPage(p.Index) { // only the files in the catalog can have moved
		was = new(*was)
		was.Index = &catalog.PythonProject{Project: was.Index.Project, Files: was.Index.Files}
	}

	trial := ctx // the whole trial uses the new page, so reading it must go on when the old list is cut short
	ctx, stop := shortenIf(ctx, func(context.Context) bool {
		changesIndex := was.Index.RepositoryURL != "" && p.Index.RepositoryURL != ""
		return changesIndex && t.indexPage(trial, projectPage(p.Index)).files != nil
	})
	defer stop()

	files, err := t.opts.Indexes.Files(ctx, was)
	if err != nil {
		silent = origin.HostOf(was.Index.RepositoryURL)
	}

	files = slices.DeleteFunc(files, func(f python.File) bool { return f.Yanked })
	if len(files) == 0 {
		return nil, silent
	}

	versions := slicesx.Map(files, func(f python.File) withdraw.Release { return withdraw.Release{Version: f.Version} })
	version := cmp.Or(withdraw.Latest(p, versions, nil), files[len(files)-1].Version) // a new project may have only pre-releases
	for _, f := range files {
		if f.Version == version {
			path := "/simple/" + p.Index.Project + "/" + url.PathEscape(f.Name)
			downloads = append(downloads, report.Redirect{PackageID: p.ID, Path: path, Version: version})
		}
	}
	return downloads, silent
}

// shortenIf returns the context for reading a list from an old destination. If the new destination has the package, the context
// ends after a fifth of the remaining time, because the move may be an escape from a host that hangs. Otherwise the move looks like
// a mistake, and even a slow list is worth waiting for.
func shortenIf(ctx context.Context, hasPackage func(context.Context) bool) (_ context.Context, stop func()) {
	deadline, hasDeadline := ctx.Deadline()
	ctx, cancel := context.WithCancel(ctx)

	var group sync.WaitGroup
	group.Go(func() {
		if !hasDeadline || !hasPackage(ctx) {
			return
		}

		select {
		case <-time.After(time.Until(deadline) / 5):
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		cancel()
		group.Wait()
	}
}
