package imagemoves

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/tools/imagemove"
	"github.com/tallygate/tallygate/ui/page"
)

// movedPage shows how the images of a move are doing.
type movedPage struct {
	page.Layout
	Poll, PollScript string
	Refused          *page.Refused

	Owner, Old, New string
	Move            *imagemove.Move
	Rows            []movedRow
	Uncounted       bool // the statistics can't be read

	Total, Undoable, Undone, Changed int64 // images
}

type movedRow struct {
	imagemove.Moved
	Pulls, Failed int64
}

func movedQuery(owner string, id uint64) string {
	return display.EncodeQuery([][2]string{{"owner", owner}, {"move", strconv.FormatUint(id, 10)}})
}

// moveOf returns the move that a request names, and its owner.
func (s *handler) moveOf(r *http.Request, user *catalog.User) (string, *imagemove.Move, error) {
	owner := r.FormValue("owner")
	if owner == "" || !s.MayEdit(user, owner) {
		return "", nil, page.ErrNotFound
	}
	for _, m := range imagemove.Recent(s.Catalog(), owner, s.Now()) {
		if strconv.FormatUint(m.ID, 10) == r.FormValue("move") {
			return owner, m, nil
		}
	}
	return "", nil, &page.Error{Status: http.StatusNotFound, Title: "This move can no longer be undone", Detail: "Moves are kept for 30 days. To bring images back, move them again."}
}

func (s *handler) newMoved(r *http.Request, user *catalog.User) (*movedPage, error) {
	owner, m, err := s.moveOf(r, user)
	if err != nil {
		return nil, err
	}
	data := &movedPage{
		Owner: owner, Move: m, Total: int64(len(m.Images)), Poll: "/panel/moved?" + movedQuery(owner, m.ID), PollScript: s.AssetURL("poll.js"),
		Old: imagemove.RegistryName(m.Images[0].Before.Registry), New: imagemove.RegistryName(m.Images[0].After.Registry),
	}
	var ids []string
	for _, image := range m.Images {
		switch {
		case image.Undone:
			data.Undone++
		case image.Changed:
			data.Changed++
		default:
			data.Undoable++
		}
		if image.Package != nil {
			data.Rows, ids = append(data.Rows, movedRow{Moved: image}), append(ids, image.Package.ID)
		}
	}
	if len(ids) == 0 {
		return data, nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second) // Undo must not wait for the statistics
	defer cancel()
	pulled, err := s.pulled(ctx, owner, ids, m.Time)
	data.Uncounted = err != nil
	for i, id := range ids {
		for _, p := range pulled[id] {
			data.Rows[i].Pulls += p.Pulls
			data.Rows[i].Failed += p.Failed
		}
	}
	return data, nil
}

func (s *handler) moved(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	data, err := s.newMoved(r, user)
	if err != nil {
		return err
	}
	data.Layout, data.Refused = s.layout(r, user, data.Owner, [2]string{"move", r.FormValue("move")}), no
	return s.Render(w, r, page.StatusOf(no), "moved.gohtml", data)
}

func (s *handler) movedPanel(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	data, err := s.newMoved(r, user)
	if err != nil {
		return err
	}
	return s.Render(w, r, http.StatusOK, "moved-pulls", data)
}

func (s *handler) undo(_ http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	owner, m, err := s.moveOf(r, user)
	if err != nil {
		return "", err
	}
	if ops := m.Undo(); len(ops) > 0 {
		err = s.edit(r, imagemove.UndoRequest+catalog.NewID(), ops)
	}
	return "/packages/moved?" + movedQuery(owner, m.ID), err
}
