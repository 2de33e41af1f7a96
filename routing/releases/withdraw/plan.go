package withdraw

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// maxLookups is how many digests are requested at once.
const maxLookups = 16

// Plan is what withdrawing a version does.
type Plan struct {
	Version         string   `json:"version"`
	Previous        string   `json:"previous,omitempty" doc:"The version to which latest and moving tags go back"`
	Versions        []string `json:"versions,omitempty" doc:"Listed or downloaded versions that are stopped, such as 1.2.0-1.el9 for 1.2.0. Images have tags instead"`
	Names           []string `json:"names,omitempty" doc:"Charts or packages that are stopped, if the kept downloads of these versions have several names"`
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
	Unanswered []string // see [Plan.Unanswered]
}

func (e *UnknownError) Error() string {
	known := "No version of this package is known."
	if len(e.Nearest) > 0 {
		known = "The nearest are " + strings.Join(e.Nearest, ", ") + "."
	}
	return strings.Join(append([]string{fmt.Sprintf("Version %.80q is unknown.", e.Version), known}, e.Unanswered...), " ")
}

// Plan returns what withdrawing a version would do, or an [*UnknownError]. A version is known if the host, the catalog or the
// recorded downloads mention it.
func (s *Finder) Plan(ctx context.Context, p *catalog.Package, version string) (*Plan, error) {
	limited, cancel := context.WithTimeout(ctx, lookupTimeout)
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
		plan.Unanswered = append(plan.Unanswered, "The releases can't be read from their host at the moment. "+text.Sentence(err.Error()))
	}
	if weekErr != nil || yearErr != nil {
		plan.Unanswered = append(plan.Unanswered, "The recorded downloads can't be read at the moment.")
	}

	// The releases found so far omit products under a tag suffix. But a client that names such a version still gets it, so it must
	// be possible to withdraw it.
	for _, k := range s.Lists.Of(p) {
		if r := k.Release(plan.Version); p.Type == catalog.File && r != nil && k.PassesOver(r.Tag) {
			found.addListed(k, r)
		}
	}

	listed := found.sorted(p)
	known := found.withOthers(p, week, year).sorted(p)
	if !slices.ContainsFunc(known, func(r Release) bool {
		return versioning.Covers(p, plan.Version, r.Version) || slices.Contains(r.Tags, plan.Version)
	}) {
		e := &UnknownError{Version: version, Unanswered: plan.Unanswered}
		i, _ := slices.BinarySearchFunc(known, Release{Version: plan.Version}, orderOf(p, known))
		for _, r := range known[max(0, i-2):min(len(known), i+2)] {
			e.Nearest = append(e.Nearest, r.Version)
		}
		return nil, e
	}

	if p.Type == catalog.Docker {
		s.addTags(ctx, p, plan, found, err == nil)
	} else {
		plan.addFiles(p, known)
		s.addNames(ctx, p, plan, year)
	}

	if weekErr != nil {
		plan.WeeklyDownloads = -1
	}
	for recorded, n := range week {
		if versioning.Covers(p, plan.Version, recorded) {
			plan.WeeklyDownloads += n
		}
	}

	// Use the downloaded versions only if the host lists none, because clients may request versions that don't exist.
	if len(listed) == 0 {
		listed = versions{}.withOthers(p, common(year)).withoutBuilds(p).sorted(p)
	}
	plan.Previous = Latest(p, listed, func(v string) bool {
		return versioning.Compare(v, plan.Version) >= 0 || versioning.Covers(p, plan.Version, v)
	})
	if plan.Previous != "" && s.sharesImage(ctx, p, plan, found[plan.Previous]) {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("Tags such as latest that have this image will be refused, because %s has the same digest. "+
			"Move them to another image first.", plan.Previous))
	}
	return plan, nil
}

// addTags adds the stopped tags of an image to a plan, and their digests if the list of tags is complete.
func (s *Finder) addTags(ctx context.Context, p *catalog.Package, plan *Plan, found versions, isComplete bool) {
	for _, r := range found {
		plan.Tags = append(plan.Tags, plan.stopped(p, slices.Values(r.Tags))...)
	}
	slices.Sort(plan.Tags)

	if isComplete {
		plan.digests = s.digests(ctx, p, plan.Tags)
	}
	if plan.digests == nil {
		plan.Continues = append(plan.Continues, "Tags such as latest once the version's tags are deleted, because their digests are unknown. Move such tags first.")
	}
}

// addFiles adds the stopped versions and their files.
func (p *Plan) addFiles(pkg *catalog.Package, known []Release) {
	for _, r := range known {
		if !versioning.Covers(pkg, p.Version, r.Version) {
			if strings.HasPrefix(r.Version, p.Version+"+") {
				p.Continues = append(p.Continues, fmt.Sprintf("Files of %q, which is another version. Helm indexes and update checks do treat it as withdrawn.", r.Version))
			}
			continue
		}
		p.Versions = append(p.Versions, r.Version)
		for _, f := range r.Files {
			p.Files = append(p.Files, f.Name)
		}
	}
	slices.Sort(p.Versions)
}

// addNames adds the names of the affected charts or packages to a plan. One Tallygate package may serve a whole repository, in
// which several charts can have the same version number.
func (s *Finder) addNames(ctx context.Context, p *catalog.Package, plan *Plan, downloads map[string]int64) {
	recorded := plan.stopped(p, maps.Keys(downloads))
	if s.Names == nil || p.Type != catalog.File || len(recorded) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	names, err := s.Names(ctx, p, recorded)
	if err != nil {
		plan.Unanswered = append(plan.Unanswered, "The names of the downloaded charts or packages can't be read at the moment.")
	}
	if len(names) > 1 {
		plan.Names = slices.Sorted(slices.Values(names))
	}
}

// stopped returns the tags or versions that the withdrawal covers, sorted.
func (p *Plan) stopped(pkg *catalog.Package, texts iter.Seq[string]) []string {
	return slices.DeleteFunc(slices.Sorted(texts), func(text string) bool { return !versioning.Covers(pkg, p.Version, text) })
}

// StopsOtherVersions reports whether Versions contains anything other than the withdrawn version itself.
func (p *Plan) StopsOtherVersions() bool {
	return slices.ContainsFunc(p.Versions, func(v string) bool { return v != p.Version })
}

// sharesImage reports whether the previous release, which may be nil, shares an image digest with the version to withdraw.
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

// digests returns the digests of all tags, or nil if any is unavailable. Given a partial result, nodes wouldn't look up the
// missing digests.
func (s *Finder) digests(ctx context.Context, p *catalog.Package, tags []string) map[string]string {
	if len(tags) == 0 || len(tags) > catalog.MaxWithdrawnTags {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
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
			version = versioning.OfTag(version)
		}
		if versioning.IsVersion(version) {
			v.add(version, time.Time{})
		}
	}
	return v
}

// withoutBuilds removes builds such as 1.1.0-1.el9 if their release is among the versions too.
func (v versions) withoutBuilds(p *catalog.Package) versions {
	maps.DeleteFunc(v, func(version string, _ *Release) bool {
		release := versioning.WithoutBuild(version)
		return p.Type == catalog.File && release != version && v[release] != nil
	})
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
		_, fixedVersion := versioning.SplitTag(tag)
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
