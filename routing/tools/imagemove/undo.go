package imagemove

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// UndoTime is how long a move can be undone.
const UndoTime = 30 * 24 * time.Hour

// Prefixes for the IDs of requests that move images or undo a move. The audit log keeps request IDs, so the prefixes distinguish
// moves from other changes.
const (
	Request     = "move-"
	UndoRequest = "undo-move-"
)

// Move is a past move of images.
type Move struct {
	ID     uint64 // version of the catalog after it
	Time   time.Time
	By     string
	Images []Moved
}

// Moved is an image of a past move.
type Moved struct {
	Name          string
	Package       *catalog.Package // as it is now; nil if the owner no longer has it
	Before, After *catalog.Image
	Changed       bool // the image was changed after the move, so its move can't be undone
	Undone        bool // the next change undid the move
}

// Recent returns the moves of an owner's images within the last [UndoTime], newest first. It reads them from the audit log.
func Recent(view *catalog.View, owner string, now time.Time) (moves []*Move) {
	next := map[string]*catalog.AuditEntry{} // the following change of the image, by package ID
	for e := range view.Audit(catalog.AuditQuery{Owner: owner, Kind: catalog.KindPackage, From: now.Add(-UndoTime)}) {
		later := next[e.ID]
		if changesImage(e) {
			next[e.ID] = e
		}
		if !strings.HasPrefix(e.Actor.RequestID, Request) {
			continue
		}
		before, after := imageIn(e.Before), imageIn(e.After)
		if before == nil || after == nil {
			continue
		}
		if len(moves) == 0 || moves[len(moves)-1].ID != e.Version {
			moves = append(moves, &Move{ID: e.Version, Time: e.Time, By: e.Actor.Name})
		}
		_, name, _ := strings.Cut(e.Label, "/")
		image := Moved{Name: name, Before: before, After: after, Changed: true}
		if p := view.Package(e.ID); p != nil && p.Owner == owner && p.Image != nil {
			image.Package, image.Name, image.Changed = p, p.Name, later != nil
		}
		image.Undone = later != nil && strings.HasPrefix(later.Actor.RequestID, UndoRequest)
		m := moves[len(moves)-1]
		m.Images = append(m.Images, image)
	}
	for _, m := range moves {
		slices.Reverse(m.Images)
	}
	return moves
}

// changesImage reports whether an audit entry may have changed a package's image or owner, rather than only something like a note
// or a withdrawal.
func changesImage(e *catalog.AuditEntry) bool {
	return slices.ContainsFunc([]string{`"image":`, `"owner":`, `"omitted_bytes":`}, func(field string) bool {
		return strings.Contains(e.Before, field) || strings.Contains(e.After, field)
	})
}

// imageIn returns the image in the Before or After value of an audit entry, or nil.
func imageIn(value string) *catalog.Image {
	var p struct{ Image *catalog.Image }
	if json.Unmarshal([]byte(value), &p) != nil {
		return nil
	}
	return p.Image
}

// Until returns when the move can no longer be undone.
func (m *Move) Until() time.Time { return m.Time.Add(UndoTime) }

// Undo returns the operations that bring back the images that weren't changed since.
func (m *Move) Undo() (ops []catalog.Op) {
	for _, image := range m.Images {
		if image.Changed {
			continue
		}
		p, before := *image.Package, *image.Before
		before.Mirrors = p.Image.Mirrors // the log records only changed mirrors, and a move changes no mirror
		p.Image = &before
		ops = append(ops, catalog.Op{Package: &p, IfVersion: new(p.Version)})
	}
	return ops
}

// Direction returns "to ghcr.io" for an entry that moved an image, "back to Docker Hub" for one that undid
// that, and "" for others.
func Direction(e *catalog.AuditEntry) string {
	direction := "to "
	if strings.HasPrefix(e.Actor.RequestID, UndoRequest) {
		direction = "back to "
	} else if !strings.HasPrefix(e.Actor.RequestID, Request) {
		return ""
	}
	if image := imageIn(e.After); image != nil {
		return direction + RegistryName(image.Registry)
	}
	return ""
}
