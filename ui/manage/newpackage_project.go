package manage

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/tools/paste"
	"github.com/tallygate/tallygate/ui/page"
)

// projectForm is the part of a new package's form that follows from the releases of a pasted repository.
type projectForm struct {
	Newest          string // tag of the release that the proposal follows; empty: unknown
	Offered, Chosen paste.Offers
	Program         string // the command that the installer installs; empty: the package's name
	Notice          string // why the releases are unknown; may be empty

	// Files is sent back and forth in a hidden field, so that updating the preview while the user types doesn't use up the release
	// host's rate limit. Only the preview relies on it.
	Files page.LatestFiles
}

// FilesField returns Files as the value of a hidden field.
func (f projectForm) FilesField() string {
	text, _ := json.Marshal(f.Files) // never fails for strings and booleans
	return string(text)
}

const noReleasesYet = "No public releases were found. Check the URL. If it is right, the route serves your releases once you publish one."

// releasesWait is how long the form waits for a host's list of releases.
const releasesWait = 10 * time.Second

// readProject improves a proposal with the releases of its project, if it has one. If these can't be read, and the route would be a
// guess, it returns no proposal, and the reason in Notice.
func (s *handler) readProject(ctx context.Context, found *paste.Found) (*paste.Found, projectForm) {
	project := found.Project
	if project == nil {
		return found, projectForm{}
	}

	ctx, cancel := context.WithTimeout(ctx, releasesWait)
	defer cancel()
	listed, err := s.opts.Releases(ctx, project.Project, project.CanJudge)
	if err != nil {
		return s.withoutReleases(found, err)
	}

	var f projectForm
	if len(listed) == 0 {
		f.Notice = noReleasesYet
	}

	f.Newest, f.Offered = project.Offers(listed)
	f.Chosen.Installer = f.Offered.Installer // apt and rpm stay off, because they need keys that the user must keep safe
	f.Program = project.Command(listed)

	proposal := project.Propose(listed)
	proposal.Package.Listed = true // the host shows the repository to anyone
	f.Files = f.latestFiles(*proposal.Package, listed)
	return proposal, f
}

// withoutReleases is [handler.readProject] after the error with which the releases couldn't be read.
func (s *handler) withoutReleases(found *paste.Found, err error) (*paste.Found, projectForm) {
	// Only the host's answer tells a repository from a file.
	refused, _ := errors.AsType[*webapi.RefusedError](err)
	hasFailed := refused != nil && (refused.Status >= http.StatusInternalServerError || refused.Status == http.StatusTooManyRequests)
	isDenied := errors.Is(err, releases.ErrForbidden) || errors.Is(err, origin.ErrPrivateAddress) // trying again can't help
	isNoForge := isDenied || errors.Is(err, webapi.ErrMissing) || errors.Is(err, webapi.ErrFormat) && !hasFailed
	if !found.Project.IsCertain && isNoForge {
		return found, projectForm{Notice: "No releases were found at this URL, so it is treated as one file. " +
			"If it is a repository, check that it is public, or paste the URL of a released file."}
	}

	proposal := found.Project.WithoutReleases()
	isMissing := errors.Is(err, webapi.ErrMissing)
	if !isMissing {
		s.Logger.Warn("cannot read the releases of a pasted project", "project", found.Project.Project, "err", err)
	}

	var f projectForm
	switch {
	case proposal == nil && isMissing:
		f.Notice = "No public releases were found, so the route is unknown. Check the URL and try again, or paste the URL of a released file."
	case proposal == nil:
		f.Notice = "The host isn’t listing the releases right now, so the route is unknown. Try again, or paste the URL of a released file."
	case isMissing:
		f.Notice = noReleasesYet
	default:
		f.Notice = "The host isn’t listing the releases right now. You can create the package, and turn on its installer, apt and rpm later."
	}
	return proposal, f
}

// latestFiles returns the files that the latest of the listed releases would provide for the proposed package.
func (f projectForm) latestFiles(p catalog.Package, listed []releases.Release) page.LatestFiles {
	products := releases.Products(&p)
	if len(products) == 0 {
		return page.LatestFiles{}
	}

	f.applyTo(&p)
	return page.LatestFilesOf(releases.Known{Package: &p, Product: products[0], List: &releases.List{Releases: listed}})
}

func readProjectForm(v url.Values) projectForm {
	read := func(field string) paste.Offers {
		has := func(value string) bool { return slices.Contains(v[field], value) }
		return paste.Offers{Installer: has("installer"), Apt: has("apt"), RPM: has("rpm")}
	}

	f := projectForm{Newest: v.Get("newest_release"), Offered: read("offered"), Chosen: read("offer"), Program: strings.TrimSpace(v.Get("program"))}
	_ = json.Unmarshal([]byte(v.Get("latest_files")), &f.Files) // without them, the preview has placeholders
	return f
}

// applyTo enables the features that the user chose for the new package p.
func (f projectForm) applyTo(p *catalog.Package) {
	if f.Chosen.Installer {
		p.Installer = &catalog.Installer{Program: f.Program}
	}
	p.Apt, p.RPM = f.Chosen.Apt, f.Chosen.RPM
}
