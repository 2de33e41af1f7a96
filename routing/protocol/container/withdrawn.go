package container

import (
	"cmp"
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
)

const (
	maxCompared  = 10 // withdrawn versions without stored digests that a tag is compared with, the highest ones
	withdrawnTTL = time.Minute
	maxTagPages  = 20
)

// withdrawals returns the package if versions of it are withdrawn, and else nil.
func (p *pull) withdrawals() *catalog.Package {
	if pkg := p.rule.Package; pkg != nil && pkg.HasWithdrawals() {
		return pkg
	}
	return nil
}

// avoidWithdrawn refuses the tags of withdrawn versions, and other tags with their digests. It changes a moving one into
// the tag of the version before: registries that pull through would answer an error with what they have cached.
func (p *pull) avoidWithdrawn() error {
	pkg, tag := p.withdrawals(), p.target.reference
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
	denied := func(w *catalog.Withdrawal) error {
		return refuse(http.StatusForbidden, codeDenied, releases.Withdrawn(pkg, w)).because(errWithdrawn)
	}
	w, candidates := releases.WithdrawalOf(pkg, Covers, tag), comparedWith(pkg, tag)
	if w != nil && !p.upstream.mayNeedCredentials() {
		return denied(w)
	}
	if w == nil && len(candidates) == 0 {
		return nil
	}
	digest, err := p.lookup(tag).digest(p.r.Context()) // which also keeps the reason from clients without access
	switch {
	case err != nil:
		return err
	case w != nil:
		return denied(w)
	case digest == "":
		return nil
	}
	for _, w := range candidates {
		same, err := p.tagsWith(w, digest)
		if err != nil {
			return err
		}
		if len(same) == 0 {
			continue
		}
		previous := pkg.Instead(w.Version)
		for _, other := range same {
			before, after, ok := cutVersion(w.Version, other)
			if !ok || previous == "" || !movesBack(tag, before+after, w.Version, previous) {
				continue
			}
			instead := before + tagOf(previous) + after
			if known, err := p.knownDigest(instead); err == nil && known != "" && known != digest {
				p.target.reference, p.onward.target.reference = instead, instead
				return nil
			}
		}
		return denied(w)
	}
	p.checked = digest
	return nil
}

// refuseWithdrawn returns an error if the requested tag must not have a digest. It is a failure of the registry, so
// that the next one is tried.
func (p *pull) refuseWithdrawn(digest string) error {
	for _, w := range comparedWith(p.rule.Package, p.target.reference) {
		if same, err := p.tagsWith(w, digest); err != nil || len(same) > 0 {
			return cmp.Or[error](err, refuse(http.StatusServiceUnavailable, codeUnavailable, "a registry of this image has a withdrawn version under this tag; try again"))
		}
	}
	return nil
}

// tagsWith returns the tags of a withdrawn version that have a digest, the shortest first. Withdrawals from catalog
// files, or while the registry was down, may have no digests: the registry is then asked for the likely tags.
func (p *pull) tagsWith(w *catalog.Withdrawal, digest string) (list []string, err error) {
	digests := w.Digests
	if len(digests) == 0 {
		digests = map[string]string{}
		for _, form := range tagForms(p.target.reference) {
			tag := form[0] + tagOf(w.Version) + form[1]
			if digests[tag], err = p.knownDigest(tag); err != nil {
				return nil, err
			}
		}
	}
	for tag, d := range digests {
		if d == digest {
			list = append(list, tag)
		}
	}
	slices.SortFunc(list, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	return list, nil
}

// errWithdrawn is the cause of a refusal that is no failure of the registry.
var errWithdrawn = errors.New("the version was withdrawn")

// comparedWith returns the withdrawals whose digests a tag must not have. Tags of other versions, such as 1.4.1 and 1.3,
// are served even if their image is the same.
func comparedWith(pkg *catalog.Package, tag string) []*catalog.Withdrawal {
	var line string
	if versionTag.MatchString(tag) {
		line = VersionOf(tag)
	}
	var stored, others []*catalog.Withdrawal
	for i, w := range pkg.Withdrawn {
		switch {
		case !w.UndoneAt.IsZero(), strings.Contains(line, ".") && !inLine(line, w.Version):
		case len(w.Digests) > 0:
			stored = append(stored, &pkg.Withdrawn[i])
		default:
			others = append(others, &pkg.Withdrawn[i])
		}
	}
	slices.SortFunc(others, func(a, b *catalog.Withdrawal) int { return releases.Compare(b.Version, a.Version) })
	return append(stored, others[:min(len(others), maxCompared)]...)
}

// lookup returns a copy of the pull that asks for another tag. It may outlive the request.
func (p *pull) lookup(tag string) *pull {
	q := *p
	q.target.reference, q.onward.target.reference, q.onward.method = tag, tag, http.MethodHead
	q.onward.out = outgoing(p.r, q.target)
	q.onward.out.Del("If-None-Match")
	q.onward.out.Del("If-Modified-Since")
	return &q
}

// digest returns the digest of the manifest that the client would get, or "" if the registry doesn't tell.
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
		h, err := p.onward.share(ctx, ep, keyOfManifest(ep, p.target, accept), accept)
		if err == nil {
			digest = h.digest
		} else if errors.As(err, new(*redirectError)) {
			return nil
		}
		return err
	})
	if h, _ := p.stale(p.upstream.endpoints, false); allFailed && h != nil {
		return h.digest, nil
	}
	return digest, err
}

// knownDigest returns the digest of a version's tag, or "" if it never had one. The last one stays known while the
// registry is down, and after the tag was deleted. Only clients that could read the moving tag get here.
func (p *pull) knownDigest(tag string) (string, error) {
	q := p.lookup(tag)
	key := keyOfManifest(p.upstream.endpoints[0], q.target, q.onward.out.Get("Accept"))
	known := p.handler.versionDigests.Entry(key)
	if time.Now().Before(known.Until) || !validTag.MatchString(tag) {
		return known.Value, nil
	}
	e, err := p.handler.versionDigests.Refresh(p.r.Context(), key, known, origin.Gateways(p.r.Header), origin.Forever, func(ctx context.Context) (string, time.Duration, error) {
		digest, err := q.digest(ctx)
		if answered(err) && !isBusy(err) {
			digest, err = known.Value, nil
		}
		return digest, withdrawnTTL, err
	})
	if !e.Checked.IsZero() {
		err = nil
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
	var names []string
	if pkg := p.withdrawals(); pkg != nil && json.Unmarshal(list["tags"], &names) == nil {
		list["tags"], _ = json.Marshal(slices.DeleteFunc(names, func(tag string) bool { return releases.WithdrawalOf(pkg, Covers, tag) != nil }))
	}
	return json.Marshal(list)
}

// recheck returns an error if a tag has changed to a withdrawn image since it was checked. A failover that lags
// behind can also have one.
func (p *pull) recheck(digest string) error {
	if pkg := p.rule.Package; pkg == nil || len(pkg.Withdrawn) == 0 || p.target.byDigest() || digest == "" || digest == p.checked {
		return nil
	}
	return p.refuseWithdrawn(digest)
}
