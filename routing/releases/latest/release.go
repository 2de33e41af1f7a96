package latest

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/origin"
)

// A project has one latest release for all its files. Otherwise, a file and its checksum, which are
// requested one after the other, could be of different versions just after a release, or while its
// files are still being uploaded.

// release records which version of a project is currently served as the latest. It is immutable.
type release struct {
	version string
	until   time.Time // no newer version is served before this time

	next string    // a newer version that still lacks files
	seen time.Time // when next was first seen
}

const (
	uploadTime  = time.Hour // after this time, a release is used even if it lacks files, as in releases.List.settle
	maxSiblings = 8         // how many requested files [Versions.complete] checks in a new release
)

// release returns the version to serve for a file, given newest, the version that the host calls the latest.
func (v *Versions) release(ctx context.Context, p *project, f file, newest string) string {
	v.mu.Lock()
	known, _ := v.projects.Get(p.key())
	v.mu.Unlock()
	now := time.Now()
	switch {
	case known == nil:
		known = new(release)
	case known.version == newest, now.Before(known.until):
		return known.version
	}
	next := &release{version: newest, until: now.Add(refreshAfter)}
	if p.text == "" && !v.complete(ctx, p, f, newest, known.version) { // maintainers write latest.txt when they are ready
		next.next, next.seen = newest, now
		if known.next == newest {
			next.seen = known.seen
		}
		if now.Sub(next.seen) < uploadTime {
			next.version = known.version
			if next.version == "" {
				next.version = v.previous(ctx, p, newest)
			}
		}
	}
	if next.version == "" {
		next.version = newest
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.projects.Add(p.key(), next)
	if next.version != known.version {
		for other, e := range v.files.All { // look up the other files again, too
			if e.Value.project == p.key() && e.Value.version != Name && e.Value.version != next.version {
				v.files.Update(other, func(e *origin.Entry[found]) { *e = origin.Entry[found]{Value: e.Value} })
			}
		}
	}
	return next.version
}

// previous returns the release before the newest one, or "".
func (v *Versions) previous(ctx context.Context, p *project, newest string) string {
	versions, err := v.releases(ctx, p)
	if i := slices.Index(versions, newest) + 1; err == nil && i < len(versions) {
		return versions[i]
	}
	return ""
}

// complete reports whether the newest release contains the files that clients request from the previous release, with their
// checksums and signatures. A file counts as present unless the host clearly reports it missing.
func (v *Versions) complete(ctx context.Context, p *project, f file, newest, before string) bool {
	if strings.Contains(string(f), anyValue) {
		return true
	}
	if before == "" {
		if before = v.previous(ctx, p, newest); before == "" {
			return true
		}
	}
	files := []file{f}
	for other, e := range v.files.All {
		if len(files) < maxSiblings && other != f && e.Value == (found{p.key(), before}) {
			files = append(files, other)
		}
	}
	for _, companion := range f.companions() {
		if !slices.Contains(files, companion) {
			files = append(files, companion)
		}
	}
	for _, file := range files {
		if v.lacks(ctx, file, newest) && !v.lacks(ctx, file, before) {
			return false
		}
	}
	return true
}

// lacks reports whether a release certainly lacks a file.
func (v *Versions) lacks(ctx context.Context, f file, version string) bool {
	answer, err := v.client.Check(ctx, f.at(version))
	return err == nil && answer.Missing()
}
