// Package imagemoves has the pages that move images to another registry, and undo that. Package imagemove decides
// which images are ready.
package imagemoves

import (
	"cmp"
	"context"
	"embed"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/tools/imagemove"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/page"
)

// Templates are the pages and their parts.
//
//go:embed templates/*.gohtml
var Templates embed.FS

// Options are what the pages use.
type Options struct {
	Registries imagemove.Registries
	Reports    *report.Client
}

type handler struct {
	*page.Site
	reports *report.Client
	editor  manage.Editor
	checker *imagemove.Checker
}

const (
	path = "/packages/registry"

	pulledDays = 90
	checkTime  = 40 * time.Second // proxies often give up after a minute
	moveTime   = 55 * time.Second // longer, so that a check that just finished in time doesn't time out when the move repeats it
	maxForm    = 1 << 20
)

// Register registers the pages.
func Register(mux *http.ServeMux, site *page.Site, editor manage.Editor, opts Options) {
	s := &handler{site, opts.Reports, editor, imagemove.NewChecker(opts.Registries)}
	mux.Handle("GET /packages/registry", s.SignedIn(s.start))
	mux.Handle("POST /packages/registry", s.WithScope(catalog.ScopeWrite, s.submit)) // POST, so that a link can't make the node query a registry
	mux.Handle("GET /packages/moved", s.Show(s.moved))
	mux.Handle("GET /panel/moved", s.SignedIn(s.movedPanel))
	mux.Handle("POST /packages/moved", s.Form(s.undo, s.moved))
}

// movePage checks which images can be moved.
type movePage struct {
	page.Layout
	Owner, From, To string
	Prefixes        []imagemove.Prefix
	Recent          []*imagemove.Move
	Until           time.Time // end of the time to undo a move that is made now
	Wrong           string    // error message for the field To
	Refused         string

	Checked bool
	Total   int64 // images at From
	Blocked []row
	Ready   []row
	Chosen  []*catalog.Package

	plan imagemove.Plan
}

// Old returns the name of the old registry.
func (p *movePage) Old() string { return imagemove.RegistryName(p.From) }

// New returns the name of the new registry.
func (p *movePage) New() string { return imagemove.RegistryName(p.plan.To) }

// Stay returns the number of images that aren't chosen.
func (p *movePage) Stay() int64 { return p.Total - int64(len(p.Chosen)) }

// Images returns a phrase such as "3 images". It appends the suffix "one" to the singular and "many" to the plural,
// for example to add a verb.
func (p *movePage) Images(n int, one, many string) string {
	return display.Plural(int64(n), "image"+one, "images"+many)
}

// Logins reports whether people pull a chosen image with their own password for the registry.
func (p *movePage) Logins() bool {
	return slices.ContainsFunc(p.Chosen, func(p *catalog.Package) bool { return p.Image.AllowPrivatePulls })
}

// layout returns the frame of a page about an owner. The header names that owner even if the request's URL doesn't.
func (s *handler) layout(r *http.Request, user *catalog.User, owner string, parameters ...[2]string) page.Layout {
	r = r.Clone(r.Context())
	r.Method, r.URL.RawQuery = http.MethodGet, display.EncodeQuery(append(parameters, [2]string{"owner", owner}))
	return s.Layout(r, user, "Move images to another registry", "packages")
}

// newPage returns the page before a check. Without an owner, it is about the first one that has images.
func (s *handler) newPage(r *http.Request, user *catalog.User) (*movePage, error) {
	view, owner := s.Catalog(), r.FormValue("owner")
	if owner == "" {
		owners := s.EditableOwners(user)
		owner = owners[max(0, slices.IndexFunc(owners, func(name string) bool { return len(imagemove.Prefixes(view, name)) > 0 }))]
	}
	if !s.MayEdit(user, owner) {
		return nil, page.ErrReadOnly
	}
	data := &movePage{
		Layout: s.layout(r, user, owner), Owner: owner, From: r.FormValue("from"), To: r.FormValue("to"),
		Prefixes: imagemove.Prefixes(view, owner), Recent: imagemove.Recent(view, owner, s.Now()), Until: s.Now().Add(imagemove.UndoTime).UTC(),
	}
	data.Total = int64(len(imagemove.At(view, owner, data.From)))
	if data.Total > 0 && !slices.ContainsFunc(data.Prefixes, func(p imagemove.Prefix) bool { return p.Name == data.From }) {
		data.Prefixes = append(data.Prefixes, imagemove.Prefix{Name: data.From, Images: data.Total})
	}
	return data, nil
}

func (s *handler) start(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	data, err := s.newPage(r, user)
	if err != nil {
		return err
	}
	return s.Render(w, r, http.StatusOK, "move.gohtml", data)
}

