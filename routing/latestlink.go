package routing

import (
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/table"
)

// chooseLocation is [Gateway.chooseOrigin], but avoids a withdrawn release behind a host's own link to its latest release, such as
// GitHub's /releases/latest/download/.
func (g *Gateway) chooseLocation(rq *request) (location, host string, err error) {
	chosen, host, err := g.chooseOrigin(rq)
	if err != nil {
		rq.steps.noteInvalidLocation(err)
		return "", "", err
	}

	location, host = rq.avoidWithdrawn(chosen, host)
	rq.steps.noteLocation(chosen, location)
	return location, host, nil
}

// avoidWithdrawn returns one of the route's origins unchanged, unless it has the host's latest release and that is withdrawn. The
// result then leads to an earlier release.
//
// The mirrors and failovers of a latest link are copies of the withdrawn release, and their URLs have no place for another version.
// So their clients get the earlier release from the host.
func (rq *request) avoidWithdrawn(location, host string) (string, string) {
	p := rq.match.Rule.Package
	if p == nil || !p.HasWithdrawals() {
		return location, host
	}

	if instead := rq.latestLink(location).Instead; instead != "" {
		return instead, host
	}

	original, originalHost, _ := rq.match.Expand(0) // if it fails, the empty URL is no latest link
	if instead := rq.latestLink(original).Instead; instead != "" {
		return instead, originalHost
	}
	return location, host
}

// latestLink resolves a location that is a host's link to its latest release, or that has replaced such a link. For other
// locations, the result is zero. Each link is looked up once, so all steps of a request see the same release.
func (rq *request) latestLink(location string) releases.LatestLink {
	for _, link := range rq.latestLinks {
		if location == link.URL || link.Instead != "" && location == link.Instead {
			return link
		}
	}
	if rq.gateway == nil {
		return releases.LatestLink{}
	}

	link := rq.gateway.opts.Releases.ResolveLatestLink(rq.match.Rule.Package, location)
	if link.URL != "" {
		rq.latestLinks = append(rq.latestLinks, link)
	}
	return link
}

// setReleaseOfLatestLink sets the version of a download that is redirected to a latest link. It uses the release that the link
// resolves to, unless the download states its own version. A [Replayer] has no release data, so a request from an old access log
// isn't given today's version.
func (rq *request) setReleaseOfLatestLink(e *event.Event, file table.File, location string) {
	release := rq.latestLink(location).Version
	if release != "" && !hasOwnVersion(e, file, rq.match.Rule) {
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
