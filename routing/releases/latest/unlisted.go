package latest

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tallygate/tallygate/routing/releases"
)

// A host may serve files that the list of releases doesn't name. The list and the host learn of a release at different times, so
// such files must not simply get the host's version while listed files get the list's version.

// step is the change of a file from one version to another.
type step struct {
	file     file
	from, to string
}

// withChecksums returns the version to serve for a listed file. That is normally the version of release, but the previous version
// while the host still lacks a checksum for the new file. The check is needed because the leader waits only for checksums that
// appear in the list.
func (v *Versions) withChecksums(ctx context.Context, known releases.Known, f file, release *releases.Release) string {
	version := versionOf(known, release)
	if !release.MayGetFiles(time.Now()) {
		return version
	}

	subject := f.subjectIn(release, version)
	nameIn := subject.names()
	before := known.Latest(func(r *releases.Release) bool {
		return r != release && r.File(nameIn(known.Version(r.Tag))) != nil
	})
	if before == nil || slices.ContainsFunc(before.Names(), releases.IsCompanion) {
		return version
	}

	since, _ := v.incompleteSince(ctx, step{subject, versionOf(known, before), version}) // without an answer, the list decides
	if time.Since(since) < uploadTime {
		return versionOf(known, before)
	}
	return version
}

// withListedFiles returns the version to serve for a file that the list doesn't name. It prefers the version that listed files
// get, if the host serves the file in that version. Otherwise, it returns atHost, the host's newest version of the file.
func (v *Versions) withListedFiles(ctx context.Context, known releases.Known, f file, atHost string) string {
	version := versionOf(known, known.Latest(hasFiles))
	if version == "" || version == atHost || atHost == Name {
		return atHost
	}

	if since, answered := v.incompleteSince(ctx, step{f, atHost, version}); answered && since.IsZero() {
		return version
	}
	return atHost
}

// incompleteSince returns when the step's target version was first seen to lack the file or one of its checksums, or the zero time
// if nothing is missing. answered is false if no lookup has succeeded yet.
func (v *Versions) incompleteSince(ctx context.Context, s step) (since time.Time, answered bool) {
	e := v.steps.Entry(s)
	if time.Now().Before(e.Until) {
		return e.Value, true
	}

	wait, first := nextWait/2, e.Value
	if e.Err != nil {
		wait = 0
	}
	e, _ = v.steps.Refresh(ctx, s, e, 0, wait, func(ctx context.Context) (time.Time, time.Duration, error) {
		loses, err := v.losesFiles(ctx, s)
		if !loses {
			return time.Time{}, uploadTime, err
		}
		return cmp.Or(first, time.Now()), refreshAfter, nil
	}) // after a failure, the last answer stays
	return e.Value, !e.Checked.IsZero()
}

// losesFiles reports whether the file, or one of its checksums or signatures, exists at the host in version s.from but not in
// s.to.
func (v *Versions) losesFiles(ctx context.Context, s step) (bool, error) {
	for _, f := range append([]file{s.file}, s.file.companions()...) {
		found, err := v.first(ctx, f, []string{s.to, s.from})
		if err != nil || found == s.from {
			return err == nil, err
		}
	}
	return false, nil
}
