// Package withdraw lists the releases of a package of any type, and says what withdrawing one would do. It changes
// nothing: a withdrawal is a field of the package, which the handlers of files, images and Python indexes read.
package withdraw

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/releases"
)

// patience is how long origins and reports are waited for, because a withdrawal is urgent.
const patience = 3 * time.Second

// maxLookups is how many digests are requested at once.
const maxLookups = 16

// Finder finds the versions of packages. Its functions return when their context ends.
type Finder struct {
	Lists  *releases.Lists
	Python func(context.Context, *catalog.Package) ([]python.File, error)
	Tags   func(context.Context, *catalog.Package) ([]string, error)
	Digest func(ctx context.Context, p *catalog.Package, tag string) (string, error)

	// Downloads returns the downloads of the last days by version. For an image, that is the tag of the delivered release, if known.
	Downloads func(ctx context.Context, p *catalog.Package, days int) (map[string]int64, error)
}

// Release is a version of a package.
type Release struct {
	Version   string    `json:"version"`
	Published time.Time `json:"published,omitzero"`
	Files     []File    `json:"files,omitempty"`
	Tags      []string  `json:"tags,omitempty"` // of an image

	Pre bool `json:"pre,omitempty"` // its host calls it a pre-release

	Yanked bool `json:"yanked,omitempty" doc:"All files are yanked at the Python index, so only clients that name this version get it"`
}

// File is a file of a release.
type File struct {
	Name string `json:"name"`
	Size int64  `json:"size,omitempty" doc:"In bytes; missing if unknown"`

	Unconfirmed string `json:"unconfirmed,omitempty" doc:"SHA-256 of a replacement that no person has confirmed"`
}

// Covers reports whether withdrawing a version of a package stops a text: a tag, or a version as it was recorded.
func Covers(p *catalog.Package, version, text string) bool {
	switch p.Type {
	case catalog.Docker:
		return container.Covers(version, text)
	case catalog.Python:
		return python.Covers(version, text)
	}
	return catalog.SameVersion(version, text)
}

// Of returns the withdrawal that stops a tag or version of a package, or nil.
func Of(p *catalog.Package, text string) *catalog.Withdrawal {
	return releases.WithdrawalOf(p, func(version, text string) bool { return Covers(p, version, text) }, text)
}

// Latest returns the version that a client gets if it names none, or "". skip leaves out further ones, and may be nil.
func Latest(p *catalog.Package, list []Release, skip func(version string) bool) string {
	isBuild := buildsAmong(p, list)
	offers := slicesx.Map(list, func(r Release) releases.Offer {
		stopped := r.Yanked || Of(p, r.Version) != nil || skip != nil && skip(r.Version)
		return releases.Offer{Version: r.Version, Pre: r.Pre, Stopped: stopped || isBuild(r.Version)}
	})
	if order, _ := releases.Rank(offers, false); len(order) > 0 {
		return list[order[0]].Version
	}
	return ""
}

// versions collects releases.
type versions map[string]*Release

func (v versions) add(version string, published time.Time) *Release {
	version = catalog.BareVersion(version)
	r := cmp.Or(v[version], &Release{Version: version})
	if r.Published.IsZero() || !published.IsZero() && published.Before(r.Published) {
		r.Published = published
	}
	v[version] = r
	return r
}

// sorted returns the releases, the highest first. It omits moving tags of images, such as 1.4 if there is 1.4.2.
func (v versions) sorted(p *catalog.Package) (list []Release) {
	moving := map[string]bool{"": true}
	for version := range v {
		if numbers := strings.Split(version, "."); p.Type == catalog.Docker && !releases.IsPreRelease(version) {
			for i := 1; i < min(len(numbers), 3); i++ {
				moving[strings.Join(numbers[:i], ".")] = true
			}
		}
	}
	for _, version := range slices.Sorted(maps.Keys(v)) {
		if !moving[version] {
			list = append(list, *v[version])
		}
	}
	Sort(p, list)
	return list
}

// Releases returns the releases that the hosts of a package list, the highest first. With an error, it may return some.
func (s *Finder) Releases(ctx context.Context, p *catalog.Package) ([]Release, error) {
	found, err := s.listed(ctx, p)
	return found.sorted(p), err
}

func (s *Finder) listed(ctx context.Context, p *catalog.Package) (found versions, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	found = versions{}
	switch p.Type {
	case catalog.Docker:
		var tags []string
		tags, err = s.Tags(ctx, p)
		found = versionsOfTags(tags)
	case catalog.Python:
		var files []python.File
		files, err = s.Python(ctx, p)
		for _, f := range files {
			r := found.add(f.Version, f.Uploaded)
			r.Yanked = f.Yanked && (r.Yanked || len(r.Files) == 0)
			r.Files = append(r.Files, File{Name: f.Name, Size: f.Size})
		}
	default:
		for _, product := range releases.Products(p) {
			err = cmp.Or(s.Lists.Ask(ctx, releases.Question{Project: product.Project, Urgent: true}, patience), err)
			k := releases.Known{Package: p, Product: product, List: s.Lists.List(product.Project)}
			for _, listed := range shownReleases(k) {
				r := found.add(listed.Version(), listed.Published)
				r.Pre = listed.Pre
				for _, f := range listed.Files {
					file := File{Name: f.Name, Size: f.Size}
					if k.HeldBack(listed, &f) {
						file.Unconfirmed = f.SHA256
					}
					if !f.Gone && !slices.Contains(r.Files, file) {
						r.Files = append(r.Files, file)
					}
				}
			}
		}
	}
	return found, err
}

