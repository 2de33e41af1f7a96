package manage

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/draft"
	"github.com/tallygate/tallygate/ui/page"
)

// movesPage moves the selected images to another registry, all or none.
type movesPage struct {
	page.Layout
	Owner      string
	Owners     []string
	From       string
	Registries []string // registries of the owner's images
	To         string
	Check      bool
	Rows       []moveRow
	Chosen     int
	More       bool // not all images are shown
	Preview    bool
	Mistakes   mistakes
	Moved      int
}

type moveRow struct {
	Package *catalog.Package
	Chosen  bool
	From    string
	To      string         // empty: no new registry yet
	Wrong   string         // reason why it can't be moved
	Finding *draft.Finding // nil: not checked
}

// Wrong returns the error of a field, or nil.
func (p *movesPage) Wrong(field string) *mistake { return p.Mistakes.At(field) }

const (
	maxMoves  = 500 // on one page
	maxChecks = 50  // per preview, since each is a request to the new registry
	atOnce    = 8
)

func (s *handler) registryPage(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	v := r.URL.Query()
	data := movesPage{From: v.Get("from"), Check: true}
	data.Moved, _ = strconv.Atoi(v.Get("moved"))
	if err := s.fillMoves(user, &data, v.Get("owner"), nil); err != nil {
		return err
	}
	return s.showMoves(w, r, user, http.StatusOK, &data)
}

func (s *handler) showMoves(w http.ResponseWriter, r *http.Request, user *catalog.User, status int, data *movesPage) error {
	data.Layout = s.Layout(r, user, "Move images to another registry", "packages")
	return s.Render(w, r, status, "registry.gohtml", data)
}

// fillMoves adds an owner's images to the page. chosen has the selected ones with the version
// that was shown. If it is nil, all images of the chosen registry are selected.
func (s *handler) fillMoves(user *catalog.User, data *movesPage, owner string, chosen map[string]uint64) error {
	data.Owners = withCurrent(s.EditableOwners(user), owner)
	if len(data.Owners) == 0 {
		return page.ErrReadOnly
	}
	if data.Owner = owner; owner == "" {
		data.Owner = data.Owners[0]
	} else if !s.MayEdit(user, owner) {
		return page.ErrReadOnly
	}
	for p := range s.Catalog().PackagesOf(data.Owner) {
		if p.Image == nil {
			continue
		}
		if !slices.Contains(data.Registries, p.Image.Registry) {
			data.Registries = append(data.Registries, p.Image.Registry)
		}
		if data.From != "" && p.Image.Registry != data.From {
			continue
		}
		if len(data.Rows) == maxMoves {
			data.More = true
			continue
		}
		row := moveRow{Package: p, From: p.Image.Registry + "/" + p.Image.Repository, Chosen: chosen == nil && data.From != ""}
		if chosen != nil {
			_, row.Chosen = chosen[p.ID]
		}
		if row.Chosen {
			data.Chosen++
		}
		data.Rows = append(data.Rows, row)
	}
	if data.From != "" && !slices.Contains(data.Registries, data.From) {
		data.Registries = append(data.Registries, data.From) // requested, although it has no images
	}
	slices.Sort(data.Registries)
	return nil
}

func (s *handler) changeRegistry(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	r.Body = http.MaxBytesReader(w, r.Body, maxMaintained)
	if err := r.ParseForm(); err != nil {
		return errTooLong(err)
	}
	v := r.PostForm
	chosen := map[string]uint64{}
	for _, value := range v["package"] {
		version, id, _ := strings.Cut(value, ":")
		chosen[id], _ = strconv.ParseUint(version, 10, 64) // not a number: 0, which no object has
	}
	data := movesPage{From: v.Get("from"), To: strings.ToLower(strings.TrimSpace(v.Get("to"))), Check: v.Has("check")}
	if err := s.fillMoves(user, &data, v.Get("owner"), chosen); err != nil {
		return err
	}
	if data.Chosen == 0 {
		data.Mistakes.add("", "select the images to move")
	}
	if data.To == "" {
		data.Mistakes.add("registry", "name the registry, such as ghcr.io")
	}
	if len(data.Mistakes.List) > 0 {
		return s.showMoves(w, r, user, http.StatusUnprocessableEntity, &data)
	}
	ops, rows := data.moves(chosen)
	if v.Get("do") == "move" {
		err := s.change(r, ops...)
		if err == nil {
			http.Redirect(w, r, "/packages/registry?"+url.Values{"owner": {data.Owner}, "from": {data.To}, "moved": {strconv.Itoa(len(ops))}}.Encode(), http.StatusSeeOther)
			return nil
		}
		return s.refuseMoves(w, r, user, &data, rows, err)
	}
	data.Preview = true
	id, _ := s.Access.Session(s.Session(r))
	if err := s.opts.Editor.Refused(id, ops...); err != nil {
		return s.refuseMoves(w, r, user, &data, rows, err)
	}
	if data.Check {
		s.lookForImages(r.Context(), ops, rows)
	}
	return s.showMoves(w, r, user, http.StatusOK, &data)
}

// moves returns the operations for the selected images, and their rows.
func (p *movesPage) moves(chosen map[string]uint64) (ops []catalog.Op, rows []*moveRow) {
	for i := range p.Rows {
		row := &p.Rows[i]
		if !row.Chosen {
			continue
		}
		pkg, image, version := *row.Package, *row.Package.Image, chosen[row.Package.ID]
		image.Registry = p.To
		pkg.Image = &image
		row.To = p.To + "/" + image.Repository
		ops, rows = append(ops, catalog.Op{Package: &pkg, IfVersion: &version}), append(rows, row)
	}
	return ops, rows
}

// refuseMoves shows the page with the errors next to the images.
func (s *handler) refuseMoves(w http.ResponseWriter, r *http.Request, user *catalog.User, data *movesPage, rows []*moveRow, err error) error {
	refused := s.readRefusal(err)
	data.Preview = false
	var refusal catalog.Refusal
	if !errors.As(err, &refusal) {
		data.Mistakes = refused.Mistakes
		return s.showMoves(w, r, user, refused.Status, data)
	}
	for _, e := range refusal {
		switch {
		case e.Field == "image.registry":
			data.Mistakes.add("registry", e.Message)
		case e.Op >= len(rows):
			data.Mistakes.add("", e.Message)
		case e.Code == catalog.CodeVersionMismatch:
			rows[e.Op].Wrong = "Someone else has changed it. This is the current version."
		default:
			rows[e.Op].Wrong = page.Sentence("", e.Message)
		}
	}
	if len(data.Mistakes.List) == 0 {
		data.Mistakes.add("", "nothing was changed, because some of the images can’t be moved")
	}
	return s.showMoves(w, r, user, refused.Status, data)
}

// lookForImages checks the first maxChecks images in the new registry.
func (s *handler) lookForImages(ctx context.Context, ops []catalog.Op, rows []*moveRow) {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	var group sync.WaitGroup
	free := make(chan struct{}, atOnce)
	for i := range ops[:min(len(ops), maxChecks)] {
		free <- struct{}{}
		group.Go(func() {
			defer func() { <-free }()
			if found, err := s.opts.Origins.Check(ctx, ops[i].Package, ""); err == nil && len(found) > 0 {
				rows[i].Finding = &found[0]
			}
		})
	}
	group.Wait()
}
