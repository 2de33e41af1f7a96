package archive

import (
	"path/filepath"
	"slices"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// LeftoversFile exists in the store's directory while an archive contains events or a catalog that the node
// lacks. The file lets the node keep warning about this unmerged data after the archive is moved or removed, when
// the node no longer has keys for the old bucket.
const LeftoversFile = "archive-leftovers.json"

// Leftover describes the data that an archive held, and its node lacked, at the last complete round; see [status.Archive].
type Leftover struct {
	URL          string   `json:"url"` // see [Bucket]
	Unmerged     []string `json:"unmerged_months,omitempty"`
	NewerCatalog string   `json:"newer_catalog,omitempty"`
}

// IsAt reports whether the leftover is at a [Place].
func (l Leftover) IsAt(place string) bool { return Bucket{URL: l.URL}.Place() == place }

// ReadLeftovers returns the leftovers that are noted in the directory of a store.
func ReadLeftovers(dir string) (list []Leftover, err error) {
	path := filepath.Join(dir, LeftoversFile)
	if err := durable.ReadJSON(path, &list); err != nil {
		return nil, fileError("read", path, err)
	}
	return list, nil
}

func saveLeftovers(dir string, list []Leftover) error {
	list = slices.DeleteFunc(list, func(l Leftover) bool { return len(l.Unmerged) == 0 && l.NewerCatalog == "" })
	if len(list) == 0 {
		return durable.Remove(filepath.Join(dir, LeftoversFile))
	}
	return durable.WriteJSON(filepath.Join(dir, LeftoversFile), list)
}

// noteLeftover replaces the leftover of this archive with the result of a complete round.
func (a *Archive) noteLeftover(result status.Archive) {
	list, _ := ReadLeftovers(a.opts.Dir) // a damaged file is replaced
	list = slices.DeleteFunc(list, func(l Leftover) bool { return l.IsAt(a.opts.Place) })
	if a.opts.BucketURL != "" {
		list = append(list, Leftover{URL: a.opts.BucketURL, Unmerged: result.Unmerged, NewerCatalog: result.NewerCatalog})
	}

	if err := saveLeftovers(a.opts.Dir, list); err != nil {
		a.log.Warn("cannot save the state of the archive", "err", err)
	}
}

// NoteMerged records in a store's directory that the events of the archive at a [Place] were merged into the store.
func NoteMerged(dir, place string) error {
	list, _ := ReadLeftovers(dir) // a damaged file mustn't fail a restore
	for i := range list {
		if list[i].IsAt(place) {
			list[i].Unmerged = nil
		}
	}
	return saveLeftovers(dir, list)
}