// submit checks the images, asks whether to move the chosen ones, or moves them.
func (s *handler) submit(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	r.Body = http.MaxBytesReader(w, r.Body, maxForm)
	data, err := s.newPage(r, user)
	if err != nil {
		return err
	}
	refuse := func(status int, message string) error {
		data.Refused = message
		return s.Render(w, r, status, "move.gohtml", data)
	}
	images, do := imagemove.At(s.Catalog(), data.Owner, data.From), r.PostFormValue("do")
	if data.plan, err = imagemove.NewPlan(data.From, data.To); err != nil {
		data.Wrong = page.Sentence("", err.Error())
		return refuse(http.StatusUnprocessableEntity, "")
	}
	ids := r.PostForm["package"]
	data.Chosen = slices.DeleteFunc(slices.Clone(images), func(p *catalog.Package) bool { return !slices.Contains(ids, p.ID) })
	switch {
	case do == "ask" && r.Header.Get("HX-Request") != "":
		return s.Render(w, r, http.StatusOK, "move-question", data)
	case do == "ask":
		return s.Render(w, r, http.StatusOK, "move-question.gohtml", data)
	case len(images) == 0 || do == "move" && len(data.Chosen) < len(ids):
		return refuse(http.StatusConflict, "Nothing was moved, because images are no longer at "+cmp.Or(data.From, "this place")+". Check again.")
	case do == "move" && len(ids) == 0:
		return refuse(http.StatusUnprocessableEntity, "Nothing was moved, because no image was selected. Check again.")
	}

	limit := checkTime
	if do == "move" {
		images, limit = data.Chosen, moveTime
	}
	ops := slicesx.Map(images, func(p *catalog.Package) catalog.Op {
		return catalog.Op{Package: data.plan.Moved(p), IfVersion: &p.Version}
	})
	id, _ := s.Access.Session(s.Session(r))
	if refusal, ok := errors.AsType[catalog.Refusal](s.editor.Refused(id, ops...)); ok { // such as plain HTTP; refuse it before contacting the registry
		data.Wrong = page.Sentence(display.Capital(refusal[0].Field), refusal[0].Message)
		return refuse(http.StatusUnprocessableEntity, "")
	}
	if err := s.check(r.Context(), data, images, limit); err != nil {
		s.Logger.Warn("cannot find out which tags were pulled", "err", err)
		return refuse(http.StatusServiceUnavailable, "The statistics can’t be read, so there is no way to tell which tags were pulled. Try again, or change the registry of individual images under Edit.")
	}
	switch {
	case do != "move":
		return s.Render(w, r, http.StatusOK, "move.gohtml", data)
	case len(data.Blocked) > 0:
		return refuse(http.StatusConflict, "Nothing was moved, because "+data.Images(len(data.Blocked), " is", " are")+" no longer ready. Below are the images that you selected.")
	}
	request := imagemove.Request + catalog.NewID()
	if err := s.edit(r, request, ops); err != nil {
		if no, ok := errors.AsType[*page.Refused](err); ok {
			return refuse(no.Status, no.Message)
		}
		return err
	}
	view := s.Catalog()
	s.SetCookie(w, r, page.VersionCookie, strconv.FormatUint(view.Version(), 10), s.Now().Add(time.Minute))
	for e := range view.Audit(catalog.AuditQuery{ID: images[0].ID}) {
		if e.Actor.RequestID == request {
			return page.SeeOther(w, r, "/packages/moved?"+movedQuery(data.Owner, e.Version))
		}
	}
	return page.SeeOther(w, r, path+"?owner="+url.QueryEscape(data.Owner))
}

// edit applies operations as the signed-in user, all or none.
func (s *handler) edit(r *http.Request, request string, ops []catalog.Op) error {
	id, _ := s.Access.Session(s.Session(r))
	_, err := s.editor.Edit(r.Context(), id, request, page.Confirmed(r), ops...)
	refusal, refused := errors.AsType[catalog.Refusal](err)
	switch {
	case err == nil, page.QuestionOf(err) != nil:
		return err
	case !refused:
		return page.Unavailable(err)
	case refusal[0].Code == catalog.CodeVersionMismatch:
		return &page.Refused{Status: http.StatusConflict, Message: "Nothing was moved, because someone has just changed " + refusal[0].Object + ". Try again."}
	}
	return &page.Refused{Status: http.StatusUnprocessableEntity, Message: "Nothing was moved. " + page.Sentence("", refusal[0].Error())}
}

// pulled returns the pulls of the given images since the given time, by package ID.
func (s *handler) pulled(ctx context.Context, owner string, ids []string, from time.Time) (map[string][]report.Pulled, error) {
	q := report.Query{Owner: owner, From: from, Filters: []report.Filter{{Dimension: report.ByPackage, Values: ids}}}
	return s.reports.Pulled(ctx, q, imagemove.MaxTags)
}

// check adds the verdicts about some images to the page.
func (s *handler) check(ctx context.Context, data *movePage, images []*catalog.Package, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	ids := slicesx.Map(images, func(p *catalog.Package) string { return p.ID })
	pulled, err := s.pulled(ctx, data.Owner, ids, s.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -pulledDays))
	if err != nil {
		return err
	}
	tags := map[string][]string{}
	for id, list := range pulled {
		for _, p := range list {
			if p.Reference != "" {
				tags[id] = append(tags[id], p.Reference)
			}
		}
	}
	data.Checked = true
	for _, v := range s.checker.Check(ctx, data.plan, images, tags) {
		if row := describe(v); v.Obstacle == "" {
			data.Ready = append(data.Ready, row)
		} else {
			data.Blocked = append(data.Blocked, row)
		}
	}
	return nil
}