// shownReleases returns a product's own releases, and those of others with a file that waits for its confirmation.
func shownReleases(k releases.Known) []*releases.Release {
	shown := k.OwnReleases()
	for _, replaced := range k.Unconfirmed() {
		if !slices.Contains(shown, replaced.Release) {
			shown = append(shown, replaced.Release)
		}
	}
	return shown
}

// Plan is what withdrawing a version does.
type Plan struct {
	Version         string   `json:"version"`
	Previous        string   `json:"previous,omitempty" doc:"The version to which latest and moving tags go back"`
	Files           []string `json:"files,omitempty" doc:"Files that are stopped"`
	Tags            []string `json:"tags,omitempty" doc:"Tags that are stopped"`
	WeeklyDownloads int64    `json:"weekly_downloads" doc:"Downloads of the last seven days; -1: unknown"`
	Continues       []string `json:"continues" doc:"What the gateway can't stop"`
	Warnings        []string `json:"warnings,omitempty" doc:"What else will stop working"`
	Unanswered      []string `json:"unanswered,omitempty" doc:"Why the plan may be incomplete"`

	digests map[string]string // of all Tags, or nil
}

// Withdrawal returns the withdrawal to add to the package.
func (p *Plan) Withdrawal(reason string) catalog.Withdrawal {
	return catalog.Withdrawal{Version: p.Version, Reason: reason, Previous: p.Previous, Digests: p.digests}
}

// UnknownError is returned for a version that is found nowhere.
type UnknownError struct {
	Version    string
	Nearest    []string
	Unanswered []string // as in a plan
}

func (e *UnknownError) Error() string {
	known := "No version of this package is known."
	if len(e.Nearest) > 0 {
		known = "The nearest are " + strings.Join(e.Nearest, ", ") + "."
	}
	return strings.Join(append([]string{fmt.Sprintf("Version %.80q is unknown.", e.Version), known}, e.Unanswered...), " ")
}

// Plan returns what withdrawing a version would do, or an [*UnknownError]. One list that has it is enough.
func (s *Finder) Plan(ctx context.Context, p *catalog.Package, version string) (*Plan, error) {
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var week, year map[string]int64
	var weekErr, yearErr error
	var asking sync.WaitGroup
	asking.Go(func() { week, weekErr = s.Downloads(limited, p, 7) })
	asking.Go(func() { year, yearErr = s.Downloads(limited, p, 365) })
	found, err := s.listed(ctx, p)
	asking.Wait()

	plan := &Plan{Version: catalog.BareVersion(strings.TrimSpace(version)), Continues: continues(p)}
	if err != nil {
		plan.Unanswered = append(plan.Unanswered, "The releases can't be read from their host at the moment.")
	}
	if weekErr != nil || yearErr != nil {
		plan.Unanswered = append(plan.Unanswered, "The recorded downloads can't be read at the moment.")
	}
	listed := found.sorted(p)
	known := found.withOthers(p, week, year).sorted(p)
	if !slices.ContainsFunc(known, func(r Release) bool {
		return Covers(p, plan.Version, r.Version) || slices.Contains(r.Tags, plan.Version)
	}) {
		e := &UnknownError{Version: version, Unanswered: plan.Unanswered}
		i, _ := slices.BinarySearchFunc(known, Release{Version: plan.Version}, orderOf(p, known))
		for _, r := range known[max(0, i-2):min(len(known), i+2)] {
			e.Nearest = append(e.Nearest, r.Version)
		}
		return nil, e
	}
	for _, r := range found {
		plan.Tags = append(plan.Tags, slices.DeleteFunc(slices.Clone(r.Tags), func(tag string) bool { return !Covers(p, plan.Version, tag) })...)
	}
	slices.Sort(plan.Tags)
	if err == nil {
		plan.digests = s.digests(ctx, p, plan.Tags)
	}
	if p.Type == catalog.Docker && plan.digests == nil {
		plan.Continues = append(plan.Continues, "Tags such as latest once the version's tags are deleted, because their digests are unknown. Move such tags first.")
	}
	for _, r := range listed {
		if Covers(p, plan.Version, r.Version) {
			for _, f := range r.Files {
				plan.Files = append(plan.Files, f.Name)
			}
		}
	}
	if weekErr != nil {
		plan.WeeklyDownloads = -1
	}
	for recorded, n := range week {
		if Covers(p, plan.Version, recorded) {
			plan.WeeklyDownloads += n
		}
	}
	if len(listed) == 0 { // clients may ask for any version, so a list is more reliable
		listed = versions{}.withOthers(p, common(year)).sorted(p)
	}
	plan.Previous = Latest(p, listed, func(v string) bool { return releases.Compare(v, plan.Version) >= 0 || Covers(p, plan.Version, v) })
	if plan.Previous != "" && s.sharesImage(ctx, p, plan, found[plan.Previous]) {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("Tags such as latest that have this image will be refused, because %s has the same digest. "+
			"Move them to another image first.", plan.Previous))
	}
	return plan, nil
}

