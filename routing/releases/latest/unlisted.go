package latest

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tallygate/tallygate/routing/releases"
)

// A host may serve files that the list of releases doesn't name. The list and the host learn of a release at
// different times, so such files must not simply get the host's version while the others get that of the list.

// step is the change of a file from one version to another.
type step struct {
	file     file
	from, to string
}

// withChecksums returns the version of a listed file: that of its release, or of the one before while the host
// still lacks a checksum. The leader waits only for the checksums that it sees in the list.
func (v *Versions) withChecksums(ctx context.Context, known releases.Known, f file, release *releases.Release) string {
	version := versionOf(known, release)
	if !release.MayBeNew(v.now()) {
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
	if v.now().Sub(since) < uploadTime {
		return versionOf(known, before)
	}
	return version
}

// withListedFiles returns the version of an unlisted file: that of the listed files if the host has it there, and
// otherwise atHost.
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

// incompleteSince returns when a step was first seen to lose its file or a checksum, or zero if it loses none.
// answered is false if the host has never told.
func (v *Versions) incompleteSince(ctx context.Context, s step) (since time.Time, answered bool) {
	e := v.steps.Entry(s)
	if v.now().Before(e.Until) {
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
		return cmp.Or(first, v.now()), refreshAfter, nil
	}) // after a failure, the last answer stays
	return e.Value, !e.Checked.IsZero()
}

// losesFiles asks the host whether it has the file, or a checksum or signature of it, only before the step.
func (v *Versions) losesFiles(ctx context.Context, s step) (bool, error) {
	for _, f := range append([]file{s.file}, s.file.companions()...) {
		found, err := v.first(ctx, f, []string{s.to, s.from})
		if err != nil || found == s.from {
			return err == nil, err
		}
	}
	return false, nil
}
