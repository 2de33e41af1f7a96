package withdraw

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

const (
	readingTimeout = 30 * time.Minute // for a whole list of tags

	// costlyListTTL is how long a slow or long list is reused. Other lists are read for each view, so that a new tag shows at once.
	costlyListTTL = time.Minute
	longList      = 10_000 // tags

	maxKeptTags = 500_000 // of all images together; about 30 MB
)

// ErrReading is returned while the list of an image's tags is being read in the background.
var ErrReading = errors.New("the registry is still sending its list of tags")

// imageKey identifies a list of tags. It includes the package, because reading may need the credentials of its owner.
type imageKey struct{ packageID, owner, registry, repository string }

// imageList is the result of reading an image's tags. It is shared, and never changed.
type imageList struct {
	releases []Release // of the last whole list
	tags     int       // the length of that list
	compared []string  // the versions that may be builds, and whose digests were compared
	err      error     // of the last attempt
}

// size returns the number of tags, plus one so that an empty list counts too.
func (l imageList) size() (n int64) {
	for _, r := range l.releases {
		n += int64(len(r.Tags))
	}
	return n + 1
}

// imageLists returns the lists that pages and commands share.
func (s *Finder) imageLists() *origin.Cache[imageKey, imageList] {
	s.createImages.Do(func() {
		s.images = origin.NewCache(origin.CacheOptions[imageKey, imageList]{
			Limit:   maxKeptTags,
			Size:    func(_ imageKey, l imageList) int64 { return l.size() },
			Timeout: readingTimeout,
		})
	})
	return s.images
}

// Close ends the readings that run in the background.
func (s *Finder) Close() { s.imageLists().Close() }

// imageReleases starts or joins a reading of an image's tags, and waits briefly for it. If the reading fails or takes longer, it
// returns the last whole list, if any, together with an error.
func (s *Finder) imageReleases(ctx context.Context, p *catalog.Package) ([]Release, error) {
	key := imageKey{p.ID, p.Owner, p.Image.Registry, p.Image.Repository}
	last := s.imageLists().Entry(key)
	if time.Now().Before(last.Until) {
		return slices.Clone(last.Value.releases), last.Value.err
	}

	read := func(ctx context.Context) (list imageList, ttl time.Duration, _ error) {
		began := time.Now()
		list = s.readImage(ctx, p, last.Value)
		if time.Since(began) >= lookupTimeout || list.tags >= longList {
			ttl = costlyListTTL
		}
		return list, ttl, nil
	}

	fresh, err := s.imageLists().Refresh(ctx, key, last, 0, lookupTimeout, read)
	if errors.Is(err, origin.ErrSlow) {
		err = ErrReading
	}
	return slices.Clone(fresh.Value.releases), cmp.Or(fresh.Value.err, err)
}

// readImage reads the tags of an image. The parameter "before" is the previous result, which may be zero.
func (s *Finder) readImage(ctx context.Context, p *catalog.Package, before imageList) imageList {
	tags, err := s.Tags(ctx, p)
	if err != nil {
		before.err = err
		return before
	}

	found := versionsOfTags(tags)
	for _, r := range before.releases {
		for _, build := range r.Builds {
			found.mergeBuild(build)
		}
	}

	// Compare a version again only after a push.
	var compared []string
	if len(tags) == before.tags {
		compared = before.compared
	}
	added := s.mergeBuilds(ctx, p, found, func(version string) bool { return !slices.Contains(compared, version) })
	return imageList{releases: found.sorted(p), tags: len(tags), compared: slices.Concat(compared, added)}
}

// ImageReleases returns the releases among the tags of an image, the highest first, without commits and dates. It knows no
// digests, so builds are listed as releases.
func ImageReleases(p *catalog.Package, tags []string) []Release {
	list := versionsOfTags(tags).sorted(p)
	isCommitOrDate := commitsAndDatesAmong(p, list)
	return slices.DeleteFunc(list, func(r Release) bool { return isCommitOrDate(r.Version) })
}

func versionsOfTags(tags []string) versions {
	found := versions{}
	for _, tag := range tags {
		r := found.add(versioning.OfTag(tag), time.Time{})
		r.Tags = append(r.Tags, tag)
	}
	return found
}

// HasTag reports whether the registry of an image has the tag of a version, with or without "v". It needs no list of tags.
func (s *Finder) HasTag(ctx context.Context, p *catalog.Package, version string) bool {
	tag := versioning.InTag(version)
	if versioning.OfTag(tag) == "" {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	spellings := []string{tag}
	if versioning.BeginsWithVersion(tag) {
		spellings = append(spellings, "v"+tag)
	}
	return slices.ContainsFunc(spellings, func(tag string) bool {
		_, err := s.Digest(ctx, p, tag)
		return err == nil
	})
}

// digests returns the digests of those tags for which the registry answers in time.
func (s *Finder) digests(ctx context.Context, p *catalog.Package, tags []string) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	found := make([]string, len(tags))
	var asking errgroup.Group
	asking.SetLimit(maxLookups)
	for i, tag := range tags {
		asking.Go(func() (err error) {
			found[i], err = s.Digest(ctx, p, tag)
			return err
		})
	}
	_ = asking.Wait() // callers notice a missing tag

	digests := make(map[string]string, len(tags))
	for i, tag := range tags {
		if found[i] != "" {
			digests[tag] = found[i]
		}
	}
	return digests
}
