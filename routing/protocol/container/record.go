package container

import (
	"cmp"
	"context"
	"encoding/json"
	"hash/maphash"
	"mime"
	"net/http"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
)

// record records that a manifest or blob was sent, or a redirect to it. digest is that of the
// served manifest, if known.
func (p *pull) record(status int, digest string, ep endpoint) {
	if p.target.kind != manifest && p.target.kind != blob {
		return
	}
	if p.target.byDigest() {
		digest = p.target.reference
	}
	p.recordEvent(p.rule, func(e *event.Event) {
		e.Type = event.BlobFetch
		e.Reference, e.Digest = p.target.reference, digest
		e.Status, e.OriginHost = status, ep.host
		if p.rule.Package == nil { // a collection's, at its first pull
			e.Package, e.PackageType = p.target.name, "docker"
			if packages := p.handler.firstPulls.packages; packages != nil {
				e.PackageID = packages.ID(p.rule.Collection, p.target.name)
			}
		}
		if p.target.kind == blob {
			return
		}
		e.Type = event.ManifestFetch
		if p.rule.Package == nil && p.r.Method == http.MethodGet && (status == http.StatusOK || p.open) {
			// Not before, because recordEvent does nothing for clients that ask not to be tracked.
			p.handler.firstPulls.offer(p.rule.Collection, p.target.name)
		}
		known := p.handler.metadata.get(ep, digest)
		if known.os != "" {
			// More reliable than the User-Agent, which describes the client, not the image.
			e.Platform, e.Arch = known.os, known.arch
		}
		if known.companion {
			e.Uncounted = event.Companion
		}
		e.Version = p.versionOf(ep, digest, known)
		if !p.target.byDigest() {
			p.recordTagRequest(ep, digest)
		}
	})
}

// tagRequestKeyOf returns the key of a request's client.
func (p *pull) tagRequestKeyOf(ep endpoint) tagRequestKey {
	var h maphash.Hash
	h.SetSeed(p.handler.tagRequests.seed)
	address, _ := p.handler.sources.Resolve(p.r).Addr.MarshalBinary()
	h.Write(address) //nolint:errcheck // never fails
	h.WriteByte(0)   //nolint:errcheck // never fails
	h.WriteString(p.r.Header.Get("User-Agent"))
	return tagRequestKey{h.Sum64(), ep}
}

// recordTagRequest records the tag that a client requests. If the digest is unknown because the
// registry itself responds, it is requested from the registry with HEAD, which registries don't
// count, once in [tagTTL] for all clients. The client doesn't wait for this.
func (p *pull) recordTagRequest(ep endpoint, digest string) {
	key := p.tagRequestKeyOf(ep)
	p.handler.tagRequests.add(key, p.target.reference, digest)
	if digest != "" || !p.open || p.r.Method != http.MethodHead {
		return
	}
	a := &registryRequest{handler: p.handler, target: p.target, method: http.MethodHead, out: outgoing(p.r, p.target)}
	accept := a.out.Get("Accept")
	kept := keyOfManifest(ep, p.target, accept)
	if h := p.handler.manifests.get(kept, false, false); h != nil {
		p.handler.tagRequests.setDigest(key, p.target.reference, h.digest)
		return
	}
	select {
	case p.handler.tagRequests.slots <- struct{}{}:
	default:
		return // people don't pull this many tags at once
	}
	// It outlives the request by resolveDeadline at most.
	ctx := context.WithoutCancel(p.r.Context())
	go func() {
		defer func() { <-p.handler.tagRequests.slots }()
		ctx, cancel := context.WithTimeoutCause(ctx, resolveDeadline, origin.ErrTimeout)
		defer cancel()
		if h, err := a.share(ctx, ep, kept, accept); err == nil && h.digest != "" {
			a.handler.tagRequests.setDigest(key, a.target.reference, h.digest)
		}
	}()
}

// versionOf returns the tag of a request for a manifest.
func (p *pull) versionOf(ep endpoint, digest string, known manifestMetadata) string {
	if !p.target.byDigest() {
		return p.target.reference
	}
	return p.handler.tagRequests.tag(p.tagRequestKeyOf(ep), digest, known)
}

