package manage

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/pixel"
	"github.com/tallygate/tallygate/ui/page"
)

type pixelsPage struct {
	page.Layout
	Done   string     // message about the last change; may be empty
	New    *pixelForm // nil: the user may not create pixels
	Owners []string   // to choose from
	Pixels []pixelRow
	pager
}

type pixelRow struct {
	*catalog.Pixel
	URL        string       // of the image
	Wildcard   string       // the DNS record that the host of URL needs, in addition to the gateway's own; may be empty
	Title      string       // name, or the id if the pixel has none
	PkgName    string       // "acme/docs"; empty: no package
	PkgHref    string       // of the package's page
	Views      string       // in the last 28 days; empty: unknown
	Pages      []report.Row // with the most views
	Statistics string       // URL of the views of all its owner's pixels, on the same days
	Snippets   []page.Command
	Form       *pixelForm // nil: the user may not change it
}

// pixelsPerPage is small, because each pixel has several snippets.
const pixelsPerPage = 20

// viewsWait is how long the page waits for the statistics of all its pixels.
const viewsWait = 10 * time.Second

func (s *handler) pixels(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	return s.showPixels(w, r, user, http.StatusOK, nil)
}

// showPixels renders the page. refused is a form with errors, or nil.
func (s *handler) showPixels(w http.ResponseWriter, r *http.Request, user *catalog.User, status int, refused *pixelForm) error {
	data := pixelsPage{Layout: s.Layout(r, user, "Pixels", "pixels"), Done: pixelDone[r.URL.Query().Get("done")]}
	data.Path = "/pixels"
	owner := page.ChosenOwner(s.Catalog(), user, r.URL.Query().Get("owner"))
	if refused != nil {
		owner = refused.Owner
	}

	data.Owners = s.EditableOwners(user)
	if len(data.Owners) > 0 {
		data.New = &pixelForm{Owner: owner}
		if refused != nil && refused.Version == 0 {
			data.New = refused
		}
	}

	cat := s.Catalog()
	found := cat.Pixels()
	if owner != "" {
		found = cat.PixelsOf(owner)
	}
	all := slices.Collect(found)

	number, _ := strconv.Atoi(r.URL.Query().Get("page")) // none: the first
	if refused != nil && refused.ID != "" {
		number = slices.IndexFunc(all, func(p *catalog.Pixel) bool { return p.ID == refused.ID })/pixelsPerPage + 1
	}
	all, data.pager = pageOf(all, number, pixelsPerPage, "/pixels", [2]string{"owner", owner})

	// A pixel that was just created comes first, so that nobody copies the snippets of another one.
	if created := cat.PixelByName(owner, r.URL.Query().Get("name")); created != nil && created.Name != "" {
		others := slices.DeleteFunc(all, func(p *catalog.Pixel) bool { return p.ID == created.ID })
		all = slices.Insert(others, 0, created)
	}

	ctx, cancel := context.WithTimeout(r.Context(), cmp.Or(s.opts.ReportsWait, viewsWait))
	defer cancel()
	for i, p := range all {
		row := s.pixelOf(cat, user, p, "pixel-"+strconv.Itoa(i))
		row.Form = s.pixelFormOf(user, p.ID)
		wasRefused := refused != nil && refused.ID == p.ID
		if wasRefused && row.Form != nil {
			refused.Packages = row.Form.Packages
			row.Form = refused
		}
		s.addViews(ctx, &row)
		data.Pixels = append(data.Pixels, row)
	}

	return s.Render(w, r, status, "pixels.gohtml", data)
}

// addViews adds a pixel's statistics, including today's. The page is of use without them.
func (s *handler) addViews(ctx context.Context, row *pixelRow) {
	const days, topPages = 28, 3
	end := report.DaysAfter(s.Now().UTC(), 1)
	q := report.Query{Owner: row.Owner, PixelID: row.ID, From: report.DaysAfter(end, -days), To: end, Measure: report.Views}
	row.Statistics = display.URL("/", [][2]string{ // presets end with yesterday, and would miss the views of a new pixel
		{"owner", row.Owner},
		{"from", q.From.Format(time.DateOnly)},
		{"to", s.Now().UTC().Format(time.DateOnly)},
		{"tz", "UTC"},
		{"show", string(report.Views)},
		{"view", "all"},
	})

	totals, err := s.opts.Reports.Totals(ctx, q)
	if err != nil {
		return
	}
	row.Views = display.Number(totals.Views)

	if totals.Views > 0 {
		pages, _ := s.opts.Reports.Top(ctx, q, report.ByPage, topPages)
		row.Pages = slices.DeleteFunc(pages, func(r report.Row) bool { return r.Key == "" })
	}
}

