package python

import (
	"cmp"
	"context"
	"net/http"
	"path"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/origin"
)

// ownIndexWait is how long a mirror's page waits for that of the project's own index. pip gives up after 15 s.
const ownIndexWait = 5 * time.Second

// fetchComplete is like [Handler.fetchAny], but completes a mirror's page from that of the project's own index. A mirror
// may get a release late, and a lock file that was made elsewhere must still install. If the own index fails, its earlier page is
// used, or else the mirror's alone.
func (h *Handler) fetchComplete(ctx context.Context, ix indexes, via string, prev *snapshot) (*snapshot, error) {
	first, own := prev, (*snapshot)(nil)
	if prev != nil && prev.mirrored != nil {
		first, own = prev.mirrored, prev.own
	}

	snap, err := h.fetchAny(ctx, ix, via, first)
	if err != nil || snap.position >= ix.mirrors {
		return snap, err
	}

	ctx, cancel := context.WithTimeout(ctx, ownIndexWait)
	defer cancel()
	general := indexes{project: ix.project, urls: ix.urls[ix.mirrors:], plainHTTP: ix.plainHTTP}
	fetched, _ := h.fetchAny(ctx, general, via, own) // it logs its errors
	own = cmp.Or(fetched, own)

	switch {
	case own == nil:
		return snap, nil
	case prev != nil && prev.mirrored == snap && prev.own == own:
		return prev, nil
	}
	return &snapshot{
		page: snap.page.with(own.page), size: 2*snap.size + own.size,
		position: snap.position, host: snap.host, mirrored: snap, own: own,
	}, nil
}

// with returns a copy of a mirror's page that is completed from the project's own page.
func (p *page) with(own *page) *page {
	merged := *p
	merged.Status = cmp.Or(own.Status, p.Status)
	merged.Files = slices.Clone(p.Files)

	position := make(map[string]int, len(p.Files))
	for i, f := range p.Files {
		position[f.Name] = i
	}
	for _, f := range own.Files {
		if i, ok := position[f.Name]; ok {
			merged.Files[i] = p.Files[i].with(f)
		} else {
			merged.Files = append(merged.Files, f)
		}
	}

	merged.Versions = nil // unless both pages list theirs
	if p.Versions != nil && own.Versions != nil {
		known := slicesx.Set(p.Versions)
		merged.Versions = slices.Concat(p.Versions, slices.DeleteFunc(slices.Clone(own.Versions), func(v string) bool { return known[v] }))
	}
	return &merged
}

// with returns a copy of a mirror's file with the attributes that only the project's own index has. Otherwise clients near the mirror
// would choose other versions, such as one that was yanked.
func (f *file) with(own *file) *file {
	merged := *f
	merged.original = own
	merged.RequiresPython = cmp.Or(f.RequiresPython, own.RequiresPython)
	merged.UploadTime = cmp.Or(own.UploadTime, f.UploadTime)
	merged.Size = cmp.Or(f.Size, own.Size)
	merged.Yanked = own.Yanked
	if own.Metadata == nil {
		merged.Metadata = nil // nothing could serve it if the mirror lacks it
	}
	if len(f.Hashes) == 0 {
		merged.Hashes = own.Hashes
	}
	return &merged
}

// Limits for checking that a mirror has the files that it lists.
const (
	checkWait   = 2 * time.Second
	hasFileTTL  = time.Hour
	lackingTTL  = time.Minute
	maxMirrored = 20_000
)

// avoidLackingMirror returns the target at the project's own index if a mirror lists a file but doesn't have it. A client that was
// redirected to the mirror couldn't fall back.
func (h *Handler) avoidLackingMirror(r *http.Request, t *target) *target {
	if t.file.original == nil {
		return t
	}

	lacks, _ := h.lacking.Load(r.Context(), t.url, func(ctx context.Context) (bool, time.Duration, error) {
		resp, err := h.client.Head(origin.IgnoreFailures(ctx), t.url, fileRequestHeader(r))
		if err != nil {
			return false, lackingTTL, nil //nolint:nilerr // its clients may reach the mirror although this node doesn't
		}
		defer resp.Body.Close()

		// S3 answers 403 for a missing file. The mirror doesn't refuse this node, because it has sent its page.
		if slices.Contains([]int{http.StatusNotFound, http.StatusGone, http.StatusForbidden}, resp.StatusCode) {
			return true, lackingTTL, nil
		}
		return false, hasFileTTL, nil
	})

	switch {
	case !lacks:
		return t
	case t.own:
		return &target{url: t.file.original.URL, file: t.file.original, own: true}
	}
	return companion(t.file.original, path.Ext(r.URL.Path))
}