// recordFailure records that an image couldn't be pulled because its registry is down, denies
// access or has paused the gateway.
func (p *pull) recordFailure(err error) {
	if err == nil || p.target.kind != manifest || p.rule.Package == nil || p.r.Context().Err() != nil {
		return
	}
	status := refusalFor(err).status
	denied := (status == http.StatusUnauthorized || status == http.StatusForbidden) && !p.upstream.credentialPolicy.allowed
	if status < 500 && !isLimit(status) && !denied || status == http.StatusLoopDetected {
		return
	}
	p.recordEvent(p.rule, func(e *event.Event) {
		e.Type, e.Reference = event.ManifestFetch, p.target.reference
		e.Status, e.OriginHost, e.Uncounted = status, p.upstream.endpoints[0].host, event.Failed
	})
}

// Limits of the cached metadata. An entry takes about 300 bytes.
const (
	maxMetadata = 32768
	maxChildren = 256 // of one image index
)

// metadataCache stores what manifests reveal about themselves and about those that clients will
// request next: which tag has a digest, which platform an image index lists for each of its
// children, and which manifests are companions of an image. Clients fetch an index by tag and a
// child by digest; only both together show what was pulled.
//
// It is separate for each repository, so that one owner's index can't set the platform of
// another's image.
type metadataCache struct {
	cache *lru.Cache[metadataKey, manifestMetadata]
}

type metadataKey struct {
	endpoint
	digest string
}

// manifestMetadata is the known data of a manifest, in addition to its digest.
type manifestMetadata struct {
	os, arch string // of a child of an image index
	tag      string // the latest tag that pointed to it
	index    string // digest of the latest image index that listed it

	// companion is true for signatures, attestations and other manifests that are
	// attached to an image.
	companion bool
}

func newMetadataCache() *metadataCache {
	return &metadataCache{must(lru.New[metadataKey, manifestMetadata](maxMetadata))}
}

// get returns the known data of a digest.
func (m *metadataCache) get(ep endpoint, digest string) manifestMetadata {
	if digest == "" {
		return manifestMetadata{}
	}
	known, _ := m.cache.Get(metadataKey{ep, digest})
	return known
}

// setTag records the digest of a tag. Concurrent calls may overwrite each other's data.
func (m *metadataCache) setTag(ep endpoint, digest, tag string) {
	key := metadataKey{ep, digest}
	known, _ := m.cache.Get(key)
	if known.tag != tag {
		known.tag = tag
		m.cache.Add(key, known)
	}
}

// add records whether a manifest is a companion, and the platforms and tag of an image index's
// children.
func (m *metadataCache) add(ep endpoint, digest, tag, contentType string, body []byte) {
	var manifest struct {
		// Subject is the image that a manifest is attached to (OCI image specification, "Image
		// Manifest Property Descriptions"). An artifactType alone isn't enough: artifacts that are
		// pulled on their own have one, too.
		Subject *struct {
			Digest string `json:"digest"`
		} `json:"subject"`
		Manifests []struct {
			Digest   string `json:"digest"`
			Platform struct {
				OS   string `json:"os"`
				Arch string `json:"architecture"`
			} `json:"platform"`
		} `json:"manifests"`
	}
	if json.Unmarshal(body, &manifest) != nil {
		return // it is forwarded unchanged
	}
	if manifest.Subject != nil && manifest.Subject.Digest != "" {
		key := metadataKey{ep, digest}
		known, _ := m.cache.Get(key)
		known.companion = true
		m.cache.Add(key, known)
	}
	if !isImageIndex(contentType) {
		return
	}
	if tag == "" {
		tag = m.get(ep, digest).tag
	}
	for i, child := range manifest.Manifests {
		if i == maxChildren {
			return
		}
		if !validDigest(child.Digest) {
			continue
		}
		key := metadataKey{ep, child.Digest}
		known, _ := m.cache.Get(key)
		next := manifestMetadata{
			os: platformName(child.Platform.OS), arch: archName(child.Platform.Arch), tag: tag, index: digest,
			// BuildKit lists attestations together with the images, with an unknown platform.
			companion: known.companion || child.Platform.OS == "unknown" && child.Platform.Arch == "unknown",
		}
		next.tag = cmp.Or(next.tag, known.tag)
		if next != known {
			m.cache.Add(key, next)
		}
	}
}

// isImageIndex reports whether a manifest of this type lists others.
func isImageIndex(contentType string) bool {
	kind, _, _ := mime.ParseMediaType(contentType)
	return kind == ociIndex || kind == dockerIndex
}

// platformName returns the name of an operating system in events: Go's name, except for macos. It
// is "" for unknown ones.
func platformName(os string) string {
	switch os {
	case "darwin":
		return "macos"
	case "linux", "windows", "freebsd", "netbsd", "openbsd", "dragonfly", "solaris", "illumos", "aix", "android", "plan9":
		return os
	}
	return ""
}

