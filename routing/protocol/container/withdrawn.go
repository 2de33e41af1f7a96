package container

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

const (
	maxCompared  = 10 // how many withdrawn versions without stored digests are compared with a tag, highest first
	withdrawnTTL = time.Minute
)

// withdrawals returns the image's package if any of its versions are withdrawn. Otherwise, it returns nil.
func (p *pull) withdrawals() *catalog.Package {
	pkg := p.rule.Package
	if pkg == nil {
		pkg = p.deletedPackage()
	}

	if pkg != nil && pkg.HasWithdrawals() {
		return pkg
	}
	return nil
}

// deletedPackage returns the name and withdrawals of the deleted package of a collection's image, or nil. The package is only
// created again after the next pull, and that pull must not get a withdrawn version either.
func (p *pull) deletedPackage() *catalog.Package {
	packages := p.handler.firstPulls.packages
	if packages == nil {
		return nil
	}

	withdrawn := packages.Withdrawn(p.rule.Collection, p.target.name)
	if len(withdrawn) == 0 {
		return nil
	}
	return &catalog.Package{Name: p.target.name, Type: catalog.Docker, Withdrawn: withdrawn}
}

// avoidWithdrawn refuses the tags of withdrawn versions, and other tags that point to a withdrawn image.
//
// A moving tag falls back to the previous version instead. If 1.4.2 is withdrawn and latest still points to its digest, a request
// for latest becomes a request for 1.4.1. A refusal wouldn't help, because pull-through registries answer an error with their
// cached copy, which is the withdrawn image.
func (p *pull) avoidWithdrawn() error {
	pkg := p.withdrawals()
	if pkg == nil {
		return nil
	}

	if p.target.kind == tags {
		p.upstream.alwaysProxy = true // for [pull.listedTags]
		p.r.Header.Del("If-None-Match")
		p.r.Header.Del("If-Modified-Since")
	}
	if p.target.kind != manifest || p.target.byDigest() {
		return nil
	}

	// The name of the tag may be enough to decide.
	tag := p.target.reference
	withdrawal := versioning.Withdrawal(pkg, tag)
	candidates := comparedWith(pkg, tag)
	if withdrawal != nil && !p.upstream.mayNeedCredentials() {
		return withdrawnError(pkg, withdrawal)
	}
	if withdrawal == nil && len(candidates) == 0 {
		return nil
	}

	// Ask the registry for the tag's digest. This also checks that the client may access the image, so that unauthorized clients
	// don't learn the reason for a withdrawal.
	digest, err := p.forTag(tag).digest(p.r.Context())
	switch {
	case err != nil:
		return err
	case withdrawal != nil:
		return withdrawnError(pkg, withdrawal)
	case digest == "":
		return nil
	}

	for _, w := range candidates {
		sameImage, err := p.tagsWith(w, digest)
		if err != nil {
			return err
		}
		if len(sameImage) == 0 {
			continue
		}

		previous, ok := p.previousTag(pkg, w, sameImage, digest)
		if !ok {
			return withdrawnError(pkg, w)
		}
		p.target.reference = previous
		p.onward.target.reference = previous
		return nil
	}

	p.checkedDigest = digest
	return nil
}

// previousTag returns the tag to serve if the requested tag points to digest, an image of the withdrawn version w. sameImage
// lists the tags of w that point to this digest. The result keeps their variant: for 1.4.2-alpine, it may be 1.4.1-alpine. ok is
// false if the requested tag isn't a moving tag, or if the previous version isn't known to have a different image.
func (p *pull) previousTag(pkg *catalog.Package, w *catalog.Withdrawal, sameImage []string, digest string) (tag string, ok bool) {
	previous := versioning.Instead(pkg, w.Version)
	if previous == "" {
		return "", false
	}

	for _, withdrawnTag := range sameImage {
		before, after, ok := versioning.CutTag(withdrawnTag, w.Version)
		if !ok || !movesBack(p.target.reference, before+versioning.Variant(previous)+after, w.Version, previous) {
			continue
		}

		instead := before + versioning.InTag(previous) + after
		known, err := p.knownDigest(instead)
		if err == nil && known != "" && known != digest {
			return instead, true
		}
	}
	return "", false
}

// withdrawnError returns the response to a request for a withdrawn version.
func withdrawnError(pkg *catalog.Package, w *catalog.Withdrawal) error {
	return refuse(http.StatusForbidden, codeDenied, releases.Withdrawn(pkg, w)).because(errWithdrawn)
}

// recheck returns an error if the requested tag is about to be served with a withdrawn image.
//
// The first check isn't always enough. Suppose that [pull.avoidWithdrawn] finds a good digest for latest at the image's registry.
// The registry then answers the GET with 429, and a failover that lags behind still has the withdrawn image as latest. The tag
// can also move between the two requests, or come from an older entry of the cache.
//
// The error counts as a failure of the registry, so that the next registry is tried.
func (p *pull) recheck(digest string) error {
	pkg := p.withdrawals()
	if pkg == nil || p.target.byDigest() {
		return nil
	}
	if digest == "" || digest == p.checkedDigest {
		return nil
	}

	for _, w := range comparedWith(pkg, p.target.reference) {
		sameImage, err := p.tagsWith(w, digest)
		if err != nil {
			return err
		}
		if len(sameImage) > 0 {
			return refuse(http.StatusServiceUnavailable, codeUnavailable, "a registry of this image has a withdrawn version under this tag; try again")
		}
	}
	return nil
}

