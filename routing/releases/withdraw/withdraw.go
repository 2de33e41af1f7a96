// Package withdraw lists the releases of a package of any type, and works out what withdrawing a release would do. It changes
// nothing: a withdrawal is a field of the package, which the handlers of files, images and Python indexes read.
package withdraw

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// lookupTimeout limits each wait for an origin or a report. It is short because a withdrawal is urgent.
const lookupTimeout = 3 * time.Second

// Finder finds the versions of packages. Its functions return when their context ends. It is safe for concurrent use.
type Finder struct {
	Lists  *releases.Lists
	Python func(context.Context, *catalog.Package) ([]python.File, error)
	Tags   func(context.Context, *catalog.Package) ([]string, error) // returns the whole list, or an error
	Digest func(ctx context.Context, p *catalog.Package, tag string) (string, error)

	// Downloads returns the downloads by version over the given number of recent days. For an image, the version is the tag of the
	// delivered release, if known.
	Downloads func(ctx context.Context, p *catalog.Package, days int) (map[string]int64, error)

	// Names returns the names of the charts or packages that appear in the stored downloads of the given versions. It may be nil.
	Names func(ctx context.Context, p *catalog.Package, versions []string) ([]string, error)

	createImages sync.Once
	images       *origin.Cache[imageKey, imageList] // see [Finder.imageLists]
}

// Release is a version of a package.
type Release struct {
	Version   string    `json:"version"`
	Published time.Time `json:"published,omitzero"`
	Files     []File    `json:"files,omitempty"`
	Tags      []string  `json:"tags,omitempty"` // of an image

	Builds []string `json:"builds,omitempty" doc:"Longer versions of an image that have the same digest, such as 4.0.19.2979 for 4.0.19"`

	Pre bool `json:"pre,omitempty"` // its host calls it a pre-release

	Yanked bool `json:"yanked,omitempty" doc:"All files are yanked at the Python index, so only clients that name this version get it"`
}

// File is a file of a release.
type File struct {
	Name string `json:"name"`
	Size int64  `json:"size,omitempty" doc:"In bytes; missing if unknown"`

	Unconfirmed string `json:"unconfirmed,omitempty" doc:"SHA-256 of a replacement that no person has confirmed"`
}

// Latest returns the version that a client gets if it names none, or "". skip leaves out further versions, and may be nil.
func Latest(p *catalog.Package, list []Release, skip func(version string) bool) string {
	isCommitOrDate := commitsAndDatesAmong(p, list)
	offers := slicesx.Map(list, func(r Release) releases.Offer {
		stopped := r.Yanked || versioning.Withdrawal(p, r.Version) != nil || skip != nil && skip(r.Version)
		return releases.Offer{Version: r.Version, Published: r.Published, Pre: r.Pre, Stopped: stopped || isCommitOrDate(r.Version)}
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
		if p.Type == catalog.Docker {
			for _, line := range linesOf(version) {
				moving[line] = true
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

// linesOf returns the moving tags that an image's version implies: 1 and 1.4 for 1.4.2. A pre-release implies them only if it
// begins a line, because 1.4 may be a release of its own before 1.4.1-rc.1.
func linesOf(version string) (lines []string) {
	numbers := strings.Split(versioning.Numbers(version), ".")
	for i := 1; i < min(len(numbers), 3); i++ {
		beginsLine := strings.Trim(strings.Join(numbers[i:], ""), "0") == ""
		if beginsLine || !versioning.IsPreRelease(version) {
			lines = append(lines, strings.Join(numbers[:i], "."))
		}
	}
	return lines
}

// Releases returns the releases that the hosts of a package list, the highest first. It waits only briefly. Together with an
// error, it may return an earlier list, or the releases of only some of the hosts.
func (s *Finder) Releases(ctx context.Context, p *catalog.Package) ([]Release, error) {
	if p.Type == catalog.Docker {
		return s.imageReleases(ctx, p)
	}

	found, err := s.listed(ctx, p)
	return found.sorted(p), err
}

// listed asks the hosts of a package for its releases.
func (s *Finder) listed(ctx context.Context, p *catalog.Package) (found versions, err error) {
	if p.Type == catalog.Docker {
		return s.freshTags(ctx, p)
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	found = versions{}
	switch p.Type {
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
			err = cmp.Or(s.Lists.Ask(ctx, releases.Question{Project: product.Project, Urgent: true}, lookupTimeout), err)
			k := releases.Known{Package: p, Product: product, List: s.Lists.List(product.Project)}
			for _, listed := range shownReleases(k) {
				found.addListed(k, listed)
			}
		}
	}
	return found, err
}

// addListed adds a release of a file package, with its files.
func (v versions) addListed(k releases.Known, listed *releases.Release) {
	r := v.add(listed.Version(), listed.Published)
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

// shownReleases returns a product's own releases, plus any release of another product in which a replaced file awaits
// confirmation.
func shownReleases(k releases.Known) []*releases.Release {
	shown := k.OwnReleases()
	for _, replaced := range k.Unconfirmed() {
		if !slices.Contains(shown, replaced.Release) {
			shown = append(shown, replaced.Release)
		}
	}
	return shown
}