// sharesImage reports whether the version before, which may be nil, has an image of the one to withdraw.
func (s *Finder) sharesImage(ctx context.Context, p *catalog.Package, plan *Plan, previous *Release) bool {
	if previous == nil || len(plan.digests) == 0 {
		return false
	}

	withdrawn := slices.Collect(maps.Values(plan.digests))
	for _, digest := range s.digests(ctx, p, previous.Tags) {
		if slices.Contains(withdrawn, digest) {
			return true
		}
	}
	return false
}

// digests returns the digests of all tags, or nil: with only some, nodes wouldn't look for the others.
func (s *Finder) digests(ctx context.Context, p *catalog.Package, tags []string) map[string]string {
	if len(tags) == 0 || len(tags) > catalog.MaxWithdrawnTags {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	found := make([]string, len(tags))
	asking, ctx := errgroup.WithContext(ctx)
	asking.SetLimit(maxLookups)
	for i, tag := range tags {
		asking.Go(func() (err error) {
			found[i], err = s.Digest(ctx, p, tag)
			return err
		})
	}
	if asking.Wait() != nil {
		return nil
	}
	digests := make(map[string]string, len(tags))
	for i, tag := range tags {
		digests[tag] = found[i]
	}
	return digests
}

// withOthers adds the versions that the catalog names, and those that were downloaded.
func (v versions) withOthers(p *catalog.Package, downloads ...map[string]int64) versions {
	var others []string
	for _, counts := range downloads {
		others = slices.AppendSeq(others, maps.Keys(counts))
	}
	for i := range p.Routes {
		others = append(others, p.Routes[i].LatestVersion)
	}
	for _, w := range p.Withdrawn {
		others = append(others, w.Version)
	}
	for _, version := range others {
		if p.Type == catalog.Docker {
			version = container.VersionOf(version)
		}
		if releases.IsVersion(version) {
			v.add(version, time.Time{})
		}
	}
	return v
}

// common leaves out versions with less than a thousandth of the downloads, which may be typing errors.
func common(downloads map[string]int64) map[string]int64 {
	var all int64
	for _, n := range downloads {
		all += n
	}
	maps.DeleteFunc(downloads, func(_ string, n int64) bool { return n*1000 < all })
	return downloads
}

// continues returns what a withdrawal can't stop.
func continues(p *catalog.Package) (list []string) {
	switch p.Type {
	case catalog.Docker:
		return []string{"Pulls by digest, and from " + p.Image.Registry + " itself. Delete the image there.", "Copies in other registries and on clients."}
	case catalog.Python:
		return []string{"Installations from PyPI or another index, also with --extra-index-url. Yank or delete the release there.", "Copies in the caches of clients."}
	case catalog.File:
	default:
		return []string{"All downloads, because they don't pass the gateway. Remove the version where it is published."}
	}

	for i := range p.Routes {
		if what := routeContinues(&p.Routes[i]); what != "" {
			list = append(list, "Route "+p.Routes[i].IncomingPath+", "+what)
		}
	}
	return append(list, "Downloads from the host itself, and copies elsewhere. Delete the files there.")
}

// routeContinues returns which downloads of a route a withdrawal can't stop, as the end of a sentence, or "".
func routeContinues(r *catalog.Route) string {
	if r.Kind == catalog.CheckRoute {
		return ""
	}
	hasVersion := r.Version != "" || strings.Contains(r.IncomingPath, "version}") || strings.Contains(r.IncomingPath, "<version>")

	for _, outgoing := range r.Targets() {
		_, _, isLatest := releases.CutLatestLink(outgoing)
		_, tag, hasTag := strings.Cut(outgoing, "/releases/download/")
		tag, _, _ = strings.Cut(tag, "/")
		_, fixedVersion := releases.SplitTag(tag)
		tagMoves := tag != "" && fixedVersion == "" && !strings.ContainsAny(tag, "{*")

		switch {
		case isLatest:
			return "unless the gateway has read the releases of its host. Mark another one as the latest there."
		case tagMoves:
			return "because the release " + tag + " has no version. Replace its files at the host."
		case !hasTag && !hasVersion:
			return "except for downloads with the version in their path."
		}
	}
	return ""
}
