package container

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// A weekly job may rebuild a withdrawn release, and push it as 1.4.2-r1 and as latest. Such names can't be guessed, so the
// registry's list of tags has to show them.

const (
	maxBuildLists = 1000 // images whose later builds are cached
	maxBuilds     = 64   // tags of one image whose digests are requested

	// A job pushes the tags of a build within minutes, in any order. So the list is read each minute while a tag's image is new.
	pushTime        = 15 * time.Minute
	settledBuildTTL = 10 * time.Minute
)

// buildsKey identifies an image's registry and its withdrawals.
type buildsKey struct {
	at      endpoint
	pkg     string
	version uint64
}

// findLaterBuild returns the withdrawn version whose later build the requested tag has, or nil.
func (p *pull) findLaterBuild(pkg *catalog.Package, candidates []*catalog.Withdrawal, served servedTag) *withdrawnImage {
	if len(candidates) == 0 {
		return nil
	}

	for _, tag := range tagsWith(p.laterBuilds(pkg, served), served.digest) {
		w := versioning.Withdrawal(pkg, tag)
		if !slices.Contains(candidates, w) {
			continue
		}

		// The previous version rarely has a build of the same name, so its usual tags come next.
		usual := versioning.FollowedTags(p.target.reference, w)
		if !p.wasRepointed(pkg, w, usual[0], served) {
			return &withdrawnImage{w, append([]string{tag}, usual...)}
		}
	}
	return nil
}

// laterBuilds returns the digests of the withdrawn tags that the withdrawals haven't stored. If the image's registry doesn't answer
// in time, it returns the last ones, because the pulls of good images must go on.
func (p *pull) laterBuilds(pkg *catalog.Package, served servedTag) map[string]string {
	key := buildsKey{p.upstream.own, pkg.ID, pkg.Version}
	known := p.handler.laterBuilds.Entry(key)

	ttl := withdrawnTTL
	if known.Checked.Sub(served.since) > pushTime {
		ttl = settledBuildTTL
	}
	if !known.Checked.Before(served.since) && time.Since(known.Checked) < ttl {
		return known.Value
	}

	own := p.forTag("")
	own.upstream.endpoints, own.unavailable, own.unreached = []endpoint{p.upstream.own}, nil, nil
	own.onward.out.Set("User-Agent", userAgent)
	fetch := func(ctx context.Context) (map[string]string, time.Duration, error) {
		digests := own.readLaterBuilds(ctx, pkg)
		for tag, digest := range known.Value { // a moving tag may keep the image of a deleted tag
			if digests[tag] == "" {
				digests[tag] = digest
			}
		}
		return digests, settledBuildTTL, nil
	}

	// Only the first pulls of a new image wait, so that a slow list doesn't slow down all pulls.
	wait := max(0, lookupWait-time.Since(served.since))
	e, _ := p.handler.laterBuilds.Refresh(p.r.Context(), key, known, origin.Gateways(p.r.Header), wait, fetch) // after an error, e is known
	return e.Value
}

// readLaterBuilds asks the registry for the [pull.laterBuilds], beginning with the highest versions, and returns those it finds.
func (p *pull) readLaterBuilds(ctx context.Context, pkg *catalog.Package) map[string]string {
	list := *p
	list.target.kind, list.onward.target.kind, list.onward.method = tags, tags, http.MethodGet
	list.onward.out = p.onward.out.Clone()
	list.onward.out.Del("Accept")
	names, _ := list.readTags(ctx, func() {}) // some registries list no tags

	names = slices.DeleteFunc(names, func(tag string) bool {
		w := versioning.Withdrawal(pkg, tag)
		return w == nil || w.Digests[tag] != "" || !validTag.MatchString(tag)
	})
	slices.SortFunc(names, func(a, b string) int { return versioning.Compare(b, a) })
	names = names[:min(len(names), maxBuilds)]

	found := make([]string, len(names))
	var asking sync.WaitGroup
	for i, tag := range names {
		q := *p
		q.requestTag(tag)
		q.onward.out = p.onward.out.Clone()
		asking.Go(func() { found[i], _ = q.askDigest(ctx) }) // the next list asks again
	}
	asking.Wait()

	digests := map[string]string{}
	for i, tag := range names {
		digests[tag] = found[i]
	}
	maps.DeleteFunc(digests, func(_, digest string) bool { return digest == "" })
	return digests
}