// tagsWith returns the tags of a withdrawn version that point to digest, the shortest first. Withdrawals from catalog files, or
// made while the registry was down, may have no digests: the registry is then asked for the likely tags.
func (p *pull) tagsWith(w *catalog.Withdrawal, digest string) (list []string, err error) {
	digests := w.Digests
	if len(digests) == 0 {
		digests = map[string]string{}
		for _, form := range tagForms(p.target.reference) {
			tag := form.before + versioning.InTag(w.Version) + form.after
			digests[tag], err = p.knownDigest(tag)
			if err != nil {
				return nil, err
			}
		}
	}

	for tag, d := range digests {
		if d == digest {
			list = append(list, tag)
		}
	}
	slices.SortFunc(list, versioning.ComparePlainness)
	return list, nil
}

// errWithdrawn marks the refusal of a withdrawn version, so that it isn't recorded as a failure of the registry.
var errWithdrawn = errors.New("the version was withdrawn")

// comparedWith returns the withdrawals whose digests must be compared with a tag's digest. It leaves a withdrawal out if the tag
// names a different version or release line. If 1.4.2 is withdrawn, the tags 1.4.1 and 1.3 are served even if they point to the
// same image. But 1.4.2.7 is compared, because with the same image it is a build of 1.4.2.
func comparedWith(pkg *catalog.Package, tag string) []*catalog.Withdrawal {
	var line string
	if versioning.BeginsWithVersion(tag) {
		line = versioning.OfTag(tag)
	}

	var stored, others []*catalog.Withdrawal
	for i, w := range pkg.Withdrawn {
		undone := !w.UndoneAt.IsZero()
		if undone {
			continue
		}
		mayBeBuild := catalog.SameVersion(versioning.Base(line), w.Version)
		otherLine := strings.Contains(line, ".") && !versioning.InLine(line, w.Version) && !mayBeBuild
		if otherLine {
			continue
		}

		if len(w.Digests) > 0 {
			stored = append(stored, &pkg.Withdrawn[i])
		} else {
			others = append(others, &pkg.Withdrawn[i])
		}
	}

	slices.SortFunc(others, func(a, b *catalog.Withdrawal) int { return versioning.Compare(b.Version, a.Version) })
	return append(stored, others[:min(len(others), maxCompared)]...)
}

// forTag returns a copy of the pull that asks for another tag. It may outlive the request.
func (p *pull) forTag(tag string) *pull {
	q := *p
	q.target.reference = tag
	q.onward.target.reference = tag
	q.onward.method = http.MethodHead

	q.onward.out = outgoing(p.r, q.target)
	q.onward.out.Del("If-None-Match")
	q.onward.out.Del("If-Modified-Since")
	return &q
}

// digest returns the digest of the manifest that the client would get, or "" if the registry doesn't report it.
func (p *pull) digest(ctx context.Context) (digest string, err error) {
	if p.private {
		resp, _, err := p.fetch(ctx)
		if err != nil {
			return "", err
		}
		defer discard(resp)
		return digestOf(resp), nil
	}

	accept := p.onward.out.Get("Accept")
	allFailed, err := p.tryEach(ctx, func(ep endpoint, _ error) error {
		h, err := p.onward.fetchShared(ctx, ep, keyOfManifest(ep, p.target, accept), accept)
		if err == nil {
			digest = h.digest
		} else if errors.As(err, new(*redirectError)) {
			return nil
		}
		return err
	})

	stale, _ := p.findStale(p.upstream.endpoints, false)
	if allFailed && stale != nil {
		return stale.digest, nil
	}
	return digest, err
}

// knownDigest returns the digest of a version's tag, or "" if no digest is known. The last digest is remembered while the
// registry is down, and after the tag was deleted. All clients can share this cache, because a client gets here only after it was
// allowed to read the moving tag.
func (p *pull) knownDigest(tag string) (string, error) {
	q := p.forTag(tag)
	key := keyOfManifest(p.upstream.endpoints[0], q.target, q.onward.out.Get("Accept"))
	known := p.handler.versionDigests.Entry(key)
	if time.Now().Before(known.Until) || !validTag.MatchString(tag) {
		return known.Value, nil
	}

	fetch := func(ctx context.Context) (string, time.Duration, error) {
		digest, err := q.digest(ctx)
		if answered(err) && !isBusy(err) {
			// The tag is gone or denied, but a moving tag may still have its image.
			return known.Value, withdrawnTTL, nil
		}
		return digest, withdrawnTTL, err
	}
	e, err := p.handler.versionDigests.Refresh(p.r.Context(), key, known, origin.Gateways(p.r.Header), origin.Forever, fetch)

	everAnswered := !e.Checked.IsZero()
	if everAnswered {
		return e.Value, nil
	}
	return e.Value, err
}

// listedTags returns the body of tags/list with the client's name of the repository, and without withdrawn versions.
// All other fields are unchanged.
func (p *pull) listedTags(body []byte) ([]byte, error) {
	var list map[string]json.RawMessage
	if err := json.Unmarshal(body, &list); err != nil {
		return nil, badAnswer("its list of tags is invalid")
	}
	if list == nil {
		return body, nil
	}

	list["name"], _ = json.Marshal(p.target.name) // strings always encode

	if pkg := p.withdrawals(); pkg != nil {
		var names []string
		if err := json.Unmarshal(list["tags"], &names); err == nil {
			isWithdrawn := func(tag string) bool { return versioning.Withdrawal(pkg, tag) != nil }
			list["tags"], _ = json.Marshal(slices.DeleteFunc(names, isWithdrawn))
		}
	}
	return json.Marshal(list)
}
