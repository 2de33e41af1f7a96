package routing

import (
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
)

// avoidWithdrawn returns location unchanged, unless it is a link to the latest release on a host such as GitHub, and that release
// is withdrawn. The result then leads to an earlier release.
func (g *Gateway) avoidWithdrawn(rq *request, location string) string {
	p := rq.match.Rule.Package
	if p == nil || len(p.Withdrawn) == 0 {
		return location
	}

	instead := g.opts.Releases.AvoidWithdrawn(p, location)
	if instead != location {
		rq.fellBack = true
	}
	return instead
}

// setReleaseOfLatestLink sets the version of a download that is redirected to a "latest" link, such as GitHub's
// /releases/latest/download/. It uses the release that the link resolves to, unless the download states its own version. A
// [Replayer] has no release data, so a request from an old access log isn't given today's version.
func (rq *request) setReleaseOfLatestLink(e *event.Event, file table.File, location string) {
	rule := rq.match.Rule
	release := rq.gateway.opts.Releases.VersionBehind(rule.Package, location)
	if release == "" && rq.fellBack {
		_, tag, _ := releases.Locate(location)
		_, release = versioning.SplitTag(tag)
	}

	if release != "" && !hasOwnVersion(e, file, rule) {
		e.Version = release
	}
}

// hasOwnVersion reports whether a variable or the file's name states the version of a download. A file behind a latest link
// usually has the same name in every release, so the 12.1 of rocket-cuda-12.1.zip isn't the download's version.
func hasOwnVersion(e *event.Event, file table.File, rule *table.Rule) bool {
	if e.Version == "" || e.Version == latest.Name {
		return false
	}

	stated := event.Event{Variables: e.Variables}
	variables.Fill(&stated, rule.Overrides)
	if stated.Version != "" {
		return true
	}

	return !variables.MayNamePlatform(file.Path, e.Version) && !variables.MayNamePlatform(file.Target, e.Version)
}
