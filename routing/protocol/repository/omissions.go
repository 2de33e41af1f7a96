package repository

import (
	"slices"
	"time"

	"github.com/tallygate/tallygate/routing/releases"
)

// Omission lists the releases that are missing from an index for the same reason.
type Omission struct {
	Reason string
	Tags   []string // newest first
}

// The reasons why the index doesn't yet list a release that may fit.
const (
	uploading = "files are still being uploaded"
	unread    = "files haven't been read yet"
)

// Files returns the entries of a package's files.
func (x *Index) Files(packageID string) (list []Entry) {
	for _, e := range x.Entries {
		if e.PackageID == packageID && e.Omitted != noRoom {
			list = append(list, e)
		}
	}
	return list
}

// Omissions returns the releases of a package that may contain package files, but have no entry in [Index.Files]. They are grouped
// by the reason.
func (x *Index) Omissions(k releases.Known) (list []Omission) {
	hasFiles := map[string]bool{} // by tag
	for _, e := range x.Files(k.Package.ID) {
		hasFiles[e.Tag] = true
	}

	stored, mayFit := newPrevious(x.Entries), map[string]bool{}
	for _, c := range reachable(candidatesOf(x.format, k, time.Now()), stored) {
		mayFit[c.Tag] = !stored.hadNoRoom[c.id()]
	}

	for _, r := range k.Releases() {
		if hasFiles[r.Tag] || !hasPackages(x.format, r) && !r.Trimmed {
			continue
		}

		reason := exclusion(k, r)
		switch {
		case reason != "":
		case !mayFit[r.Tag]:
			reason = noRoom
		case r.Uploading:
			reason = uploading
		default:
			reason = unread
		}

		i := slices.IndexFunc(list, func(o Omission) bool { return o.Reason == reason })
		if i < 0 {
			i, list = len(list), append(list, Omission{Reason: reason})
		}
		list[i].Tags = append(list[i].Tags, r.Tag)
	}
	return list
}