// archName returns Go's name of an architecture, as the image specification requires, or "".
func archName(arch string) string {
	switch arch {
	case "x86_64":
		return "amd64"
	case "aarch64":
		return "arm64"
	case "386", "amd64", "arm", "arm64", "loong64", "mips", "mips64", "mips64le", "mipsle", "ppc64", "ppc64le",
		"riscv64", "s390x", "wasm":
		return arch
	}
	return ""
}

// Limits for the remembered tags. A tag takes about 150 bytes.
const (
	maxTagRequests   = 16384
	maxTagsPerSource = 8 // of one source in one repository
	tagRequestTTL    = time.Minute
	maxResolutions   = 64 // at once
	resolveDeadline  = 10 * time.Second
)

// tagRequests remembers for a minute which tags a source requested. Clients continue by digest:
// docker and containerd after a HEAD of the tag, others with the manifest of their platform.
// The tag is the version of all these requests, which the store uses to distinguish pulls. If
// two tags have the same digest, or the registry itself responds, only the source's earlier
// request shows which tag was meant.
//
// A source is a hash of its address and User-Agent with a key of this process. Clients that
// ask not to be tracked are not remembered.
type tagRequests struct {
	seed  maphash.Seed
	slots chan struct{} // of resolutions

	mu    sync.Mutex // guards what entries hold
	cache *lru.Cache[tagRequestKey, []tagRequest]
}

type tagRequestKey struct {
	source uint64
	endpoint
}

// tagRequest is a requested tag with its digest, which is empty while it is unknown.
type tagRequest struct {
	tag, digest string
	at          time.Time
}

func newTagRequests() *tagRequests {
	return &tagRequests{
		seed: maphash.MakeSeed(), slots: make(chan struct{}, maxResolutions),
		cache: must(lru.New[tagRequestKey, []tagRequest](maxTagRequests)),
	}
}

// add records that a source requested a tag. digest may be empty.
func (i *tagRequests) add(key tagRequestKey, tag, digest string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.addLocked(key, tag, digest)
}

// addLocked is add for callers that hold mu.
func (i *tagRequests) addLocked(key tagRequestKey, tag, digest string) {
	now := time.Now()
	list := []tagRequest{{tag, digest, now}}
	known, _ := i.cache.Get(key)
	for _, e := range known {
		if e.tag != tag && now.Sub(e.at) < tagRequestTTL && len(list) < maxTagsPerSource {
			list = append(list, e)
		}
	}
	i.cache.Add(key, list)
}

// setDigest sets the digest of a tag.
func (i *tagRequests) setDigest(key tagRequestKey, tag, digest string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	known, _ := i.cache.Peek(key)
	for n := range known {
		if known[n].tag == tag && known[n].digest == "" {
			known[n].digest = digest
		}
	}
}

// tag returns the tag by which a source reached a digest: the latest one with that digest or
// its image index, or else the only one whose digest is unknown. If the source requested no
// tag, or the digest is in no image index, it pulls by digest: that counts as a pull of the tag
// by which others reached it. Otherwise, the digest could belong to several pulls, and the tag
// is "".
func (i *tagRequests) tag(key tagRequestKey, digest string, known manifestMetadata) string {
	i.mu.Lock()
	defer i.mu.Unlock()
	list, _ := i.cache.Get(key)
	recent, open, tag := 0, 0, ""
	for _, e := range list {
		switch {
		case time.Since(e.at) >= tagRequestTTL:
			continue
		case e.digest == "":
			open++
			tag = e.tag
		case e.digest == digest, e.digest == known.index:
			return e.tag
		}
		recent++
	}
	switch {
	case open == 1:
		return tag
	case recent == 0, known.tag != "" && known.index == "":
		i.addLocked(key, known.tag, digest) // for the requests that follow
		return known.tag
	}
	return ""
}

// learn stores what a manifest reveals about those that clients will request next.
func (a *registryRequest) learn(ep endpoint, h *cachedManifest) {
	tag := ""
	if !a.target.byDigest() {
		tag = a.target.reference
		if h.digest != "" {
			a.handler.metadata.setTag(ep, h.digest, tag)
		}
	}
	if h.body != nil {
		a.handler.metadata.add(ep, h.digest, tag, h.header.Get("Content-Type"), h.body)
	}
}
