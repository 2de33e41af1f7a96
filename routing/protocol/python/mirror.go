package python

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// ownIndexWait is how long a mirror's page waits for that of the project's own index. pip gives up after 15 s.
const ownIndexWait = 5 * time.Second

// fetchComplete is like [Handler.fetchAny], but adds to a mirror's page the files that only the project's own index has. A mirror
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
		page: snap.page.with(own.page), size: snap.size + own.size,
		position: snap.position, host: snap.host, mirrored: snap, own: own,
	}, nil
}

// with returns a copy of a page with the files and versions of another one that it lacks.
func (p *page) with(other *page) *page {
	names := slicesx.Set(slicesx.Map(p.Files, func(f *file) string { return f.Name }))
	further := slices.DeleteFunc(slices.Clone(other.Files), func(f *file) bool { return names[f.Name] })
	if len(further) == 0 {
		return p
	}

	merged := *p
	merged.Files = slices.Concat(p.Files, further)
	merged.Versions = nil // unless both pages list theirs
	if p.Versions != nil && other.Versions != nil {
		known := slicesx.Set(p.Versions)
		merged.Versions = slices.Concat(p.Versions, slices.DeleteFunc(slices.Clone(other.Versions), func(v string) bool { return known[v] }))
	}
	return &merged
}
