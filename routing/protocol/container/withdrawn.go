package container

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// deletedTagTime is how long after a withdrawal its moving tags are served although the registry has deleted them. It ends, so
// that an owner can retire such a tag.
const deletedTagTime = 30 * 24 * time.Hour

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
	if withdrawal != nil && !p.upstream.mayNeedCredentials() {
		return withdrawnError(pkg, withdrawal)
	}
	if withdrawal == nil && len(comparedWith(pkg, tag)) == 0 {
		return nil
	}

	// Ask the registry for the tag's digest. This also checks that the client may access the image, so that unauthorized clients
	// don't learn the reason for a withdrawal.
	digest, at, err := p.servedDigest(p.r.Context())
	switch {
	case withdrawal == nil && p.isDeleted(err) && p.replaceDeletedTag(pkg):
		return nil
	case err != nil:
		return err
	case withdrawal != nil:
		return withdrawnError(pkg, withdrawal)
	case digest == "":
		return nil
	}
	return p.avoidImage(pkg, p.noteServed(at, digest))
}

// avoidImage changes or refuses a request whose tag has the image of a withdrawn version.
func (p *pull) avoidImage(pkg *catalog.Package, served servedTag) error {
	found, err := p.findWithdrawn(pkg, served)
	if err != nil {
		return err
	}
	if found == nil {
		p.checkedDigest = served.digest
		return nil
	}

	previous := p.previousTag(pkg, found, served.digest)
	if previous == "" {
		return withdrawnError(pkg, found.Withdrawal)
	}

	p.requestTag(previous)
	return nil
}

// noImage is the digest under which [pull.noteServed] remembers a deleted tag.
const noImage = "deleted"

// isDeleted reports whether the registry lacks the requested tag, given its answer. While the registry fails, its last answer holds.
func (p *pull) isDeleted(answer error) bool {
	if isMissing(answer) {
		p.noteServed(p.upstream.own, noImage)
		return true
	}

	last, _ := p.handler.servedTags.Get(p.manifestKey(p.upstream.own))
	fails := answer != nil && (!answered(answer) || isBusy(answer))
	return fails && last.digest == noImage
}

// replaceDeletedTag changes the request for a moving tag that the registry no longer has, and reports whether it did. Some
// registries delete all tags of an image together, so deleting a withdrawn image would end latest.
func (p *pull) replaceDeletedTag(pkg *catalog.Package) bool {
	tag := p.target.reference

	var last *catalog.Withdrawal // the most recent that had the tag
	for _, w := range comparedWith(pkg, tag) {
		hadTag := w.Digests[tag] != "" && time.Since(w.At) < deletedTagTime
		if hadTag && (last == nil || w.At.After(last.At)) {
			last = w
		}
	}
	if last == nil {
		return false
	}

	digest := last.Digests[tag]
	p.mayLackAccess = p.upstream.mayNeedCredentials()
	previous := p.previousTag(pkg, &withdrawnImage{Withdrawal: last, tags: tagsWith(last.Digests, digest)}, digest)
	if previous == "" {
		return false
	}

	p.requestTag(previous)
	return true
}

// requestTag makes the pull serve another tag.
func (p *pull) requestTag(tag string) {
	p.target.reference = tag
	p.onward.target.reference = tag
}

// previousTag returns the tag to serve instead of the requested one, which has a withdrawn image with the given digest. It returns
// "" if the requested tag can't move back, or if the previous version has no such tag with another image.
func (p *pull) previousTag(pkg *catalog.Package, found *withdrawnImage, digest string) string {
	previous := versioning.Instead(pkg, found.Version)
	for _, withdrawnTag := range found.tags {
		instead := versioning.TagInstead(p.target.reference, withdrawnTag, found.Version, previous)
		if instead == "" {
			continue
		}

		if other := p.digestOfPrevious(instead); other != "" && other != digest {
			return instead
		}
	}
	return ""
}

// withdrawnError returns the response to a request for a withdrawn version.
func withdrawnError(pkg *catalog.Package, w *catalog.Withdrawal) error {
	return refuse(http.StatusForbidden, codeDenied, releases.Withdrawn(pkg, w)).because(errWithdrawn)
}

// recheck returns an error if the requested tag is about to be served with a withdrawn image from a registry.
//
// The first check isn't always enough. Suppose that [pull.avoidWithdrawn] finds a good digest for latest at the image's registry.
// The registry then answers the GET with 429, and a failover that lags behind still has the withdrawn image as latest. The tag
// can also move between the two requests, or come from an older entry of the cache.
//
// The error counts as a failure of the registry, so that the next registry is tried.
func (p *pull) recheck(at endpoint, digest string) error {
	pkg := p.withdrawals()
	if pkg == nil || p.target.byDigest() {
		return nil
	}
	if digest == "" || digest == p.checkedDigest {
		return nil
	}

	found, err := p.findWithdrawn(pkg, p.noteServed(at, digest))
	if found != nil {
		return refuse(http.StatusServiceUnavailable, codeUnavailable, "a registry of this image has a withdrawn version under this tag; try again")
	}
	return err
}

// errWithdrawn marks the refusal of a withdrawn version, so that it isn't recorded as a failure of the registry.
var errWithdrawn = errors.New("the version was withdrawn")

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