// pixelOf returns a pixel for the page. id is the prefix of its element ids.
func (s *handler) pixelOf(cat *catalog.View, user *catalog.User, p *catalog.Pixel, id string) pixelRow {
	base := s.opts.PixelBase()
	host := "static." + base
	if len(p.Domains) > 0 {
		host = p.Domains[0]
	}
	row := pixelRow{Pixel: p, URL: pixel.URL(host, p.ID), Title: cmp.Or(p.Name, p.ID), Snippets: []page.Command{
		{ID: id + "-html", Label: "HTML, for pages and READMEs", Text: pixel.HTML(host, p.ID)},
		{ID: id + "-markdown", Label: "Markdown, where HTML isn’t allowed", Text: pixel.Markdown(host, p.ID)},
		{ID: id + "-spa", Label: "JavaScript, for single-page applications", Text: pixel.SPA(host, p.ID)},
	}}

	if len(p.Domains) == 0 && cat.Address().Has(base) {
		row.Wildcard = "*." + base
	}
	if pkg := cat.Package(p.PackageID); pkg != nil && cat.MaySee(user, pkg) {
		row.PkgName, row.PkgHref = pkg.Owner+"/"+pkg.Name, display.PackagePath(pkg)
	}
	return row
}

// pixelForm creates or changes a pixel.
type pixelForm struct {
	ID        string
	Version   uint64 // zero: it is new
	Owner     string
	Name      string
	PackageID string

	Packages []*catalog.Package // to choose from
	Mistakes mistakes
}

// Wrong returns the error of a field, or nil.
func (f *pixelForm) Wrong(field string) *mistake { return f.Mistakes.At(field) }

// pixelFormOf returns the form for an existing pixel, or nil if the user may not change it.
func (s *handler) pixelFormOf(user *catalog.User, id string) *pixelForm {
	p := s.Catalog().Pixel(id)
	if p == nil || !s.MayEdit(user, p.Owner) {
		return nil
	}

	f := &pixelForm{ID: p.ID, Version: p.Version, Owner: p.Owner, Name: p.Name, PackageID: p.PackageID}
	if chosen := s.Catalog().Package(p.PackageID); chosen != nil {
		f.Packages = append(f.Packages, chosen)
	}
	for pkg := range s.Catalog().PackagesOf(p.Owner) {
		if len(f.Packages) == page.MaxListed {
			break
		}
		if pkg.ID != p.PackageID {
			f.Packages = append(f.Packages, pkg)
		}
	}
	return f
}

// pixelDone has the messages about finished changes, by the parameter "done" of the URL.
var pixelDone = map[string]string{
	"made":      "Pixel created. Copy one of the snippets below into your pages.",
	"continued": "Pixel created. It keeps the ID and counts of an earlier pixel with this name.",
	"saved":     "Pixel saved. Pages that include it don’t need to change.",
	"deleted":   "Pixel deleted. Pages that still include it get an empty image, and their views aren’t counted.",
}

func (s *handler) savePixel(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	r.Body = http.MaxBytesReader(w, r.Body, page.MaxForm)
	f := pixelForm{
		ID: r.PostFormValue("id"), Owner: r.PostFormValue("owner"), Name: strings.TrimSpace(r.PostFormValue("name")), PackageID: r.PostFormValue("package"),
	}
	f.Version, _ = strconv.ParseUint(r.PostFormValue("version"), 10, 64) // not a number: 0, which no object has

	p := &catalog.Pixel{ID: f.ID, Owner: f.Owner}
	done := "made"
	if f.Version != 0 {
		was := s.Catalog().Pixel(f.ID)
		if was == nil {
			return page.ErrNotFound
		}
		p = new(*was)
		f.Owner = was.Owner
		done = "saved"
	} else if f.ID == "" {
		p.ID = catalog.NewID()
	}
	if !s.MayEdit(user, f.Owner) {
		return page.ErrReadOnly
	}

	domain := s.Catalog().DefaultDomain(f.Owner, user.Operator)
	if domain != "" && f.Version == 0 {
		p.Domains = []string{domain}
	}
	p.Name, p.PackageID = f.Name, f.PackageID

	if f.Name == "" {
		f.Mistakes.add("name", "give it a name, such as docs")
		return s.showPixels(w, r, user, http.StatusUnprocessableEntity, &f)
	}
	return s.changePixel(w, r, user, &f, done, catalog.Op{Pixel: p, IfVersion: &f.Version})
}

func (s *handler) deletePixel(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	r.Body = http.MaxBytesReader(w, r.Body, page.MaxForm)
	f := s.pixelFormOf(user, r.PostFormValue("id"))
	if f == nil {
		return page.ErrNotFound
	}
	f.Version, _ = strconv.ParseUint(r.PostFormValue("version"), 10, 64)
	return s.changePixel(w, r, user, f, "deleted", catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPixel, ID: f.ID}, IfVersion: &f.Version})
}

func (s *handler) changePixel(w http.ResponseWriter, r *http.Request, user *catalog.User, f *pixelForm, done string, op catalog.Op) error {
	err := s.change(r, op)
	if err == nil {
		next := url.Values{"owner": {f.Owner}, "done": {done}}
		if done == "made" {
			next.Set("name", f.Name)
		}

		gotEarlierID := done == "made" && s.Catalog().Pixel(op.Pixel.ID) == nil
		if gotEarlierID {
			next.Set("done", "continued")
		}
		return page.SeeOther(w, r, "/pixels?"+next.Encode())
	}
	if page.QuestionOf(err) != nil {
		return err
	}

	refused := s.readRefusal(err)
	f.Mistakes = refused.Mistakes
	if now := s.Catalog().Pixel(f.ID); refused.Conflict && now != nil {
		f.Mistakes.add("name", "someone else has renamed the pixel to "+now.Name+". Save again to use your name")
		f.Version = now.Version
	}
	return s.showPixels(w, r, user, refused.Status, f)
}
